import { join } from 'node:path';
import { describe, expect, it } from 'vitest';
import { insightFace } from '../../src/formats/synthetic/write-record-io.ts';
import {
  isUnknownLabel,
  type LabelFlags,
  labelOptionsOf,
  openDataset,
  type OpenDatasetOptions,
  prepareDataset,
  unusedLevelWarnings,
} from '../../src/index.ts';
import { labelsOf, skipCounts, tree } from '../support/trees.ts';

const PEOPLE = ['ann', 'bob', 'cy', 'dee', 'eve', 'flo'];
const nested = (outer: readonly string[], inner: readonly string[]): string[] =>
  outer.flatMap((parent) => inner.map((child) => `${parent}/${child}/1.png`));

async function open(paths: readonly string[], options: OpenDatasetOptions = {}) {
  await using folder = await tree(paths);
  return await openDataset(folder.path, options);
}

describe('several levels of folders', () => {
  it.each<[string, string[], number, string]>([
    ['CFP', nested(['001', '002', '003'], ['frontal', 'profile']), 3, '001'],
    ['visits', nested(PEOPLE, ['Visit 1', 'visit_2']), 6, 'ann'],
    ['dates', nested(PEOPLE, ['2024-05-17', '20240601', '3.6.2024']), 6, 'ann'],
    ['conditions', nested(PEOPLE, ['glasses', 'mask']), 6, 'ann'],
    ['albums beside photos', PEOPLE.flatMap((name) => [`${name}/1.png`, `${name}/${name} at home/1.png`]), 6, 'ann'],
    ['visits in a wrapper', nested(['set/ann', 'set/bob'], ['day1', 'day2']), 2, 'set/ann'],
    ['visits in splits', nested(['train/ann', 'train/bob', 'val/cy'], ['day1', 'day2']), 3, 'ann'],
    ['views within visits', nested(['ann/day1', 'ann/day2', 'bob/day1'], ['left', 'right']), 2, 'ann'],
    ['visits within groups', nested(['cats/tom', 'cats/kit', 'dogs/rex'], ['cam1', 'cam2']), 3, 'cats/kit'],
    ['people within visits', nested(['session1', 'session2'], PEOPLE), 6, 'ann'],
    ['Families in the Wild', nested(['F1', 'F2', 'F3', 'F4', 'F5', 'F6'], ['MID1', 'MID2']), 12, 'F1/MID1'],
    ['relatives', nested(PEOPLE, ['father', 'mother']), 12, 'ann/father'],
    ['forgeries', nested(PEOPLE, ['genuine', 'forged']), 12, 'ann/forged'],
    ['Omniglot', nested(['Greek', 'Latin'], ['character01', 'character02']), 4, 'Greek/character01'],
    [
      'Grocery Store',
      ['Fruit/Apple/Gala/1.png', 'Fruit/Apple/Fuji/1.png', 'Fruit/Kiwi/1.png', 'Milk/Oat/1.png'],
      4,
      'Fruit/Apple/Fuji',
    ],
  ])('are read the likelier way, which is said: %s', async (_, paths, numClasses, first) => {
    const { classes, caveats } = await open(paths);
    expect([classes.length, classes[0]]).toEqual([numClasses, first]);
    const said = caveats.find((line) => line.includes('--class-level')) ?? '';
    expect(said).toContain(`read as ${numClasses} classes`);
    // Each other reading that the message offers gives the number of classes that it promises.
    const offers = [...said.matchAll(/--class-level=(\w+) gives (\d+) classes/g)];
    expect(offers).not.toEqual([]);
    for (const [, classLevel, count] of offers) {
      const other = await open(paths, labelOptionsOf({ classLevel }));
      expect(other.classes).toHaveLength(Number(count));
      expect(other.layout).toContain(`--class-level=${classLevel})`);
    }
  });

  it('keep the reading of stored runs, and of --layout=classes', async () => {
    const paths = [...nested(PEOPLE, ['visit1', 'visit2']), 'unknown/1.png'];
    expect((await open(paths, { readerVersion: 2 })).classes).toHaveLength(13);
    expect((await open(paths, { layout: 'classes' })).classes).toHaveLength(12);
  });

  it('need no word if there is one level, and refuse a level that is none', async () => {
    expect((await open(['set/a/1.png', 'set/b/1.png'])).caveats).toEqual([]);
    expect(() => labelOptionsOf({ classLevel: '0' })).toThrow('--class-level');
  });
});

