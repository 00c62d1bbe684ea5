import { join } from 'node:path';
import { beforeAll, describe, expect, it } from 'vitest';
import { keyedRandom, nameRank, openDataset, prepareDataset, splitClasses } from '../src/index.ts';
import {
  findOverlap,
  mergeRecords,
  parseTrainingRecord,
  recordTraining,
  type TrainingRecord,
} from '../src/record/index.ts';
import { tree } from './support/trees.ts';

/** Returns a picture of three random waves, in a PGM file that has the same size as all others. */
function picture(thing: number, shot: number): Buffer {
  const random = keyedRandom(1000 * thing + shot);
  const waves = Array.from({ length: 3 }, () => [-0.1, -0.1, -3].map((low) => random.between(low, -low)));
  const pixels = Array.from({ length: 128 * 128 }, (_, at) =>
    waves.reduce((sum, [x = 0, y = 0, phase = 0]) => sum + 40 * Math.sin(x * (at % 128) + y * (at >> 7) + phase), 128),
  );
  return Buffer.concat([Buffer.from('P5\n128 128\n255\n'), Buffer.from(pixels)]);
}

/** Each class shows one thing, in the given shots. */
function photos(things: Readonly<Record<string, number>>, shotsOf = (_name: string) => [0, 1, 2]) {
  const files = Object.entries(things).flatMap(([name, thing]) =>
    shotsOf(name).map((shot) => [`${name}/${shot}.pgm`, picture(thing, shot)] as const),
  );
  return tree([], Object.fromEntries(files));
}

const THINGS = { 0: 0, 1: 1, 2: 2, 3: 3, ann: 4, bob: 5 };

describe('a training record', () => {
  let record: TrainingRecord;
  beforeAll(async () => {
    await using folder = await photos(THINGS);
    record = await recordTraining(
      splitClasses(await openDataset(folder.path), { kind: 'every-nth', every: 2, by: 'class' }),
    );
  });
  async function overlapWith(path: string) {
    const { trained, heldOut, namesakes } = await findOverlap(record, await openDataset(path));
    return [trained, heldOut, namesakes].map((names) => [...names].sort().join(' '));
  }

  it.each<[string, Record<string, number>, string[]]>([
    ['moved', THINGS, ['0 2 ann', '1 3 bob', '']],
    ['grown', { '00a': 9, ...THINGS }, ['0 2 ann', '1 3 bob', '']],
    ['shrunk', { 1: 1, 2: 2 }, ['2', '1', '']],
    ['renamed', { w: 0, x: 1, y: 2, z: 3 }, ['w y', 'x z', '']],
    ['renumbered', { 0: 9, 1: 0, 2: 1, 3: 2, 4: 3 }, ['1 3', '2 4', '']],
    ['been replaced by unrelated data', { 0: 10, 1: 11, 2: 12, 3: 13 }, ['', '', '0 2']],
  ])('tells the trained classes of data that has %s', async (_, things, expected) => {
    await using folder = await photos(things);
    expect(await overlapWith(folder.path)).toEqual(expected);
  });

  it('knows new photos of a class by a name that is a word, or by a number if other classes confirm the data', async () => {
    await using words = await photos({ Ann: 4, bob: 5, cy: 6 }, () => [7, 8]);
    expect(await overlapWith(words.path)).toEqual(['Ann', 'bob', '']);
    await using numbers = await photos({ '00': 0, '01': 1, '02': 2 }, (name) => (name === '02' ? [7, 8] : [1]));
    expect(await overlapWith(numbers.path)).toEqual(['00 02', '01', '']);
  });

  it('recognizes a prepared set of resized pixels, under other names', async () => {
    await using folder = await photos({ w: 0, x: 1, y: 2, z: 13 });
    const prepared = join(folder.path, '.prepared');
    await prepareDataset(await openDataset(folder.path), {
      folder: prepared,
      pixels: { height: 64, width: 64, channels: 1 },
    });
    expect(await overlapWith(prepared)).toEqual(['w y', 'x', '']);
  });

  it('names no class, and says that the training is unknown if it is damaged', () => {
    const json = JSON.stringify(record);
    expect(json).not.toMatch(/"(?:ann|bob)"/);
    expect(mergeRecords([record, parseTrainingRecord(json)])).toEqual(record);
    for (const damaged of [json.slice(0, -9), '{"format":1,"runs":[{}]}', 'null']) {
      expect(mergeRecords([record, parseTrainingRecord(damaged)])).toEqual({ ...record, isComplete: false });
    }
  });
});

it('keeps a class held out whose copies of trained images the run already had', async () => {
  await using folder = await tree([], {
    ...Object.fromEntries([0, 1].map((shot) => [`ann/${shot}.pgm`, picture(0, shot)])),
    ...Object.fromEntries([0, 1, 2].map((shot) => [`bob/${shot}.pgm`, picture(Number(shot === 2), shot)])),
  });
  const dataset = await openDataset(folder.path);
  const record = await recordTraining(splitClasses(dataset, { kind: 'every-nth', every: 2, by: 'class' }));
  expect(await findOverlap(record, dataset)).toMatchObject({ trained: new Set(['ann']), heldOut: new Set(['bob']) });
});

it('ranks names as stored recipes expect', () => {
  // Python: (int(sha256(b'test\0c\0').hexdigest()[:8], 16) / 2**32 + 7 * (5**.5 - 1) / 2) % 1
  expect(nameRank('c007', 'test')).toBeCloseTo(0.13929233548245712, 12);
});
