// What a run derives from its images, and how it mends that after the disk has withheld some.
import { mkdirSync, renameSync, symlinkSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { TRAINING_RECORD_FILE } from '@circlet/checkpoint';
import type { ImageDataset } from '@circlet/data';
import { watchDisk } from '@circlet/data/internal';
import { applyOverrides, parseRecipe } from '@circlet/recipe';
import { temporaryFolder } from '@circlet/testing/folders';
import { expect, it, onTestFinished, vi } from 'vitest';
import { teacherCache } from '../../src/loader/teacher-cache.ts';
import { openTrainingData } from '../../src/loader/training-data.ts';
import * as modelRecord from '../../src/record/model-record.ts';

const RECIPE = parseRecipe(`name: test
model: { backbone: iresnet, inputShape: [4, 4, 1] }
losses: [{ kind: pair-circle, gamma: 80, margin: 0.4 }]
data: { unseenEvery: 2, sampler: shuffled }
batch: { global: 4 }
optimizer: { kind: sgd, learningRate: 0.1 }
epochs: 1
`);

/** Writes a class for each letter. The pixels of each image have its number. */
async function photos(names = 'abcdef', perClass = 4) {
  const folder = await temporaryFolder();
  for (let at = 0; at < names.length * perClass; at++) {
    mkdirSync(join(folder.path, names[Math.floor(at / perClass)]!), { recursive: true });
    writeFileSync(
      join(folder.path, `${names[Math.floor(at / perClass)]}/${at % perClass}.pgm`),
      `P5\n4 4\n255\n${String.fromCharCode(65 + at).repeat(16)}`,
    );
  }
  return folder;
}

it('scores the same sample under all seeds of a run, unless it has no seed for the sample', async () => {
  await using folder = await photos('abcdef', 8);
  await using data = await openTrainingData(RECIPE, folder.path, 1);
  const numSamples = (keys: object) => {
    const recipes = [1, 2, 3, 4].map((seed) =>
      applyOverrides(RECIPE, { seed, 'validation.maxImages.test': 12, ...keys }),
    );
    return new Set(recipes.map((recipe) => data.test!.itemsFor(recipe).join())).size;
  };
  expect([numSamples({ 'validation.sampleSeed': 1 }), numSamples({}) > 1]).toEqual([1, true]);
});

it("gives micro-batches of unequal sizes the teacher's embeddings of their own images", async () => {
  await using folder = await photos();
  await using data = await openTrainingData(applyOverrides(RECIPE, { 'data.unseenEvery': 0 }), folder.path, 1);
  const embed = (pixels: Uint8Array, count: number) =>
    Promise.resolve(Float32Array.from({ length: count }, (_, row) => pixels[16 * row]! - 65));
  await using cache = teacherCache(data.split.train, { recipe: RECIPE, embed }, 1);
  const batches = [
    [5, 1, 2],
    [9, 7],
    [3, 4],
  ].map((items) => ({ items: Int32Array.from(items) }));
  expect((await cache.addTo(batches as never)).map(({ teacher }) => [...teacher!])).toEqual([
    [5, 1, 2],
    [9, 7],
    [3, 4],
  ]);
});

it('says if the starting model competes on classes that it knows', async () => {
  await using folder = await photos('abcdef');
  await using known = await photos('abc');
  await using parent = await temporaryFolder();
  await using run = await temporaryFolder();
  const whole = applyOverrides(RECIPE, { 'data.unseenEvery': 0 });
  await using ancestor = await openTrainingData(whole, known.path, 1);
  const record = JSON.stringify(await ancestor.trainingRecord());
  writeFileSync(join(parent.path, 'run.json'), '{}');
  writeFileSync(join(parent.path, TRAINING_RECORD_FILE), record);
  const validation = { keepPretrained: true, classEvery: 2, by: 'image' };
  const validatedClasses = async (keys: object) => {
    const recipe = applyOverrides(whole, { 'model.initialWeights': parent.path, validation, ...keys });
    await using data = await openTrainingData(recipe, folder.path, 1, undefined, 1, run.path);
    return [
      data.validation?.dataset.classes.join(''),
      ...data.warnings.filter((text) => text.includes('keepPretrained')),
    ].join();
  };
  expect(await validatedClasses({})).toMatch(/^abcdef,.* on 3 of the 6 validation classes/);
  expect(await validatedClasses({ 'validation.keepPretrained': false })).toBe('abcdef');
  expect(await validatedClasses({ 'data.classSides.validation': ['d', 'f'] })).toBe('df');
  // A run that has begun keeps its split.
  writeFileSync(join(run.path, TRAINING_RECORD_FILE), record);
  expect(await validatedClasses({})).toBe('abcdef');
});

it('looks for faces, copies and leaked classes again, but only after the disk has withheld an image', async () => {
  await using folder = await photos();
  vi.stubEnv('CIRCLET_DISK_RETRY_SECONDS', '0');
  onTestFinished(() => void vi.unstubAllEnvs());
  using _quiet = watchDisk({ warn: vi.fn() });
  // The ancestor was trained on the same images, under other names.
  await using renamed = await photos('uvwxyz');
  await using ancestor = await openTrainingData(applyOverrides(RECIPE, { 'data.unseenEvery': 0 }), renamed.path, 1);
  using _record = vi.spyOn(modelRecord, 'ancestorsRecord').mockResolvedValue(await ancestor.trainingRecord());
  expect(await ancestor.retrySkipped()).toBe(false);

  const paths = [...'abc'].flatMap((name) => [0, 1, 2, 3].map((at) => join(folder.path, name, `${at}.pgm`)));
  const searchAgain = vi.fn(() => Promise.resolve(true));
  const findFaces = (dataset: ImageDataset) => {
    // Even root cannot open a link to itself.
    for (const path of paths) {
      renameSync(path, `${path}.away`);
      symlinkSync(path, path);
    }
    return Promise.resolve({ dataset, doubtful: [], warnings: [], searchAgain });
  };
  await using data = await openTrainingData(RECIPE, folder.path, 1, undefined, 1, undefined, findFaces);
  const [test, leaks] = [data.test!, data.split.trainedBefore!];
  const numLeaksBefore = leaks.size;
  for (const path of paths) renameSync(`${path}.away`, path);
  const copiesBefore = await test.distinct();
  const options = {
    position: data.totalSteps,
    signal: new AbortController().signal,
    onShare: vi.fn(),
    isStopped: () => false,
  };
  await data.cacheFeatures(() => expect.fail('the cache is gone'), options);

  expect(await data.retrySkipped({}, () => expect.fail('this job has made no record'))).toBe(true);
  expect.soft([numLeaksBefore < 3, leaks.size]).toEqual([true, 3]);
  expect.soft(searchAgain).toHaveBeenCalledOnce();
  expect.soft(await test.distinct()).not.toBe(copiesBefore);
  expect((await test.load(Int32Array.of(0))).images).toBeInstanceOf(Uint8Array);
});
