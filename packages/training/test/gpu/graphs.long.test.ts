// Only a GPU gets control edges that order its buckets, `Pad` in place of `PadV2`, and none of the CPU's fused layers. The null
// GPU runs those graphs without numbers, so these tests run them on the CPU, which they list as a GPU.
import { applyOverrides, type OverrideValue } from '@circlet/recipe';
import type { Device } from '@circlet/tensorflow';
import { batchOf } from '@circlet/testing/images';
import { expect, it, onTestFinished, vi } from 'vitest';
import type { TrainerState } from '../../src/index.ts';
import { cluster, testRuntime } from '../support/cluster.ts';
import { updateError } from '../support/gpu-step.ts';
import { LOSSES, tinyRecipe } from '../support/tiny-recipe.ts';

type Overrides = Readonly<Record<string, OverrideValue>>;

const NUM_WORKERS = 3;
const runtime = testRuntime();

/** Lists the CPU as a GPU, whose tensors the host sees as copies, until the result is disposed. */
function asGpu(): Disposable {
  const devices = runtime.devices as Device[];
  devices.push({ name: devices[0]!.name, type: 'GPU' });
  vi.stubEnv('CIRCLET_COPY_HOST_VIEWS', '1');
  return {
    [Symbol.dispose]() {
      devices.pop();
      vi.unstubAllEnvs();
    },
  };
}

/** Trains one step, after a discarded one. Over more steps, a PReLU can amplify rounding (docs/contribute/design-notes.md). */
async function train(overrides: Overrides) {
  const recipe = applyOverrides(tinyRecipe({ 'model.width': 0.0625, 'batch.global': 12, xla: false }), overrides);
  await using job = cluster({
    recipe,
    network: null,
    numWorkers: NUM_WORKERS,
    numMicroBatches: NUM_WORKERS,
    numClasses: 7,
  });
  const values = async (): Promise<number[]> => {
    const [{ tensors }] = (await job.snapshots()) as [TrainerState];
    return [...tensors.keys()].sort().flatMap((name) => [...tensors.get(name)!.values]);
  };
  const batch = (seed: number) => batchOf({ size: 12, numClasses: 3, pixels: 16 * 16, seed });
  const before = await values();
  for (const [rank, pending] of (await job.gradients(batch(1))).entries()) job.trainers[rank]!.discard(pending);
  const [pending] = await job.step(batch(2));
  const hashes = await Promise.all(job.trainers.map((trainer) => trainer.weightsHash()));
  expect(new Set(hashes).size, 'different replicas').toBe(1);
  return { loss: pending!.loss, update: (await values()).map((value, index) => value - before[index]!) };
}

it.each<[string, Overrides, Overrides]>([
  ['a sharded head, without XLA', { 'head.sharded': true }, {}],
  ['a pair-level loss and SyncBatchNorm', { losses: [LOSSES['pair-circle']], 'model.batchNorm': 'synchronised' }, {}],
  ['activation checkpointing', {}, { 'model.recompute': [1, 2, 3, 4] }],
  [
    'a sharded head and a pair-level loss, with XLA',
    { 'head.sharded': true, losses: [LOSSES['class-circle'], LOSSES['pair-circle']] },
    { xla: true },
  ],
])("a GPU's graphs compute the CPU's update with %s", async (_name, shared, onGpu) => {
  const expected = await train(shared);
  const newOps = vi.spyOn(runtime.api, 'TF_NewOperation');
  const controlEdges = vi.spyOn(runtime.api, 'TF_AddOperationControlInput');
  onTestFinished(() => void vi.restoreAllMocks());
  using _gpu = asGpu();
  const got = await train({ ...shared, ...onGpu });

  // With XLA, the segments order the buckets.
  expect(controlEdges.mock.calls.length > 0).toBe(onGpu['xla'] !== true);
  expect(newOps.mock.calls.map(([, type]) => type)).toContain(onGpu['xla'] === true ? 'PartitionedCall' : 'Pad');
  expect(got.loss / expected.loss).toBeCloseTo(1, 5);
  expect(updateError(got, expected)).toBeLessThan(1e-4);
});
