import { join } from 'node:path';
import { expect, it } from 'vitest';
import { openDataset, type OpenDatasetOptions } from '../../src/index.ts';
import { tree } from '../support/trees.ts';

/** Opens a table with a row for each label, which is given as its bytes in Latin-1. */
async function open(labels: readonly string[], options: OpenDatasetOptions = {}) {
  const text = `path,label\r\n${labels.map((label, index) => `${index}.jpg,${label}\r\n`).join('')}`;
  const images = labels.map((_, index) => `${index}.jpg`);
  await using folder = await tree(images, { 't.csv': Buffer.from(text, 'latin1') });
  const { items, classes, caveats } = await openDataset(join(folder.path, 't.csv'), options);
  return { labels: items.map(({ classIndex }) => classes[classIndex]).join(' '), caveats };
}

const utf8 = (text: string): string => Buffer.from(text).toString('latin1');

// Python's codecs wrote these bytes.
it.each([
  ['Windows-1252', 'Müller café “à”', '4dfc6c6c657220636166e92093e094'],
  ['Windows-1250', 'żółw jabłko mąka', 'bff3b377206a6162b36b6f206db96b61'],
  ['Windows-1251', 'кошка Собака ПТИЦА', 'eaeef8eae020d1eee1e0eae020cfd2c8d6c0'],
  ['Windows-1250', 'kočka hříbě růže čáp', '6b6fe86b612068f8ed62ec2072f99e6520e8e170'],
  ['ISO-8859-2', 'świnia gęś mąka', 'b677696e69612067eab6206db16b61'],
  ['Windows-1254', 'kuş balık ağaç ayı', '6b75fe2062616cfd6b2061f061e7206179fd'],
  ['Windows-1257', 'katė šuo žąsis', '6b6174eb20f0756f20fee0736973'],
  ['KOI8-R', 'кошка Собака птица', 'cbcfdbcbc120f3cfc2c1cbc120d0d4c9c3c1'],
  ['Windows-1253', 'γάτα σκύλος πουλί', 'e3dcf4e120f3eafdebeff220f0eff5ebdf'],
  ['Windows-1255', 'חתול כלב ציפור', 'e7fae5ec20ebece120f6e9f4e5f8'],
  ['Windows-1256', 'قطة كلب طائر', 'ded8c920dfe1c820d8c7c6d1'],
  ['Windows-1252', 'José María Hélène Søren', '4a6f73e9204d6172ed612048e96ce86e652053f872656e'],
  ['Shift_JIS', '猫 ソファ 表', '944c20835c8374834020955c'],
  ['GBK', '猫 狗 鸟', 'c3a820b9b720c4f1'],
  ['Big5', '杯子 盤子 貓', 'aa4da46c20bd4ca46c20bfdf'],
  ['EUC-JP', 'ねこ 犬 カップ', 'a4cda4b320b8a420a5aba5c3a5d7'],
  ['EUC-KR', '고양이 개 사과', 'b0edbee7c0cc20b0b320bbe7b0fa'],
])('reads a table in %s, and names that guess', async (name, labels, hex) => {
  const written = Buffer.from(hex, 'hex').toString('latin1').split(' ');
  expect(await open(written)).toEqual({ labels, caveats: [expect.stringContaining(`guessed to be ${name}`)] });
});

it('keeps Windows-1252 for runs of an older reader version', async () => {
  expect(await open(['\xea\xee\xf2'], { readerVersion: 2 })).toEqual({ labels: 'êîò', caveats: [] });
});

it('refuses a table that is UTF-8 only in part, and names the line', async () => {
  await expect(open([utf8('café'), 'caf\xe9'])).rejects.toThrow(/line 3/);
});

it.each(['??', 'M?ller', 'caf\ufffd'])('warns that the label %s has lost characters', async (label) => {
  expect((await open([utf8(label), 'why?'])).caveats).toContainEqual(expect.stringContaining('row 2'));
});
