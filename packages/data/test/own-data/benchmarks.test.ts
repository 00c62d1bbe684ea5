import { execSync } from 'node:child_process';
import { join } from 'node:path';
import { failure } from '@circlet/testing/matchers';
import { describe, expect, it } from 'vitest';
import { distinctImages } from '../../src/copies/index.ts';
import {
  countTrainedClasses,
  keyedRandom,
  openDataset,
  type OpenDatasetOptions,
  splitDataset,
  unusedLevelWarnings,
} from '../../src/index.ts';
import { ignoresOwnCamera, queryCoverage } from '../../src/internal.ts';
import { labelsOf, tree } from '../support/trees.ts';

const range = (length: number): number[] => [...Array(length).keys()];
const EVERY_SECOND = { unseenEvery: 2, unseenBy: 'class' } as const;

async function open(paths: readonly string[], options: OpenDatasetOptions = {}) {
  await using folder = await tree(paths);
  return await openDataset(folder.path, options);
}

/** Opens a table whose rows are `label,camera,split`, with a file of its own for each. */
async function openRows(rows: readonly string[], nameOf = (at: number) => `${at}.jpg`) {
  const table = ['path,label,camera,split', ...rows.map((row, at) => `${nameOf(at)},${row}`)].join('\n');
  await using folder = await tree(range(rows.length).map(nameOf), { 'labels.csv': table });
  return await openDataset(join(folder.path, 'labels.csv'));
}

/** Returns rows for ten classes of four images. */
const rowsOf = (cameraOf: (label: number, image: number) => number | string, splitOf = (_image: number) => 'test') =>
  range(10).flatMap((label) => range(4).map((image) => `a${label},${cameraOf(label, image)},${splitOf(image)}`));
const firstIsQuery = (image: number): string => (image === 0 ? 'query' : 'gallery');

describe('the protocol', () => {
  it.each<[string, string[], boolean, number]>([
    ['one image is from another camera', rowsOf((label, image) => Number(label + image === 0)), false, 40],
    ['one class keeps to one camera', rowsOf((label, image) => (label === 0 ? 0 : image % 2)), true, 36],
    ['no camera has two images of a class', rowsOf((_, image) => image), false, 40],
    ['one camera has two images of one class', rowsOf((label, image) => (label + image === 0 ? 1 : image)), false, 40],
    ['given queries have cameras', rowsOf((_, image) => image % 2, firstIsQuery), true, 10],
    ['one given query has a camera', rowsOf((label, image) => (label + image === 0 ? 1 : ''), firstIsQuery), false, 10],
  ])('follows most images if %s', async (_what, rows, usesCameras, numCovered) => {
    const dataset = await openRows(rows);
    expect([ignoresOwnCamera(dataset), queryCoverage(dataset)]).toEqual([usesCameras, { numCovered, problem: null }]);
  });

  it('is not decided again for a split, unless that would lose its queries', async () => {
    const oddCross = await openRows(rowsOf((label, image) => (label % 2) * (image % 2)));
    expect(ignoresOwnCamera(splitDataset(oddCross, EVERY_SECOND).unseen!)).toBe(false);
    const allCross = await openRows(rowsOf((_, image) => image >> 1));
    const byImage = splitDataset(allCross, { unseenEvery: 2, unseenBy: 'image' }).unseen!;
    expect([allCross, byImage].map(ignoresOwnCamera)).toEqual([true, false]);
  });

  it.each<[string, string[], RegExp | null]>([
    ['are in their own camera', rowsOf((label, image) => (label < 4 ? image : 0), firstIsQuery), /6 of the 10.*camera/],
    ['are missing', [...rowsOf(() => '', firstIsQuery), ...range(11).map((at) => `b${at},,query`)], /11 of the 21/],
    ['of a few images are missing', ['a,,test', 'a,,test', ...range(9).map((at) => `b${at},,test`)], /9 of the 11/],
    ['of a long tail are missing', [...rowsOf(() => ''), ...range(90).map((at) => `b${at},,test`)], null],
  ])('tells whether a score stands for the data if most matches %s', async (_what, rows, problem) => {
    expect(queryCoverage(await openRows(rows)).problem).toEqual(problem && expect.stringMatching(problem));
  });
});

