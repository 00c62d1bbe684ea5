import { failure } from '@circlet/testing/matchers';
import { describe, expect, it } from 'vitest';
import {
  countTrainedClasses,
  type DatasetSplit,
  openDataset,
  type OpenDatasetOptions,
  splitByParts,
  splitClasses,
} from '../../src/index.ts';
import { labelsOf, skipCounts, tree } from '../support/trees.ts';

async function labels(paths: readonly string[], options: OpenDatasetOptions = {}): Promise<string[]> {
  await using folder = await tree(paths);
  return labelsOf(await openDataset(folder.path, options));
}

/** Each case lists the expected `ID CLASS [SPLIT] [cCAMERA]` of all its files. */
const UNDERSTOOD: Readonly<Record<string, readonly string[]>> = {
  'train and val': ['train/a/1.png a train', 'val/a/2.png a validation', 'val/b/1.png b validation'],
  'other spellings': ['Training/a/1.png a train', 'valid_set/a/1.png a validation', 'test2017/b/1.png b test'],
  'a shared prefix': ['cars_train/a/1.png a train', 'cars_test/b/1.png b test'],
  'eval beside test': ['train/a/1.png a train', 'eval/b/1.png b validation', 'test/c/1.png c test'],
  'a wrapping folder': ['set/v1/train/a/1.png a train', 'set/v1/test/b/1.png b test'],
  'repeated split folders': ['seg_train/seg_train/a/1.png a train', 'seg_test/seg_test/a/1.png a test'],
  'a class called train in a split': ['train/train/1.png train train', 'train/a/1.png a train', 'test/a/1.png a test'],
  'splits within classes': ['a/train/1.png a train', 'a/test/1.png a test', 'b/train/1.png b train'],
  'query and gallery': ['train/1/a.png 1 train', 'query/2/a.png 2 query', 'gallery/2/b.png 2 gallery'],
  'query and gallery in test': [
    'train/1/a.png 1 train',
    'test/query/2/a.png 2 query',
    'test/gallery/2/b.png 2 gallery',
  ],
  'cameras in class folders': ['query/x/0002_c1s1_01.png x query c1', 'gallery/x/0002_c002_01.png x gallery c2'],
  'one camera, which is ignored': ['query/x/0002_c1s1_01.png x query', 'gallery/x/0002_c1s1_02.png x gallery'],
  'VeRi-776': [
    'image_train/0001_c001_00016450_0.jpg 0001 train c1',
    'image_query/0002_c002_00030600_0.jpg 0002 query c2',
    'image_test/0002_c003_00084280_0.jpg 0002 gallery c3',
  ],
  'Market-1501 without training images': [
    'query/0002_c1s1_01.jpg 0002 query c1',
    'bounding_box_test/0002_c2s1_01.jpg 0002 gallery c2',
  ],
  'a flat folder of MSMT17 names': [
    '0000_000_01_0303morning_0008_0.jpg 0000 c1',
    '0001_000_14_0303noon_0008_0.jpg 0001 c14',
  ],
  'a flat folder of CUHK03 names': ['all/2_037_1_04.png 2_037 c1', 'all/1_037_2_06.png 1_037 c2'],
  'a class called train': ['car/1.png car', 'train/1.png train'],
  'classes that mention splits': ['art_gallery/1.png art_gallery', 'bullet_train/1.png bullet_train'],
};

