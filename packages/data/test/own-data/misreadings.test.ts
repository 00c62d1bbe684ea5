import { join } from 'node:path';
import { failure } from '@circlet/testing/matchers';
import { describe, expect, it } from 'vitest';
import {
  countTrainedClasses,
  type DatasetSplit,
  type ImageDataset,
  openDataset,
  type OpenDatasetOptions,
  splitByParts,
} from '../../src/index.ts';
import { labelsOf, skipCounts, tree } from '../support/trees.ts';

async function open(
  paths: readonly string[],
  tables: Readonly<Record<string, string>> = {},
  options: OpenDatasetOptions = {},
  source = '',
): Promise<ImageDataset> {
  await using folder = await tree(paths, tables);
  return await openDataset(join(folder.path, source), options);
}

const partsOf = ({ items }: ImageDataset): unknown[] => items.map(({ part }) => part);
const numTrained = (dataset: ImageDataset): number => countTrainedClasses(splitByParts(dataset) as DatasetSplit);

describe('the files that a table omits', () => {
  const paths = ['a/1.png', 'a/2.png', 'b/deep/1.png', 'b/2.jxl', 'notes.md', '@eaDir/1.png'];
  const tables = { 'metadata.csv': 'path,label\na/1.png,a', 'test.csv': 'path,other\nb/deep/1.png,b' };

  it('are all reported for a folder', async () => {
    const expected = { notListed: 2, table: 1, unsupportedImage: 1, notAnImage: 1, litterFolder: 1 };
    expect(skipCounts(await open(paths, tables))).toEqual(expected);
  });

  it('are reported for the images and tables below a table that is given directly', async () => {
    const dataset = await open(paths, tables, {}, 'metadata.csv');
    expect(skipCounts(dataset)).toEqual({ notListed: 2, table: 1, unsupportedImage: 1 });
  });

  it('are counted once if class folders were tried too, or the images have a separate root', async () => {
    await using folder = await tree(['im/a/1.png', 'im/b/2.png', 'notes.md'], {
      't.csv': 'path,label\n1.png,a\n2.png,b',
    });
    for (const options of [{}, { imageRoot: join(folder.path, 'im') }])
      expect(skipCounts(await openDataset(folder.path, options))).toEqual({ notAnImage: 1 });
  });
});

describe('a class that the splits spell differently', () => {
  it('is one class with and without a folder of images', async () => {
    const dataset = await open(['train/a/images/1.png', 'train/b/images/1.png', 'val/a/2.png', 'val/c/2.png']);
    expect([dataset.classes, numTrained(dataset)]).toEqual([['a', 'b', 'c'], 1]);
  });

  it('counts as trained if its subfolders are', async () => {
    expect(numTrained(await open(['train/a/x/1.png', 'train/b/x/1.png', 'val/a/2.png', 'val/b/y/2.png']))).toBe(1);
  });

  it('is one class as 1 and 1.0, but not as 007 and 7', async () => {
    const paths = ['1.png', '2.png', '3.png', '4.png'];
    const train = 'path,label\n1.png,1\n2.png,007';
    const dataset = await open(paths, { 'train.csv': train, 'val.csv': 'path,label\n3.png,1.0\n4.png,7' });
    expect([dataset.classes, numTrained(dataset)]).toEqual([['1', '007', '7'], 1]);
    expect((await open(paths, { 't.csv': 'path,label\n1.png,1\n2.png,1.0' })).classes).toEqual(['1', '1.0']);
  });
});

