import { expect, it } from 'vitest';
import {
  applyOverrides,
  gpuMemoryAdvice,
  memoryPlans,
  type OverrideValue,
  parseRecipe,
  presetText,
  withMemoryPlan,
} from '../src/index.ts';

const face = parseRecipe(presetText('face-r100'));

/** Lists the plans as their numbers of micro-batches, with `+` for activation checkpointing. */
function plansOf(overrides: Record<string, OverrideValue>, numMicroBatches = 1, isRecomputeSet = false): string {
  const plans = memoryPlans(applyOverrides(face, overrides), numMicroBatches, isRecomputeSet);
  return plans.map((plan) => `${plan.numMicroBatches}${plan.checkpointing ? '+' : ''}`).join(' ');
}

it('tries checkpointing first, and then halves the micro-batches down to eight images', () => {
  expect(plansOf({})).toBe('1 1+ 2+ 4+ 8+ 16+ 32+ 64+');
  expect(plansOf({}, 8)).toBe('8 8+ 16+ 32+ 64+');
});

it('only makes micro-batches that divide the global batch, down to one image under frozen batch norm', () => {
  expect(plansOf({ 'batch.global': 63, 'model.batchNorm': 'frozen' })).toBe('1 1+ 3+ 7+ 21+ 63+');
});

it('keeps what the user has set', () => {
  expect(plansOf({ 'batch.shardSize': 128 }, 4)).toBe('4 4+');
  expect(plansOf({ 'model.recompute': [1] }, 16)).toBe('16 32 64');
  expect(plansOf({}, 16, true)).toBe('16 32 64');
});

it('offers no smaller micro-batches where a worker runs all of them at once', () => {
  expect(plansOf({ 'model.batchNorm': 'synchronised' })).toBe('1 1+');
  expect(plansOf({ 'batch.keepActivations': true })).toBe('1 1+');
});

it("offers only micro-batches for a plugin's backbone", () => {
  const recipe = { ...face, model: { ...face.model, backbone: 'my-network' } };
  expect(memoryPlans(recipe, 32, false)).toEqual(
    [32, 64].map((numMicroBatches) => ({ numMicroBatches, checkpointing: false })),
  );
});

it('changes nothing in the recipe but model.recompute', () => {
  expect(withMemoryPlan(face, { numMicroBatches: 4, checkpointing: true })).toEqual(
    applyOverrides(face, { 'model.recompute': [1, 2, 3, 4] }),
  );
});

it('advises only settings that would save memory', () => {
  const keysOf = (overrides: Record<string, OverrideValue>, checkpointing: boolean) =>
    gpuMemoryAdvice(applyOverrides(face, overrides), { numMicroBatches: 1, checkpointing }).match(/\w+\.\w+/g);
  expect(keysOf({ 'model.recompute': [1] }, false)).toEqual(['batch.microBatchSize', 'model.recompute']);
  expect(keysOf({ 'model.batchNorm': 'synchronised' }, true)).toEqual(['model.batchNorm']);
});