describe('the layout of a folder', () => {
  it.each(Object.entries(UNDERSTOOD))('is understood with %s', async (_, expected) => {
    const found = await labels(expected.map((line) => line.split(' ')[0] as string));
    expect(found.toSorted()).toEqual(expected.toSorted());
  });

  it.each([
    [
      'splits beside other folders',
      ['train/a/1.png', 'val/a/1.png', 'cats/1.png'],
      ['--layout=splits', '--layout=classes'],
    ],
    ['two test folders', ['train/a/1.png', 'test1/a/1.png', 'test2/a/1.png'], ['--layout=splits', '--layout=classes']],
    ['splits without classes', ['train/1.png', 'test/2.png'], ['--name-pattern', '--layout=classes']],
    [
      'camera folders',
      ['cam1/01_c1_0.png', 'cam1/02_c1_0.png', 'cam2/01_c2_0.png'],
      ['--layout=names', '--layout=classes'],
    ],
  ] as const)('is ambiguous with %s, and each named layout works', async (_, paths, flags) => {
    await expect(labels(paths)).rejects.toThrow(failure('CIRCLET_DATA_LAYOUT', ...flags));
    for (const layout of (['classes', 'splits', 'names'] as const).filter((name) =>
      flags.join().includes(`=${name}`),
    )) {
      expect((await labels(paths, { layout })).length).toBeGreaterThan(1);
    }
    expect(await labels(paths, { allowLooseImages: true })).toHaveLength(paths.length);
  });

  it('reports junk, copies of the splits and an unlabeled test folder', async () => {
    const paths = [
      'train/1/a.png',
      'train_all/1/a.png',
      'test/x.png',
      'query/2/a.png',
      'gallery/2/b.png',
      'gallery/-1/c.png',
    ];
    await using folder = await tree(paths);
    const dataset = await openDataset(folder.path);
    expect(dataset.classes).toEqual(['1', '2']);
    expect(skipCounts(dataset)).toEqual({ junk: 1, outsideClasses: 1, outsideSplits: 1 });
  });

  it.each(['^(?<id>[a-z]+)-(?<camera>\\d)', '^(?P<id>[a-z]+)-(?P<cam>\\d)', '^([a-z]+)-(\\d)'])(
    'follows the pattern %s',
    async (namePattern) => {
      const found = await labels(['ann-1.png', 'bo-2.png', '9.png'], { namePattern });
      expect(found).toEqual(['ann-1.png ann c1', 'bo-2.png bo c2']);
    },
  );

  it.each(['(', '\\d+'])('refuses the pattern %s', async (namePattern) => {
    await expect(labels(['1.png'], { namePattern })).rejects.toThrow(failure('CIRCLET_DATA_OPTIONS', '--name-pattern'));
  });
});

describe('the evaluated split', () => {
  const paths = ['train/a/1.png', 'train/b/1.png', 'val/a/2.png', 'val/b/2.png', 'val/c/1.png', 'test/d/1.png'];

  it('is val during training and test on request, and its trained classes are counted', async () => {
    await using folder = await tree(paths);
    const dataset = await openDataset(folder.path);
    const [byValidation, byTest] = [splitByParts(dataset), splitByParts(dataset, 'test')] as DatasetSplit[];
    expect(byValidation?.train.items.map(({ id }) => id)).toEqual(['train/a/1.png', 'train/b/1.png']);
    expect([byValidation?.unseen?.classes, byTest?.unseen?.classes]).toEqual([['a', 'b', 'c'], ['d']]);
    expect([byValidation, byTest].map((split) => countTrainedClasses(split as DatasetSplit))).toEqual([2, 0]);
  });

  it('is not held out where split folders were read as classes', async () => {
    await using folder = await tree(['a', 'b', 'c'].flatMap((name) => [`train/${name}/1.png`, `val/${name}/1.png`]));
    const dataset = await openDataset(folder.path, { readerVersion: 1 });
    expect(countTrainedClasses(splitClasses(dataset, { kind: 'every-nth', every: 2, by: 'class' }))).toBe(3);
  });

  it('is not held out where a Market-1501 layout trains a person of its queries', async () => {
    const names = [
      'bounding_box_train/0001_c1.png',
      'query/0001_c2.png',
      'bounding_box_test/0001_c3.png',
      'query/0002_c1.png',
    ];
    await using folder = await tree(names);
    expect(countTrainedClasses(splitByParts(await openDataset(folder.path)) as DatasetSplit)).toBe(1);
  });

  it('can still be chosen by folder', async () => {
    await using folder = await tree(paths);
    const { train, unseen } = splitClasses(await openDataset(folder.path), {
      kind: 'unseen-folders',
      folders: ['test'],
    });
    expect([train.classes, unseen?.classes]).toEqual([['a', 'b', 'c'], ['d']]);
  });
});