describe('split folders', () => {
  it.each(['trainval', 'train_all'])('train on %s if there is no train', async (name) => {
    expect(partsOf(await open([`${name}/a/1.png`, 'test/b/1.png']))).toEqual(['train', 'test']);
    expect(partsOf(await open([`a/${name}/1.png`, 'b/test/1.png']))).toEqual(['train', 'test']);
  });

  it('do not evaluate val beside the trainval that holds it', async () => {
    const dataset = await open(['trainval/a/1.png', 'val/a/1.png', 'test/b/1.png']);
    expect([partsOf(dataset), skipCounts(dataset)]).toEqual([['train', 'test'], { outsideSplits: 1 }]);
  });

  it.each(['auto', 'splits'] as const)('never train on val with the layout %s', async (layout) => {
    await expect(open(['train_small/a/1.png', 'val/a/1.png'], {}, { layout })).rejects.toMatchObject({
      code: 'CIRCLET_DATA_LAYOUT',
      message: expect.not.stringContaining('--layout=splits') as string,
    });
  });

  it('within classes are ambiguous beside a stray folder, which --layout=splits skips', async () => {
    const paths = ['a/train/1.png', 'a/test/1.png', 'a/extra/1.png', 'b/train/1.png', 'b/test/1.png'];
    await expect(open(paths)).rejects.toThrow(failure('CIRCLET_DATA_LAYOUT', 'a/extra', '--layout=splits'));
    const dataset = await open(paths, {}, { layout: 'splits' });
    expect([dataset.classes, skipCounts(dataset)]).toEqual([['a', 'b'], { outsideSplits: 1 }]);
  });
});

describe('the labels and splits of a table', () => {
  const withColumn = (name: string, first: string, second: string): Promise<ImageDataset> =>
    open(['1.png', '2.png'], { 't.csv': `path,label,${name}\n1.png,a,${first}\n2.png,b,${second}` });

  it('override class folders only with a certain label', async () => {
    const paths = ['a/1.png', 'a/2.png', 'b/1.png'];
    const tables = { 'metadata.csv': 'file_name,name\na/1.png,x\na/2.png,y\nb/1.png,x' };
    await expect(open(paths, tables)).rejects.toThrow(failure('CIRCLET_DATA_LAYOUT', '--layout=classes'));
    expect((await open(paths, tables, { columns: 'label=name' })).classes).toEqual(['x', 'y']);
  });

  it('follow the paths rather than the name of a single table', async () => {
    const tables = { 'train_all.csv': 'path,label\ntrain/a/1.png,a\nval/b/1.png,b' };
    expect(partsOf(await open(['train/a/1.png', 'val/b/1.png'], tables))).toEqual(['train', 'validation']);
  });

  it("follow fastai's is_valid", async () => {
    expect(partsOf(await withColumn('is_valid', 'False', 'True'))).toEqual(['train', 'validation']);
    await expect(withColumn('is_valid', 'False', 'maybe')).rejects.toThrow(failure('CIRCLET_DATA_TABLE', 'is_valid'));
  });

  it('come with a warning if a column may be a split but is not understood', async () => {
    expect((await withColumn('partition', '0', '2')).caveats).toEqual([expect.stringContaining('partition')]);
  });
});

describe.each([
  ['folders', {}],
  ['a table', { 'metadata.csv': 'path,label\na/k1.png,a\nb/2.png,b' }],
])('a camera pattern for %s', (_, tables) => {
  const paths = ['a/k1.png', 'b/2.png'];

  it('is refused if it matches nothing, except in reader version 1', async () => {
    const options = { sourcePattern: 'cam(\\d)' };
    await expect(open(paths, tables, options)).rejects.toThrow(failure('CIRCLET_DATA_OPTIONS', '--camera-pattern'));
    expect((await open(paths, tables, { ...options, readerVersion: 1 })).items).toHaveLength(2);
  });

  it('reports the images that it does not match', async () => {
    const dataset = await open(paths, tables, { sourcePattern: 'k(\\d)' });
    expect(labelsOf(dataset)).toEqual(['a/k1.png a c1', 'b/2.png b']);
    expect(dataset.caveats).toEqual([expect.stringContaining('b/2.png')]);
  });
});

describe('reader version 1', () => {
  it('rejects a layout, with the remedy for embed and prepare', async () => {
    await expect(open(['train/a/1.png'], {}, { readerVersion: 1, layout: 'splits' })).rejects.toThrow(
      failure('CIRCLET_DATA_OPTIONS', 'embed', 'prepare'),
    );
  });
});
