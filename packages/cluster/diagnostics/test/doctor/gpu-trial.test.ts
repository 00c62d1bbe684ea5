import { STEP_PARTS, type TensorSketch } from '@circlet/protocol/internal';
import { expect, it, onTestFinished, vi } from 'vitest';
import { compareTrials, runGpuTrial, type TrainingProbe } from '../../src/doctor/machine/gpu-trial.ts';
import { describeFailedTrial } from '../../src/doctor/gpu-trial-text.ts';
import * as workerProbe from '../../src/doctor/machine/worker-probe.ts';
import { stepOf, tensor } from './sketches.ts';

type Change = Partial<TrainingProbe['trials'][number]> & { readonly update?: TensorSketch['sums'] };

function probe({ update = [3, 4], ...change }: Change = {}): TrainingProbe {
  const trial = { name: 'trial', precision: 'fp32', losses: [4, 2], weightsHash: 'a' } as const;
  const steps = [stepOf([tensor('update', 'fc.weight', update)])];
  return { version: '2.21.0', gpus: 1, trials: [{ ...trial, steps, ...change }] };
}

function failedParts(ranks: readonly TensorSketch[][], expected: readonly TensorSketch[]) {
  const probeOf = (tensors: readonly TensorSketch[]) => probe({ steps: [stepOf(tensors)] });
  return compareTrials(ranks.map(probeOf), probeOf(expected))[0]?.parts?.filter(({ passed }) => !passed);
}

it('measures the loss and the weight update relative to the reference', () => {
  const [comparison] = compareTrials([probe({ update: [3, 4.5] }), probe({ losses: [4, 2.5] })], probe());
  expect(comparison).toMatchObject({ lossError: 0.25, updateError: 0.1, replicasAreEqual: true, passed: false });
});

it.each([
  ['rounding', { losses: [4.00001, 2], update: [3.0001, 4] }, true],
  ['another loss', { losses: [4, 2.1] }, false],
  ['a loss that is not finite', { losses: [4, null] }, false],
  ['weights that did not move', { update: [0, 0] }, false],
  ['weights that are not finite', { update: [3, null] }, false],
  ['missing weights', { update: [] }, false],
])('a rank with %s', (_what, change, passed) => {
  expect(compareTrials([probe(change), probe()], probe())).toMatchObject([{ passed }]);
});

it('fails when replicas differ, although rank 0 agrees with the reference', () => {
  const comparisons = compareTrials([probe(), probe({ weightsHash: 'b' })], probe());
  expect(comparisons).toMatchObject([{ updateError: 0, replicasAreEqual: false, passed: false }]);
});

it.each(STEP_PARTS)('names a small tensor of the %s that is wrong on one rank', (wrong) => {
  const tensors = (value: number) =>
    STEP_PARTS.flatMap((part) => [
      tensor(part, 'large', [3_000, 4_000], { size: 25e6 }),
      tensor(part, 'small', [part === wrong ? value : 1]),
    ]);
  expect(failedParts([tensors(1), tensors(1.2)], tensors(1))).toMatchObject([
    { part: wrong, tensor: 'small', rank: 1 },
  ]);
});

it('passes a gradient that is only noise, and a change that is below the resolution of its weights', () => {
  const tensors = (noise: number) => [
    tensor('gradients', 'fc.weight', [3, 4]),
    tensor('gradients', 'fc.bias', [noise]),
    tensor('update', 'fc.weight', [noise], { resolution: 1e-6 }),
  ];
  expect(failedParts([tensors(1e-7)], tensors(-1e-8))).toEqual([]);
});

it('adds the shards of the class weights, and does not let them hide the backbone', () => {
  const tensors = (head: number, backbone: number) => [
    tensor('gradients', 'head.weight', [head], { isShard: true }),
    tensor('gradients', 'fc.weight', [backbone]),
  ];
  expect(failedParts([tensors(30, 1), tensors(70, 1)], tensors(100, 1))).toEqual([]);
  expect(failedParts([tensors(30, 1), tensors(60, 1)], tensors(100, 1))).toHaveLength(1);
  expect(failedParts([tensors(30, 1.05), tensors(70, 1.05)], tensors(100, 1))).toHaveLength(1);
});

const CRASH = { failed: { code: '', message: 'the probe ended (SIGSEGV)' }, rank: 0 };
const WRONG = { found: [probe({ update: [0, 0] })] };

it.each([
  ['a wrong result', 'with XLA', WRONG, { remedy: ['--set=xla=false'] }],
  ['a crash', 'with XLA', CRASH, { remedy: ['--set=xla=false'] }],
  ['a crash', 'always', CRASH, { remedy: null }],
  ['a wrong result', 'once', WRONG, { remedy: null, isIntermittent: true }],
])('searches a remedy for %s that appears %s', async (_what, when, fault, expected) => {
  let numRuns = 0;
  const spy = vi.spyOn(workerProbe, 'probeInGroup').mockImplementation(([, settings = '']) => {
    const { isReference, overrides } = JSON.parse(settings) as { isReference: boolean; overrides?: { xla?: boolean } };
    const isSpared =
      isReference || (when === 'once' && numRuns++ > 0) || (when === 'with XLA' && overrides?.xla === false);
    return Promise.resolve(isSpared ? { found: [probe()] } : fault);
  });
  onTestFinished(() => spy.mockRestore());
  const trial = await runGpuTrial([null]);
  expect(trial).toMatchObject({ passed: false, ...expected });
  expect(describeFailedTrial(trial, '1 GPU').includes('--set=xla=false')).toBe(when === 'with XLA');
});
