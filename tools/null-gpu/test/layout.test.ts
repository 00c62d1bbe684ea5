import { expect, it } from 'vitest';
import { expectSumsToReturn } from './support/follow-sums.ts';
import { measureStep } from './support/measure-step.ts';
import { smallRecipe } from './support/trainers.ts';

const countTransposes = (kernels: readonly string[]): number =>
  kernels.filter((kernel) => kernel.includes('SwapDimension1And2')).length;

const FACE = { numClasses: 360_232, worldSize: 8 };
const FP32 = { precision: 'fp32', xla: false, 'head.sharded': true };

it('keeps the fp32 activations of face-r100 in NCHW on a T4, also with activation checkpointing', async () => {
  const onT4 = (overrides: object) =>
    measureStep({ ...FACE, overrides: { ...FP32, ...overrides } }, { computeCapability: '7.5' });
  const plain = await onT4({});
  const checkpointed = await onT4({ 'model.recompute': [1, 2, 3, 4] });
  for (const [name, { kernels, peakBytes }] of Object.entries({ plain, checkpointed })) {
    console.log(`${name}: ${kernels.length} launches, ${countTransposes(kernels)} transposes, peak ${peakBytes} bytes`);
    // In NHWC, each of the network's 103 convolutions and 154 batch norms would transpose in both passes.
    expect(countTransposes(kernels)).toBeLessThan(10);
  }
  expect(plain.kernels.length).toBeLessThan(1_750);
  expect(checkpointed.peakBytes).toBeLessThan(plain.peakBytes / 2);
});

const SMALL = { 'model.depth': 10, 'model.width': 0.5, 'batch.global': 16 };

it.each([
  { name: 'compiled fp32 on a V100', computeCapability: '7.0', overrides: { precision: 'fp32' } },
  { name: 'fp32 on an H100', overrides: FP32 },
  { name: 'TF32', overrides: { ...FP32, tf32: true } },
  {
    name: 'deterministic fp32',
    overrides: { precision: 'fp32', deterministic: true, threads: 1, 'batch.shardSize': 16, 'head.sharded': false },
  },
  { name: 'bf16', overrides: { precision: 'bf16', xla: false } },
  { name: 'fp16 on a T4', computeCapability: '7.5', overrides: { precision: 'fp16', xla: false } },
])('does not transpose around each layer in $name', async ({ overrides, computeCapability = '9.0' }) => {
  const { kernels } = await measureStep({ overrides: { ...SMALL, ...overrides } }, { computeCapability });
  expect(kernels).toContain('cudnnBackendExecute');
  expect(countTransposes(kernels)).toBeLessThan(10);
});

it.each([
  { name: 'a sharded head', overrides: { 'head.sharded': true } },
  { name: 'SyncBatchNorm', overrides: { 'model.batchNorm': 'synchronised' } },
  { name: 'activation checkpointing', overrides: { 'model.recompute': [1, 2, 3, 4] } },
])('returns every sum of an fp32 step with $name to the GPU', async ({ overrides }) => {
  expect((await expectSumsToReturn(smallRecipe({ precision: 'fp32', ...overrides }))).finite).toBe(true);
});
