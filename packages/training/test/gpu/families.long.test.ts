// The uncompiled steps are compared with PyTorch elsewhere. These tests compare each family's compiled step with its uncompiled one.
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { applyOverrides, type OverrideValue, parseRecipe, presetText, type Recipe } from '@circlet/recipe';
import { batchOf } from '@circlet/testing/images';
import { afterAll, expect, it, vi } from 'vitest';
import { readGradients } from '../../src/step/read-gradients.ts';
import { cluster, testRuntime } from '../support/cluster.ts';
import { updateError } from '../support/gpu-step.ts';
import { LOSSES, tinyRecipe } from '../support/tiny-recipe.ts';

// XLA compiles faster without optimizing. Such slow code must stay out of the user's cache.
const cache = mkdtempSync(join(tmpdir(), 'circlet-families-'));
afterAll(() => rmSync(cache, { recursive: true, force: true }));
process.env['XLA_FLAGS'] = '--xla_backend_optimization_level=0 --xla_cpu_parallel_codegen_split_count=1';
process.env['TF_XLA_FLAGS'] = `--tf_xla_persistent_cache_directory=${cache}`;

/** Returns the gradients of a step with a GPU's graphs, and the number of XLA's programs that have computed them. */
async function stepOf(recipe: Recipe, isTiny: boolean) {
  using newOps = vi.spyOn(testRuntime().api, 'TF_NewOperation');
  await using job = cluster({
    recipe,
    ...(isTiny ? {} : { network: null }),
    numWorkers: 1,
    numMicroBatches: 1,
    watch: (engine) => ({ ...engine, usesGpu: true }),
  });
  const [height, width] = isTiny ? [8, 8] : recipe.model.inputShape;
  const batch = batchOf({ size: recipe.batch.global, numClasses: 4, pixels: height * width, seed: 1 });
  const [pending] = await job.gradients(batch);
  const update: number[] = [];
  for await (const [, values] of readGradients(pending!)) for (const value of values) update.push(value);
  await job.trainers[0]!.apply(pending!);
  const numPrograms = newOps.mock.calls.filter(([, type]) => type === 'PartitionedCall').length;
  return { loss: pending!.loss, update, numPrograms };
}

async function expectSameStep(recipe: Recipe, isTiny: boolean, tolerance: number): Promise<void> {
  const expected = await stepOf(applyOverrides(recipe, { xla: false }), isTiny);
  const compiled = await stepOf(applyOverrides(recipe, { xla: true }), isTiny);
  // Before a frozen start, the trainer also tries the program of the later steps.
  expect(compiled.numPrograms).toBe(recipe.freezeBackbone.steps > 0 ? 2 : 1);
  expect(compiled.loss / expected.loss).toBeCloseTo(1, 3);
  console.info(`${recipe.name}: the gradients differ by ${updateError(compiled, expected).toExponential(1)}`);
  expect(updateError(compiled, expected)).toBeLessThan(tolerance);
}

const NARROW = { 'model.width': 0.0625, 'model.initialWeights': null, 'batch.global': 8, precision: 'fp32' };
const PAIRS = { 'data.sampler.P': 4, 'data.sampler.K': 2 };
const REID = { 'model.inputShape': [96, 32, 3], 'model.embeddingDimension': 48, 'freezeBackbone.steps': 0 };

it.each<[string, Readonly<Record<string, OverrideValue>>]>([
  ['paper/table4-market-pcb-softmax', REID],
  ['paper/table4-market-mgn-circle', { ...REID, ...PAIRS }],
  ['paper/table4-market-r50-circle', { ...REID, ...PAIRS, 'freezeBackbone.steps': 1 }],
  ['paper/table5-cub-circle', { ...PAIRS, 'model.inputShape': [64, 64, 3], 'model.embeddingDimension': 48 }],
])('compiles the step of %s as one program, with the same gradients', async (name, overrides) => {
  // A deep network with random weights amplifies the rounding errors.
  await expectSameStep(applyOverrides(parseRecipe(presetText(name)), { ...NARROW, ...overrides }), false, 0.05);
});

it.each(Object.entries(LOSSES))('compiles the loss %s, with the same gradients', async (name, loss) => {
  const needs = { 'data.sampler': { P: 4, K: 2 }, 'batch.global': 8, 'head.sharded': loss.kind === 'proxy-anchor' };
  await expectSameStep(tinyRecipe({ name, losses: [loss], precision: 'fp32', ...needs }), true, 1e-3);
});
