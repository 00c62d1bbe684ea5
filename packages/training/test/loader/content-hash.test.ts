import { cpSync, mkdirSync, mkdtempSync, rmSync, symlinkSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { memoryGroups } from '@circlet/collective';
import { contentDigest, type ImageDataset, openFolder } from '@circlet/data';
import { afterAll, beforeAll, expect, it, onTestFinished, vi } from 'vitest';
import { checkContent, type HashOptions } from '../../src/loader/content-hash.ts';

const NUM_IMAGES = 38;
const pgm = (grey: number): Buffer => Buffer.concat([Buffer.from('P5\n4 4\n255\n'), Buffer.alloc(16, grey)]);
let folder: string;
let dataset: ImageDataset;

/** A folder takes the file's place, which is no fault of the disk. */
function makeUnreadable(path: string): void {
  rmSync(path);
  mkdirSync(path);
}

beforeAll(async () => {
  folder = mkdtempSync(join(tmpdir(), 'circlet-content-'));
  for (let image = 0; image < NUM_IMAGES; image++) {
    mkdirSync(join(folder, `class${image % 2}`), { recursive: true });
    writeFileSync(join(folder, `class${image % 2}`, `${image}.pgm`), pgm(image));
  }
  dataset = await openFolder(folder);
  // An image that cannot be read has a place in the hash too.
  makeUnreadable(join(folder, 'class1/7.pgm'));
});
afterAll(() => rmSync(folder, { recursive: true }));

/** Checks on one rank for each data set, and lists the images that they read. */
async function checkOn(datasets: readonly ImageDataset[], checked?: HashOptions['checked']) {
  const groups = memoryGroups(datasets.length, { generation: 1 });
  const read: number[] = [];
  const results = await Promise.all(
    datasets.map((own, rank) => {
      const locate: ImageDataset['locate'] = (index) => {
        // Every rank looks at the first image's kind.
        if (index > 0) read.push(index);
        return own.locate(index);
      };
      return checkContent([{ ...own, locate }], { group: groups[rank], checked });
    }),
  );
  for (const group of groups) await group[Symbol.asyncDispose]();
  return { results, hashes: [...new Set(results.map(({ hash }) => hash))], read: read.sort((a, b) => a - b) };
}

/** Opens a copy of the images, which `edit` has changed. */
async function copyWith(edit: (path: (name: string) => string) => void = () => undefined): Promise<ImageDataset> {
  const copy = mkdtempSync(join(tmpdir(), 'circlet-copy-'));
  onTestFinished(() => rmSync(copy, { recursive: true }));
  cpSync(folder, copy, { recursive: true });
  rmSync(join(copy, 'class1/7.pgm'), { recursive: true });
  writeFileSync(join(copy, 'class1/7.pgm'), pgm(7));
  edit((name) => join(copy, name));
  const opened = await openFolder(copy);
  makeUnreadable(join(copy, 'class1/7.pgm'));
  return opened;
}

const ALL_BUT_THE_FIRST = Array.from({ length: NUM_IMAGES - 1 }, (_, index) => index + 1);

it.each([1, 3, 40])('reads each image once on %i ranks, and gives the hash that checkpoints hold', async (size) => {
  const { hashes, read } = await checkOn(Array(size).fill(dataset));
  expect(hashes).toEqual([await contentDigest(dataset)]);
  expect(read).toEqual(ALL_BUT_THE_FIRST);
});

it('reads each copy once, and none again until a new one joins', async () => {
  const [second, third] = [await copyWith(), await copyWith()];
  const first = await checkOn([dataset, second, dataset, second, second]);
  expect(first.results.every(({ isSame }) => isSame)).toBe(true);
  expect(first.read).toEqual(ALL_BUT_THE_FIRST.flatMap((index) => [index, index]));

  const checked = { hash: await contentDigest(dataset), copies: first.results.map(({ copy }) => copy) };
  expect(await checkOn([second, dataset], checked)).toMatchObject({ hashes: [checked.hash], read: [] });
  const joined = await checkOn([third, second, dataset], checked);
  expect(joined.results.map(({ isSame, isReference }) => [isSame, isReference])).toEqual([
    [true, false],
    [true, true],
    [true, false],
  ]);
  expect(joined.read).toEqual(first.read);
});

it.each<[string, string, string, Parameters<typeof copyWith>[0]]>([
  ['replaced', 'class0/0.pgm', 'class0/0.pgm', (path) => writeFileSync(path('class0/0.pgm'), pgm(255))],
  ['replaced', 'class1/9.pgm', 'class1/9.pgm', (path) => writeFileSync(path('class1/9.pgm'), pgm(255))],
  ['removed', 'class0/2.pgm', 'class0/20.pgm', (path) => rmSync(path('class0/2.pgm'))],
  ['removed', 'class1/9.pgm', '', (path) => rmSync(path('class1/9.pgm'))],
  ['added', '', 'class1/99.pgm', (path) => writeFileSync(path('class1/99.pgm'), pgm(99))],
])('names the copy and the place of an image that was %s: "%s", "%s"', async (_how, expected, found, edit) => {
  const stale = await copyWith(edit);
  const { results, hashes } = await checkOn([dataset, stale, dataset, stale]);
  const pair = [
    { isSame: false, isReference: true, differs: false, differingImage: expected },
    { isSame: false, isReference: false, differs: true, differingImage: found },
  ];
  expect(results).toMatchObject([...pair, ...pair]);
  expect(hashes).toEqual([await contentDigest(dataset)]);
});

it('neither hashes nor compares an image that the disk withholds, but compares the others', async () => {
  vi.stubEnv('CIRCLET_DISK_RETRY_SECONDS', '0');
  onTestFinished(() => void vi.unstubAllEnvs());
  const failing = await copyWith();
  const { path } = failing.locate(3);
  rmSync(path);
  symlinkSync(path, path);
  const same = [{ isSame: true }, { isSame: true }];
  expect(await checkOn([failing, dataset])).toMatchObject({ results: same, hashes: [''] });
  expect(await checkOn([dataset, failing])).toMatchObject({ results: same, hashes: [await contentDigest(dataset)] });
  const stale = await copyWith((pathOf) => writeFileSync(pathOf('class1/9.pgm'), pgm(255)));
  expect((await checkOn([failing, stale])).results[1]).toMatchObject({ differingImage: 'class1/9.pgm' });
  const warn = vi.fn();
  await checkContent([failing], { warn });
  expect(warn).toHaveBeenCalledOnce();
});
