import { join } from 'node:path';
import { failure, naming } from '@circlet/testing/matchers';
import { expect, it } from 'vitest';
import { type ImageDataset, openDataset, prepareDataset } from '../src/index.ts';
import { tempFolder } from './support/files.ts';
import { cfpFiles } from './support/samples.ts';

async function writeCfp(changed: Readonly<Record<string, string>> = {}) {
  const folder = await tempFolder();
  const files = { ...cfpFiles('FP'), ...cfpFiles('FF'), ...changed };
  for (const [name, contents] of Object.entries(files)) await folder.write(name, contents);
  return folder;
}

function pairsOf({ pairs, items }: ImageDataset): string[] {
  const nameOf = (at: number): string => items.at(pairs?.items[at] ?? NaN)?.id.replace('Data/Images/', '') ?? '';
  return Array.from(pairs?.same ?? [], (same, pair) => `${nameOf(2 * pair)} ${nameOf(2 * pair + 1)} ${same}`);
}

it('detects CFP, and pairs frontal faces with profiles fold by fold', async () => {
  await using folder = await writeCfp({ 'Protocol/Split/FP/02/same.txt': '\ufeff3, 2\r\n\r\n' });
  const dataset = await openDataset(folder.path);
  expect(dataset).toMatchObject({ classes: ['001', '002'], isBenchmark: true });
  expect(pairsOf(dataset)).toHaveLength(20);
  expect(pairsOf(dataset).slice(0, 3)).toEqual([
    '001/frontal/02.jpg 001/profile/01.jpg 1',
    '002/frontal/01.jpg 001/profile/01.jpg 0',
    '002/frontal/01.jpg 002/profile/01.jpg 1',
  ]);
  await using out = await tempFolder();
  await prepareDataset(dataset, { folder: join(out.path, 'set') });
  expect(pairsOf(await openDataset(join(out.path, 'set')))).toEqual(pairsOf(dataset));
});

it('warns of a prepared set that has lost pairs', async () => {
  await using folder = await writeCfp({ 'Data/Images/001/frontal/02.jpg': 'no image' });
  await using out = await tempFolder();
  await prepareDataset(await openDataset(folder.path), { folder: join(out.path, 'set') });
  const prepared = await openDataset(join(out.path, 'set'));
  expect([pairsOf(prepared).length, prepared.caveats]).toEqual([10, [naming('folds')]]);
});

it('pairs frontal faces with each other as cfp-ff', async () => {
  await using folder = await writeCfp();
  expect(pairsOf(await openDataset(folder.path, { kind: 'cfp-ff' })).slice(0, 2)).toEqual([
    '001/frontal/02.jpg 001/frontal/01.jpg 1',
    '002/frontal/01.jpg 001/frontal/01.jpg 0',
  ]);
});

it.each([
  ['Protocol/Split/FP/01/same.txt', '', 'it has 0 pairs'],
  ['Protocol/Split/FP/04/same.txt', '1,3', 'line 1'],
  ['Protocol/Split/FP/04/same.txt', '1,2', 'one person'],
  ['Protocol/Split/FP/04/diff.txt', '1,1', 'two people'],
  ['Protocol/Pair_list_P.txt', '1 ../a/b/c.jpg\n1 ../a/b/d.jpg', 'twice'],
  ['Protocol/Pair_list_P.txt', 'number path', 'line 1'],
])('refuses %s with %j', async (name, text, reason) => {
  await using folder = await writeCfp({ [name]: text });
  await expect(openDataset(folder.path)).rejects.toThrow(failure('CIRCLET_DATA_FORMAT', name, reason));
});
