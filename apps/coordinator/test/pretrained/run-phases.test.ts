import { expect, it } from 'vitest';
import { phaseSeconds, type RunShape } from '../../src/operations/auto-recipe/run-phases.ts';
import { withoutTrial } from '../../src/operations/auto-recipe/trial.ts';

// Each use of an image costs one second, so a phase's seconds count its images.
const COSTS = { once: 1, pass: 1, training: 1, heldOut: 1, ownInput: 1, teacher: 1 };
const SPEED = { ...withoutTrial(1).speed, decodeSeconds: 1, applySeconds: 0 };
const RUN: RunShape = {
  isProbe: false,
  lower: 'cached',
  numWorkers: 1,
  batchSize: 30,
  steps: 10,
  numValidations: 4,
  numImages: 1000,
  embedded: { train: 200, validation: 50, test: 70 },
};

it.each<[string, Partial<RunShape>, object]>([
  [
    'a cached run',
    {},
    {
      caching: 300 + 50,
      whitening: 2 * 200,
      teacher: 300,
      training: 300,
      validation: 7 * 50,
      evaluation: 70,
      decoding: 800 + 50 + 3 * 70,
    },
  ],
  ['a linear probe', { isProbe: true }, { caching: 200 + 300 + 50, whitening: 200 }],
  ['a short run without a cache', { lower: 'frozen' }, { whitening: 200 }],
  [
    'many epochs on two workers',
    { steps: 500, numWorkers: 2 },
    { caching: 2000 + 50, teacher: 2000, training: 15_000 },
  ],
  ['a run without a validation split', { embedded: { ...RUN.embedded, validation: 0 } }, { validation: 0 }],
])('counts the images of each phase for %s', (_, changes, counts) => {
  expect(phaseSeconds({ ...RUN, ...changes }, COSTS, SPEED)).toMatchObject(counts);
});
