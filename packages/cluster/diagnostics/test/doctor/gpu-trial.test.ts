import { expect, it } from 'vitest';
import { compareTrials, type TrainingProbe } from '../../src/doctor/machine/gpu-trial.ts';

function probe(change: Partial<TrainingProbe['trials'][number]> = {}): TrainingProbe {
  const trial = { name: 'trial', precision: 'fp32', losses: [4, 2], update: [3, 4], weightsHash: 'a' } as const;
  return { version: '2.21.0', gpus: 1, trials: [{ ...trial, ...change }] };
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
