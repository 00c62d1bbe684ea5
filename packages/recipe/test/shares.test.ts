import { expect, it } from 'vitest';
import { memoryPlans, parseRecipe, presetText } from '../src/index.ts';
import { canShrink, largestMicroBatch, microBatchesAt } from '../src/shares.ts';

const faces = parseRecipe(presetText('face-r100'));
const ofEight = (tooLarge: number, numMicroBatches = 8) => ({
  numMicroBatches,
  shares: { globalBatch: 512, plannedWorkers: 8, tooLarge },
});

it.each([
  ['gives each worker one pass', ofEight(0), 7, 7],
  ['keeps the plan for its own workers', ofEight(32, 16), 8, 16],
  ['keeps fixed micro-batches', { numMicroBatches: 8 }, 7, 8],
  ['returns to at most the planned size', ofEight(74), 7, 14],
  ['does not try a still larger share', ofEight(74), 2, 8],
  ['tries a share below the one that has failed', ofEight(128), 7, 7],
])('%s', (_what, division, workers, expected) => {
  expect(microBatchesAt(division, workers)).toBe(expected);
});

it.each([
  [1, [512, 64, 32, 16, 8]],
  [7, [74, 37, 19, 10]],
  [8, [64]],
  [9, [57]],
])('tries only a few sizes on %i of 8 workers if none fits', (workers, expected) => {
  const tried: number[] = [];
  for (let division = ofEight(0); tried.length < 20; division = ofEight(tried.at(-1) as number)) {
    tried.push(largestMicroBatch(512, division, workers));
    if (!canShrink(faces, division, workers)) break;
  }
  expect(tried).toEqual(expected);
});

it('gives all workers equally many micro-batches in every memory plan', () => {
  expect(memoryPlans(faces, 6, true, 6).map(({ numMicroBatches }) => numMicroBatches)).toEqual([6, 12, 24, 48]);
});
