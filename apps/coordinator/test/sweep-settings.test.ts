import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { applyOverrides, formatRecipe, type Recipe } from '@circlet/recipe';
import { temporaryFolder } from '@circlet/testing/folders';
import { expect, it } from 'vitest';
import { readRecipe } from '../src/cluster/settings/effective-recipe.ts';
import { lineageOf } from '../src/cluster/settings/lineage.ts';
import { withFlags } from '../src/cluster/settings/recipe-overrides.ts';
import type { SavedRun } from '../src/cluster/settings/resume-changes.ts';
import { otherSampleNote, withSampleSeed } from '../src/cluster/settings/sample-seed.ts';

type Overrides = Parameters<typeof applyOverrides>[1];
const recipeWith = (overrides: Overrides): Recipe => applyOverrides(readRecipe('emoji-quickstart'), overrides);
const base = recipeWith({});
const SAMPLED = { 'validation.maxImages.test': 60, seed: 2 };

it.each<[string, Overrides, Overrides | null, number | undefined]>([
  ['a new run', SAMPLED, null, 1],
  ['a run without a sample', { seed: 2 }, null, undefined],
  ['a run that names it', { ...SAMPLED, 'validation.sampleSeed': 7 }, null, 7],
  ['a restart', SAMPLED, { ...SAMPLED, 'validation.sampleSeed': 1 }, 1],
  ['the restart of a run without the key', SAMPLED, SAMPLED, undefined],
  ['such a run with another seed', { ...SAMPLED, seed: 3 }, SAMPLED, 2],
  ['a resume that begins to sample', SAMPLED, { seed: 2 }, 1],
])('chooses the seed of the scored sample for %s', (_what, own, stored, expected) => {
  expect(withSampleSeed(recipeWith(own), stored && recipeWith(stored)).validation.sampleSeed).toBe(expected);
});

it.each<[Overrides, boolean, boolean]>([
  [{ maxSteps: 900, epochs: 90, threads: 3, 'data.source': '/moved', 'checkpoints.keep': 9 }, false, false],
  [{ 'losses.0.gamma': 7 }, false, true],
  [{ seed: 2 }, false, true],
  [{ name: 'other', 'validation.verification': [{ source: '/moved/lfw.bin' }] }, false, false],
  [{ 'validation.everySteps': 7, 'validation.everyEpochs': 0, 'batch.keepActivations': false }, false, false],
  [{ 'batch.shardSize': 32 }, false, false],
  [{ 'batch.shardSize': 16 }, false, true],
  [{}, true, true],
])('a resume with %o, before a later checkpoint (%s), is a fork: %s', (overrides, hasLaterStep, isFork) => {
  const resume = {
    run: 'parent',
    forkedFrom: 'grandparent',
    trainedRecipe: base,
    hasLaterStep,
    microBatchSize: 32,
  } as SavedRun;
  const recipe = recipeWith(overrides);
  const launch = { resume, recipe, written: recipe };
  expect(lineageOf({ ...launch, earlier: null })).toMatchObject({
    resumed: { isFork },
    forkedFrom: isFork ? 'parent' : 'grandparent',
  });
  expect(lineageOf({ ...launch, earlier: { resume, recipe: '' } })).toMatchObject({
    resumed: null,
    forkedFrom: 'grandparent',
  });
});

it('names a parent in S3 by its URL', () => {
  const resume = { run: 'copy', url: 's3://b/run', trainedRecipe: base, hasLaterStep: true } as SavedRun;
  expect(lineageOf({ resume, earlier: null, recipe: base, written: base }).forkedFrom).toBe('s3://b/run');
});

it('says how to score the sample of a run whose saved recipe has no seed for it', async () => {
  await using folder = await temporaryFolder();
  const file = join(folder.path, 'recipe.yaml');
  const noteOf = (saved: Overrides, flags: Overrides = {}) => {
    writeFileSync(file, formatRecipe(recipeWith(saved)));
    return otherSampleNote(recipeWith({ ...saved, ...flags }), file);
  };
  expect(noteOf(SAMPLED)).toBeNull();
  writeFileSync(join(folder.path, 'run.json'), '{}');
  expect(noteOf(SAMPLED, { seed: 5 })).toContain('--set=validation.sampleSeed=2');
  expect(noteOf(SAMPLED, { 'validation.sampleSeed': 2 })).toBeNull();
  expect(noteOf({ ...SAMPLED, seed: 1 }, { seed: 5 })).toBeNull();
  expect(noteOf({ seed: 2 }, SAMPLED)).toBeNull();
});

it('replaces an attempt without a checkpoint only if the settings differ', async () => {
  await using folder = await temporaryFolder();
  const earlier = { resume: null, recipe: join(folder.path, 'recipe.yaml') };
  writeFileSync(earlier.recipe, formatRecipe(base));
  const replaces = (recipe: Recipe) => lineageOf({ resume: null, earlier, recipe, written: recipe }).replacesAttempt;
  expect([base, recipeWith({ 'losses.0.gamma': 7 })].map(replaces)).toEqual([false, true]);
});

it('applies --set in order, also to a key that it or a flag has set before', () => {
  const parent = (rate: number) => `optimizer={ kind: sgd, learningRate: ${rate} }`;
  const key = (rate: number) => `optimizer.learningRate=${rate}`;
  const flags = [
    { set: [key(1), parent(2), key(3)] },
    { set: [parent(1), key(2), parent(3)] },
    { lr: 1, set: [parent(2), key(3)] },
  ];
  expect(flags.map((each) => withFlags(base, each).optimizer.learningRate)).toEqual([3, 3, 3]);
});