it('says that a class level has no effect on a table or a prepared set, which does lose the listed labels', async () => {
  const paths = ['ann/day1/1.pgm', 'bob/day1/1.pgm', 'stray/day1/1.pgm'];
  const table = `path,label\n${paths.map((path) => `images/${path},${path.slice(0, 3)}\n`).join('')}`;
  const images = paths.map((path, at) => [`images/${path}`, `P5 1 1 255\n${at}`] as const);
  await using folder = await tree([], { ...Object.fromEntries(images), 'labels.csv': table });
  const openAt = (name: string, options?: OpenDatasetOptions) => openDataset(join(folder.path, name), options);
  await prepareDataset(await openAt('images'), { folder: join(folder.path, '.prepared') });
  expect(unusedLevelWarnings(await openAt('images'), 1)).toEqual([]);
  for (const source of ['labels.csv', '.prepared']) {
    const dataset = await openAt(source, { classLevel: 1 });
    expect(dataset.caveats.join()).not.toContain('no effect');
    expect(unusedLevelWarnings(dataset)).toEqual([]);
    expect(unusedLevelWarnings(dataset, 1).join()).toContain('--class-level=1 has no effect');
  }
  expect((await openAt('.prepared', { unknownLabels: 'stray' })).classes).toEqual(['ann', 'bob']);
});

describe('a label option that the format does not use', () => {
  const paths = ['ann/1_k1.png', 'bob/2_k2.png'];
  const patterns = { namePattern: '^(.)_', cameraPattern: '_k(.)' };
  const ofTable = { columns: 'label=who', imageRoot: '.' };
  const files = {
    'labels.csv': `path,who\n${paths.map((path) => `${path},${path.slice(0, 3)}\n`).join('')}`,
    'faces.rec': insightFace([[Buffer.from('a')], [Buffer.from('b')]]).rec,
  };

  it.each<[string, LabelFlags, string[]]>([
    ['labels.csv', { ...patterns, ...ofTable, layout: 'names' }, ['--layout=names', '--name-pattern']],
    ['faces.rec', { ...patterns, ...ofTable }, ['--name-pattern', '--camera-pattern', '--columns', '--image-root']],
    ['.', { ...patterns, ...ofTable, layout: 'classes' }, ['--name-pattern', '--columns', '--image-root']],
    ['.', { ...patterns, layout: 'names' }, []],
    ['.', ofTable, []],
    // A model passes these two on to any data.
    ['faces.rec', { classLevel: 1, unknownLabels: 'stray' }, []],
  ])('in %s with %j warns of %j', async (source, flags, expected) => {
    await using folder = await tree(paths, files);
    const recipeDefaults = { layout: 'auto', columns: {} } as const;
    const options = labelOptionsOf({ ...flags, imageRoot: flags.imageRoot && folder.path });
    const { caveats } = await openDataset(join(folder.path, source), { ...recipeDefaults, ...options });
    expect(caveats.filter((line) => line.startsWith('--')).map((line) => line.split(' ')[0])).toEqual(expected);
  });
});

describe('a label that means "not identified"', () => {
  it('is known in its usual spellings, and is not confused with a name', () => {
    const unknown = [
      'unknown',
      ' UNKNOWN ',
      '_unknown',
      'new_whale',
      'new_individual',
      'Unlabelled',
      'not identified',
      'Unknown faces',
      '-1',
      '-1.0',
      'N/A',
      'n.a.',
      'None',
      '<unk>',
      '?',
      'cats/unknown',
    ];
    expect(unknown.filter((label) => !isUnknownLabel(label))).toEqual([]);
    expect(
      ['unknown_07', 'New York', 'Nancy', '1', '-12', '0', 'whale', 'unknown/tom'].filter((label) =>
        isUnknownLabel(label),
      ),
    ).toEqual([]);
  });

  it.each<[string | undefined, string[], number | undefined]>([
    [undefined, ['a', 'stray'], 3],
    ['keep', ['-1', 'Unknown', 'a', 'stray'], undefined],
    ['Stray', ['-1', 'Unknown', 'a'], 1],
    ['auto,stray', ['a'], 4],
  ])(
    'is left out of folders and tables alike, with --unknown-labels=%s',
    async (unknownLabels, classes, numSkipped) => {
      const paths = ['a/1.png', 'stray/1.png', 'Unknown/1.png', 'Unknown/2.png', '-1/1.png'];
      const table = `path,label\n${paths.map((path) => `images/${path},${path.split('/')[0]}\n`).join('')}`;
      await using folder = await tree(
        paths.map((path) => `images/${path}`),
        { 'labels.csv': table },
      );
      for (const source of ['images', 'labels.csv']) {
        const dataset = await openDataset(join(folder.path, source), { unknownLabels });
        expect(dataset.classes).toEqual(classes);
        expect(skipCounts(dataset)).toEqual({ unknownLabel: numSkipped });
        expect(dataset.caveats.join().includes('--unknown-labels=keep')).toBe(numSkipped !== undefined);
      }
    },
  );

  it('leaves no split that holds nothing else, and no image out where labels are optional', async () => {
    const paths = ['train/a/1.png', 'train/b/1.png', 'test/new_whale/1.png'];
    expect(labelsOf(await open(paths))).toEqual(['train/a/1.png a', 'train/b/1.png b']);
    expect((await open(paths, { allowLooseImages: true })).items).toHaveLength(3);
  });
});
