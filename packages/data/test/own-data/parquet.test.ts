import { cpSync, readdirSync, truncateSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it } from 'vitest';
import { imageReader } from '../../src/image/read-image.ts';
import { type ImageDataset, openDataset } from '../../src/index.ts';
import { tempFolder } from '../support/files.ts';
import { labelsOf, skipCounts } from '../support/trees.ts';

const NAMES = ['mug', 'crane (1)', 'crane (2)', '杯子'];

async function hubSet() {
  const folder = await tempFolder();
  const [path, cacheDir] = [join(folder.path, 'set'), join(folder.path, 'cache')];
  cpSync(new URL('../golden/hub-parquet', import.meta.url), path, { recursive: true });
  return {
    ...folder,
    path,
    cacheDir,
    shard: (index: number) => join(path, `data/train-0000${index}-of-00002.parquet`),
  };
}

/** Returns each image's number, which its grey level tells. */
async function numbersOf(dataset: ImageDataset): Promise<number[]> {
  using reader = imageReader({});
  const read = (index: number) => reader.read(dataset.locate(index), { height: 1, width: 1, channels: 1 });
  return (await Promise.all(dataset.items.map((_, index) => read(index)))).map(([level = 0]) => level / 10);
}

it("reads the images, class names and splits of the Hub's Parquet shards", async () => {
  await using set = await hubSet();
  const dataset = await openDataset(set.path, { cacheDir: set.cacheDir });
  const numbers = Array.from({ length: 13 }, (_, number) => number);
  expect(await numbersOf(dataset)).toEqual(numbers);
  expect(dataset.items.map(({ classIndex, part }) => [dataset.classes[classIndex], part])).toEqual(
    numbers.map((number) => [NAMES[number % 4], number < 10 ? 'train' : 'validation']),
  );
  expect(labelsOf(dataset)[2]).toBe('data/train-00000-of-00002.parquet#3/same.pgm crane (2) train');
  expect(skipCounts(dataset)).toEqual({ incompleteRow: 1 });
  expect(readdirSync(set.path)).toEqual(['data']);
});

it('reads rows without a label where labels are not needed', async () => {
  await using set = await hubSet();
  const dataset = await openDataset(set.path, { cacheDir: set.cacheDir, allowLooseImages: true });
  expect((await numbersOf(dataset)).at(-1)).toBe(13);
});

it('copies the images once, and again when the file changes', async () => {
  await using set = await hubSet();
  const open = () => openDataset(set.shard(0), { cacheDir: set.cacheDir });
  expect((await open()).locate(0)).toEqual((await open()).locate(0));
  cpSync(set.shard(1), set.shard(0), { preserveTimestamps: true });
  expect(await numbersOf(await open())).toEqual([5, 6, 7, 8, 9]);
});

it('refuses a data set with a truncated shard', async () => {
  await using set = await hubSet();
  truncateSync(set.shard(1), 500);
  await expect(openDataset(set.path, { cacheDir: set.cacheDir })).rejects.toMatchObject({ code: 'CIRCLET_DATA_TABLE' });
});