describe('person numbers', () => {
  const msmtName = (at: number): string => `0000_00${at}_0${at + 1}_0303morning_0008_0.jpg`;
  const splits = ['train', 'query', 'gallery'];
  const numLeaked = (dataset: Awaited<ReturnType<typeof open>>) =>
    countTrainedClasses(splitDataset(dataset, EVERY_SECOND));

  it("are two people in MSMT17's splits, and one in other data and in an older run", async () => {
    const paths = splits.map((split, at) => `${split}/0000/${msmtName(at)}`);
    const datasets = [
      await open(paths),
      await openRows(
        splits.map((split) => `0,,${split}`),
        msmtName,
      ),
      await open(paths, { readerVersion: 5 }),
      await open(splits.map((split) => `${split}/0000/1.jpg`)),
    ];
    expect(datasets.map(numLeaked)).toEqual([0, 0, 1, 1]);
  });

  const MARKET_FOLDERS = ['bounding_box_train', 'query', 'bounding_box_test'];
  const numbered = (trained: number[], tested: number[], folders = MARKET_FOLDERS): string[] =>
    folders.flatMap((folder, at) =>
      (at === 0 ? trained : tested).map((person) => `${folder.replace('N', `${person}`)}/000${person}_c${at}_0001.jpg`),
    );

  it.each<[string, string[], number]>([
    ['from 0', numbered(range(4), range(9)), 4],
    ['from 1, with a person missing', numbered([1, 2, 4, 5], [1, 2, 3, 4]), 3],
    ['in a folder for each person', numbered(range(4), range(4), ['train/N', 'query/N', 'gallery/N']), 4],
  ])("need --class-level if both splits count them %s under Market-1501's names", async (_what, paths, numShared) => {
    await expect(open(paths)).rejects.toThrow(
      failure('CIRCLET_DATA_LAYOUT', '--class-level=last', '--class-level=name'),
    );
    const ways = [{ classLevel: 'last' }, { classLevel: 'name' }, { readerVersion: 5 }] as const;
    const datasets = await Promise.all(ways.map((options) => open(paths, options)));
    expect(datasets.map(numLeaked)).toEqual([0, numShared, numShared]);
    for (const name of datasets[0]!.classes) expect(name).toMatch(/^(train|test)\/\d+$/);
    expect(datasets.slice(0, 2).flatMap((dataset) => unusedLevelWarnings(dataset, 'last'))).toEqual([]);
  });

  it.each<[string, string[], number]>([
    ['the splits take turns', numbered([2, 4, 6, 8], [1, 3, 5, 7]), 0],
    ['a few test people were trained', numbered([1, 2, 3, 4, 5, 6], [5, 6, 7, 8]), 2],
    ['the files have other names', splits.flatMap((split) => range(4).map((at) => `${split}/${at}/1.jpg`)), 4],
  ])('are one person in all splits if %s', async (_what, paths, numShared) => {
    const datasets = [await open(paths), await open(paths, { classLevel: 'last' })];
    expect(datasets.map(numLeaked)).toEqual([numShared, numShared]);
  });

  const market = (folder: string, ...people: string[]): string[] =>
    people.map((person, at) => `${folder}${person.padStart(person === '-1' ? 0 : 4, '0')}_c1s1_00000${at}_00.jpg`);
  const train = market('bounding_box_train/', '0', '2');
  it.each<[string, string[], OpenDatasetOptions, number]>([
    ['a gallery folder with junk', market('', '-1', '0', '1', '3'), {}, 0],
    ['a gallery folder without junk', market('', '0', '0', '0', '1', '3'), {}, 0],
    ['a folder whose first person is 0', market('', '0', '1', '3'), {}, 1],
    ['a folder whose labels are all kept', market('', '-1', '0', '1'), { unknownLabels: 'keep' }, 1],
    ['a folder that is embedded', market('', '0', '0', '0', '1'), { allowLooseImages: true }, 3],
    ['a training split', [...train, ...market('query/', '1'), ...market('bounding_box_test/', '0', '1')], {}, 1],
    ['data with its query', [...train, ...market('query/', '0'), ...market('bounding_box_test/', '0')], {}, 3],
  ])('keep distractors only in a gallery: person 0 of %s', async (_what, paths, options, numKept) => {
    expect(labelsOf(await open(paths, options)).filter((line) => line.includes('0000_c'))).toHaveLength(numKept);
  });

  it('adds the 500,000 distractors on request, and else names them', async () => {
    const paths = [
      ...market('bounding_box_train/', '2'),
      ...market('query/', '1'),
      ...market('bounding_box_test/', '1'),
    ];
    paths.push(...market('images/', '0', '-1'));
    expect((await open(paths)).caveats).toEqual([expect.stringContaining('--kind=market1501-500k')]);
    expect(labelsOf(await open(paths, { kind: 'market1501-500k' })).slice(3)).toEqual([
      'images/0000_c1s1_000000_00.jpg test/0000 gallery c1',
    ]);
  });
});

