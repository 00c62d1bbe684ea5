import {
  applyOverrides,
  formatRecipe,
  type OverrideValue,
  parseRecipe,
  type Recipe,
  totalSteps,
} from '@circlet/recipe';
import { failure } from '@circlet/testing/matchers';
import { backboneUpdates, UNSHIFTED_CLOCK } from '@circlet/training/internal';
import { describe, expect, it } from 'vitest';
import { scheduleFactor } from '../../../packages/training/src/optimizer/schedule.ts';
import { headLayoutNote, remainingStepsNote, resumedProgress, type SavedRun } from '../src/checkpoint/resume.ts';
import { decodeProgress, encodeProgress, initialProgress, type Progress } from '../src/loop/progress.ts';

const FIRST = parseRecipe(`
name: tiny
model: { backbone: iresnet, inputShape: [16, 16, 3] }
losses: [{ kind: class-circle, gamma: 32, margin: 0.25 }]
batch: { global: 8 }
optimizer: { kind: adam, learningRate: 0.01 }
schedule: { kind: cosine, warmupSteps: 40 }
validation: { everyEpochs: 1, earlyStop: { patience: 2 } }
epochs: 4
`);
const NUM_IMAGES = 1_000;
const stepsPerEpoch = ({ batch }: Recipe) => Math.floor(NUM_IMAGES / batch.global);
const best = { step: 125, score: 0.9 };

function savedAt(step: number, progress: Partial<Progress> = {}, recipe = FIRST): SavedRun {
  const all = { ...initialProgress(), position: step, ...progress };
  return { recipe, step, epoch: all.position / stepsPerEpoch(recipe), progress: all, hasNewMoments: false };
}

function resume(saved: SavedRun, overrides: Record<string, OverrideValue>) {
  const recipe = applyOverrides(saved.recipe, overrides);
  const length = { stepsPerEpoch: stepsPerEpoch(recipe), totalSteps: recipe.epochs * stepsPerEpoch(recipe) };
  const progress = resumedProgress(saved, recipe, length.stepsPerEpoch);
  return {
    recipe,
    progress,
    stepsLeft: totalSteps(recipe, length.stepsPerEpoch, progress.clock?.stepOffset) - saved.step,
    rateFactor: scheduleFactor(recipe.schedule, saved.step, length, progress.clock),
    note: () => remainingStepsNote({ ...saved, progress }, recipe, length.stepsPerEpoch),
  };
}

it('changes nothing for the same recipe, even after skipped batches', () => {
  const saved = savedAt(130, { position: 133, best, validationsSinceBest: 1 });
  expect(resume(saved, {}).progress).toEqual(saved.progress);
});

describe.each([2, 4, 12, 16, 24])('a batch of %i', (global) => {
  it.each([20, 125, 251, 499])('keeps the position of step %i in the data and the schedule', (step) => {
    const { progress, stepsLeft, rateFactor, recipe } = resume(savedAt(step), { 'batch.global': global });
    const perEpoch = stepsPerEpoch(recipe);
    const repeated = (step % 125) * 8 - (progress.position % perEpoch) * global;
    if (step < 499)
      expect([Math.floor(progress.position / perEpoch), repeated >= 0 && repeated < global]).toEqual([
        Math.floor(step / 125),
        true,
      ]);
    expect(progress.position + stepsLeft).toBe(4 * perEpoch);
    expect(progress.position * global + (progress.clock?.sampleOffset ?? 0)).toBe(step * 8);
    expect(rateFactor).toBeCloseTo(resume(savedAt(step), {}).rateFactor, 1);
  });
});

it('converts twice', () => {
  const { progress, recipe } = resume(savedAt(125), { 'batch.global': 40 });
  const back = resume(savedAt(150, { ...progress, position: 50 }, recipe), { 'batch.global': 8 });
  expect([back.progress.position, back.stepsLeft]).toEqual([250, 250]);
  expect(back.rateFactor).toBeCloseTo(resume(savedAt(250), {}).rateFactor, 9);
});

it("restarts Adam's count for the moments that start with zeros", () => {
  const { clock } = resume({ ...savedAt(130), hasNewMoments: true }, {}).progress;
  expect(clock).toMatchObject({ headStart: 130, backboneStart: 130, stepOffset: 0 });
  const frozen = savedAt(130, {}, applyOverrides(FIRST, { 'freezeBackbone.steps': 300 }));
  expect(resume(frozen, { 'freezeBackbone.steps': 0 }).progress.clock).toMatchObject({
    headStart: 0,
    backboneStart: 130,
  });
});

it("continues Adam's count of a backbone that is frozen again", () => {
  const countsAfter = (saved: SavedRun, frozenSteps: number, steps: number[]) => {
    const { progress, recipe } = resume(saved, { 'freezeBackbone.steps': frozenSteps });
    const counts = steps.map((step) => backboneUpdates(progress.clock ?? UNSHIFTED_CLOCK, frozenSteps, step));
    return { counts, progress, recipe };
  };
  const once = countsAfter(savedAt(130), 140, [130, 140, 145]);
  expect(once.counts).toEqual([130, 130, 135]);
  const stored = decodeProgress(encodeProgress(once.progress), 150);
  expect(countsAfter(savedAt(150, stored, once.recipe), 140, [150, 151]).counts).toEqual([140, 141]);
  expect(countsAfter(savedAt(150, stored, once.recipe), 0, [150, 151]).counts).toEqual([140, 141]);
  expect(countsAfter(savedAt(130), 50, [130, 131]).counts).toEqual([130, 131]);
});

it('trains more epochs after an early stop, and otherwise keeps counting', () => {
  const stopped = savedAt(375, { best, validationsSinceBest: 2 });
  expect(resume(stopped, {}).note()).toMatch(/stopped early.*--epochs/);
  expect(resume(stopped, { epochs: 8 }).progress).toMatchObject({ best, validationsSinceBest: 0 });
  expect(resume(savedAt(250, { validationsSinceBest: 1 }), { epochs: 8 }).progress.validationsSinceBest).toBe(1);
});

it('names only the limit that ends the run', () => {
  expect(resume(savedAt(500), { maxSteps: 1000 }).note()).toMatch(/raise --epochs above 4 [^-]*$/);
  expect(resume(savedAt(20), { maxSteps: 20 }).note()).toMatch(/raise --steps above 20\.$/);
  expect(resume(savedAt(20), { maxSteps: 1000 }).note()).toMatch(/step 500.*--epochs/);
  expect(resume(savedAt(20), { maxSteps: 30 }).note()).toBe(null);
  expect(resume(savedAt(20), { maxSteps: 10 }).note).toThrow(failure('CIRCLET_WORKER_TRAINED_FURTHER', 20, 10));
});

it('says when head.sharded: auto comes out differently than before', () => {
  const sharded = applyOverrides(FIRST, { 'head.sharded': true });
  const auto = formatRecipe({ ...FIRST, head: { ...FIRST.head, sharded: 'auto' } });
  expect(headLayoutNote(FIRST, sharded, auto)).toMatch(/head\.sharded.*now sharded/);
  expect(headLayoutNote(sharded, FIRST, auto)).toMatch(/now replicated/);
  expect([headLayoutNote(FIRST, FIRST, auto), headLayoutNote(FIRST, sharded, formatRecipe(sharded))]).toEqual([
    null,
    null,
  ]);
});
