import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { applyOverrides, type OverrideValue, parseRecipe } from '@circlet/recipe';
import { failure, naming } from '@circlet/testing/matchers';
import { afterAll, describe, expect, it } from 'vitest';
import { openTrainingData } from '../../src/loader/training-data.ts';

const root = mkdtempSync(join(tmpdir(), 'circlet-checks-'));
afterAll(() => rmSync(root, { recursive: true }));

const recipe = parseRecipe(`name: test
model: { backbone: iresnet, inputShape: [4, 4, 1] }
losses: [{ kind: pair-circle, gamma: 80, margin: 0.4 }]
data: { unseenEvery: 2, sampler: { P: 2, K: 2 } }
batch: { global: 4 }
optimizer: { kind: sgd, learningRate: 0.1 }
epochs: 1`);

const classCircle = { kind: 'class-circle', gamma: 64, margin: 0.25 };

/** The files of class folders with these numbers of images. Every second class is held out. */
const classesOf = (...sizes: number[]): string[] =>
  sizes.flatMap((size, index) => Array.from({ length: size }, (_, image) => `id${100 + index}/${image}.png`));

function market(queryCamera: number, firstQuery = 3): string[] {
  const name = (person: number, camera: number, shot = 0): string => `000${person}_c${camera}s1_00000${shot}_00.jpg`;
  return [0, 1].flatMap((index) => [
    ...[0, 1].map((shot) => `bounding_box_train/${name(1 + index, 1, shot)}`),
    `bounding_box_test/${name(3 + index, 1)}`,
    `query/${name(firstQuery + index, queryCamera, 1)}`,
  ]);
}

function folderOf(files: readonly string[]): string {
  const folder = mkdtempSync(join(root, 'set-'));
  for (const file of files) {
    mkdirSync(dirname(join(folder, file)), { recursive: true });
    writeFileSync(join(folder, file), file);
  }
  return folder;
}

async function check(files: readonly string[], overrides: Record<string, OverrideValue> = {}) {
  await using data = await openTrainingData(applyOverrides(recipe, overrides), folderOf(files), 1);
  return { warnings: data.warnings, isEvaluated: data.split.unseen !== null };
}

describe('before the first step', () => {
  it.each([
    ['class folders', classesOf(2, 2, 2, 1)],
    ['queries of another camera', market(2)],
  ])('%s pass', async (_, files) => {
    expect(await check(files)).toEqual({ warnings: [], isEvaluated: true });
  });

  it.each([
    ['camera', market(1)],
    ['gallery', market(2, 5)],
    ['one image', classesOf(2, 1, 2, 1)],
    ['one class', classesOf(2, 2, 2)],
    ['3 of the 5 queries', classesOf(2, 2, 2, 1, 2, 1, 2, 1)],
  ])('an evaluation that cannot be computed is dropped with a warning: %s', async (cause, files) => {
    expect(await check(files)).toEqual({ warnings: [naming(cause)], isEvaluated: false });
  });

  it('all problems are in one error', async () => {
    await expect(check(classesOf(1, 1, 1, 1), { 'data.sampler': 'shuffled' })).rejects.toThrow(
      failure('CIRCLET_DATA_ONE_IMAGE_PER_CLASS', 'positive', '--batch-size=2', 'evaluated'),
    );
  });

  it('one training class is refused for any loss', async () => {
    await expect(check(classesOf(4, 4), { 'data.sampler': 'shuffled', losses: [classCircle] })).rejects.toThrow(
      failure('CIRCLET_DATA_TOO_FEW_CLASSES', 'data.unseenEvery=0'),
    );
  });

  it('a class-level loss needs no positives', async () => {
    const overrides = { 'data.sampler': 'shuffled', 'data.unseenEvery': 0, losses: [classCircle] };
    expect((await check(classesOf(1, 1, 1, 1), overrides)).warnings).toEqual([]);
  });

  it('batches without positives are refused, and the advised sampler is accepted', async () => {
    const files = classesOf(2, 2, 2, 2, 2, 2, 2, 2);
    await expect(check(files, { 'data.sampler': 'class-balanced' })).rejects.toThrow(
      failure('CIRCLET_DATA_NO_POSITIVES', 'data.sampler={P: 2, K: 2}'),
    );
    expect((await check(files, { 'data.sampler': '{P: 2, K: 2}' })).warnings).toEqual([]);
  });

  it('batches with few positives get a warning', async () => {
    const { warnings } = await check(classesOf(...Array<number>(100).fill(2)), { 'data.sampler': 'shuffled' });
    expect(warnings).toEqual([naming('positive', 'data.sampler')]);
  });
});