it("keeps a gallery's unidentified images as distractors, but not its junk", async () => {
  const rows = ['train/unknown', 'train/a', 'query/unknown', 'query/b', 'gallery/b', 'gallery/unknown', 'gallery/-1'];
  const datasets = [
    await open(rows.map((folder) => `${folder}/1.jpg`)),
    await openRows(rows.map((folder) => folder.split('/').reverse().join(',,'))),
  ];
  for (const { items, classes } of datasets) {
    const kept = items.map(({ part, classIndex }) => `${part}/${classes[classIndex]}`);
    expect(kept.sort()).toEqual(['gallery/b', 'gallery/unknown', 'query/b', 'train/a']);
  }
});

it('leaves the labels that the user has listed out of a gallery', async () => {
  const paths = ['query/b', 'gallery/b', 'gallery/unknown', 'gallery/stray'].map((folder) => `${folder}/1.jpg`);
  expect((await open(paths, { unknownLabels: 'auto,stray' })).classes).toEqual(['b', 'unknown']);
});

it("reads Occluded-REID's folders as queries and gallery, and asks about other views of numbered people", async () => {
  const pathsIn = (...views: string[]) => views.flatMap((view) => range(4).map((at) => `${view}/00${at}/1.tif`));
  expect(labelsOf(await open(pathsIn('occluded_body_images', 'whole_body_images'))).slice(0, 2)).toEqual([
    'occluded_body_images/000/1.tif 000 query',
    'whole_body_images/000/1.tif 000 gallery',
  ]);
  const paths = pathsIn('Thermal', 'Visible');
  await expect(open(paths)).rejects.toThrow(failure('CIRCLET_DATA_LAYOUT', '--class-level=name'));
  const ways = [{ classLevel: 'name' }, { classLevel: 'last' }, { readerVersion: 5 }] as const;
  const datasets = await Promise.all(ways.map((options) => open(paths, options)));
  expect(datasets.map(({ classes }) => classes.length)).toEqual([4, 8, 8]);
});

it("refuses VehicleID's folder with a command that makes its table", async () => {
  await using folder = await tree(['image/0000001.jpg', 'image/0000002.jpg'], {
    'train_test_split/train_list.txt': '0000001 7\r\n\r\n',
    'train_test_split/test_list_800.txt': '0000002 9\r\n',
  });
  const message = await openDataset(folder.path).then(
    () => '',
    (error: Error) => error.message,
  );
  execSync(/awk .* small\.csv/.exec(message)?.[0] ?? 'false', { cwd: folder.path });
  expect(labelsOf(await openDataset(join(folder.path, 'small.csv')))).toEqual([
    'image/0000001.jpg 7 train',
    'image/0000002.jpg 9 test',
  ]);
});

it.each([
  [['query', 'gallery'], 0, 1],
  [['test', 'test'], 1, undefined],
])('leaves a copy out unless the queries are given: %j', async (splits, numLeftOut, numMapped) => {
  const picture = (seed: number): Buffer => {
    const random = keyedRandom(seed);
    return Buffer.concat([Buffer.from('P5 16 16 255\n'), Buffer.from(range(256).map(() => random.below(256)))]);
  };
  const files = {
    [`${splits[0]}/a/1.pgm`]: picture(1),
    [`${splits[1]}/a/2.pgm`]: picture(1),
    [`${splits[1]}/b/1.pgm`]: picture(2),
  };
  await using folder = await tree([], files);
  const { leftOut, copyOf } = await distinctImages(await openDataset(folder.path));
  expect([leftOut.size, copyOf?.size]).toEqual([numLeftOut, numMapped]);
});