it('warns of an interval of validation if there is nothing to validate on', async () => {
  const overrides = { 'data.unseenEvery': 0, 'validation.everySteps': 5 };
  expect((await check(classesOf(2, 2), overrides)).warnings).toEqual([naming('--validate-every', '--validate-on')]);
  const verified = { ...overrides, 'validation.verification': [{ source: 'lfw.bin' }] };
  expect((await check(classesOf(2, 2), verified)).warnings).toEqual([]);
});

const AUTO = { 'validation.classEvery': 'auto', 'validation.everySteps': 1, 'validation.earlyStop.patience': 1 };
const TEN_CLASSES = { 'data.sampler.P': 10, 'batch.global': 20 };
const splitsOf = (sizes: Record<string, number>): string[] =>
  Object.entries(sizes).flatMap(([split, size]) => classesOf(size, size).map((file) => `${split}/${file}`));

it.each([
  ['many classes', classesOf(...Array<number>(20).fill(2)), AUTO, [16, 4, 20]],
  ['few classes', classesOf(10, 3, 10, 3), AUTO, [16, 4, 6]],
  ['few small classes', classesOf(6, 3, 6, 3), AUTO, [8, 4, 6]],
  ['few classes of two images', classesOf(...Array<number>(8).fill(2)), AUTO, [4, 4, 8]],
  ['as many classes as a batch', classesOf(...Array<number>(20).fill(4)), { ...AUTO, ...TEN_CLASSES }, [20, 20, 40]],
  ['none asked for', classesOf(10, 3, 10, 3), { 'validation.classEvery': 0 }, [20, undefined, 6]],
  ['val and test', splitsOf({ train: 2, val: 3, test: 4 }), AUTO, [4, 6, 8]],
  ['val and test, at an interval', splitsOf({ train: 2, val: 3, test: 4 }), { 'validation.everySteps': 1 }, [4, 6, 8]],
  ['val and test, without a choice', splitsOf({ train: 2, val: 3, test: 4 }), {}, [4, undefined, 6]],
  ['val alone, at an interval', splitsOf({ train: 2, val: 3 }), { 'validation.everySteps': 1 }, [4, undefined, 6]],
])('validates on other images than it reports, with %s', async (_what, files, overrides, sizes) => {
  await using data = await openTrainingData(applyOverrides(recipe, overrides), folderOf(files), 1);
  expect([data.split.train, data.validation, data.test].map((images) => images?.items.length)).toEqual(sizes);
  expect(data.warnings).not.toContainEqual(naming('earlyStop'));
});

it('refuses to stop early if no image can be spared, with a way out', async () => {
  const files = classesOf(2, 3, 2, 3);
  await expect(check(files, AUTO)).rejects.toThrow(/earlyStop=null/);
  await check(files, { ...AUTO, 'validation.earlyStop': null, 'validation.keepPretrained': false });
});

it('trains further data sets with their own classes, and holds out classes of the first only', async () => {
  const [first, second, third] = [classesOf(2, 2, 2, 2), classesOf(3, 3), market(2)].map(folderOf) as [
    string,
    string,
    string,
  ];
  const more = [{ source: second, weight: 2 }, { source: third }];
  await using data = await openTrainingData(
    applyOverrides(recipe, { 'data.more': more, 'data.sampler': 'shuffled' }),
    first,
    1,
  );
  const { train, unseen } = data.split;
  expect(train.classes).toEqual(['id100', 'id102', '2:id100', '2:id101', '3:train/0001', '3:train/0002']);
  expect(unseen?.classes).toEqual(['id101', 'id103']);
  expect(train.items.map(({ classIndex }) => classIndex)).toEqual([0, 0, 1, 1, 2, 2, 2, 3, 3, 3, 4, 4, 5, 5]);
  expect(train.locate(7).path).toBe(join(second, 'id101/0.png'));
  expect(data.sampler.numPositions).toBe(4 + 2 * 6 + 4);
  expect(data.warnings).toEqual([naming(2, 'id100', 'several data sets')]);
});
