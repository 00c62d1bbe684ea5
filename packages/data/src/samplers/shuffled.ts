import type { Dataset } from '../contract.ts';
import { TooFewImagesError } from '../errors.ts';
import { warnOfUnknown } from '../known-options.ts';
import { keyedRandom, randomUse, shuffle } from '../random.ts';
import {
  checkBatch,
  countWeightedItems,
  memoizeEpochs,
  type PlannedSampler,
  plannedSampler,
  SHUFFLED_PLAN,
  type ShuffledPlan,
  weightedItems,
} from './plan.ts';

/**
 * Creates a sampler that shuffles all images in each epoch, with a permutation that depends on the seed and the epoch.
 * Each step takes its next `globalBatch` entries. The last incomplete batch is dropped, as with PyTorch's `drop_last`.
 *
 * An epoch's order takes 40 MB and about a second for 10 million images. `shardSize` is the micro-batch size.
 *
 * @throws DataOptionsError, BatchNotDivisibleError, TooFewImagesError
 */
export function shuffledSampler(dataset: Pick<Dataset, 'name' | 'items'>, plan: ShuffledPlan): PlannedSampler {
  warnOfUnknown('shuffledSampler', plan, SHUFFLED_PLAN);
  const { seed, globalBatch, shardSize } = plan;
  checkBatch({ globalBatch, shardSize }, seed, globalBatch, shardSize);
  const numItems = countWeightedItems(dataset, plan);
  const stepsPerEpoch = Math.floor(numItems / globalBatch);
  if (stepsPerEpoch === 0) throw new TooFewImagesError(dataset.name, globalBatch, numItems);
  const orderOf = memoizeEpochs((epoch) =>
    shuffle(weightedItems(dataset, plan), keyedRandom(seed, randomUse.epochOrder, epoch)),
  );
  const numDropped = numItems - stepsPerEpoch * globalBatch;
  const notes = [
    `shuffled: an epoch has ${stepsPerEpoch} steps of ${globalBatch} images; each epoch drops a different ${numDropped} of the ${numItems} images`,
  ];
  return plannedSampler({ kind: 'shuffled', ...plan }, globalBatch, stepsPerEpoch, notes, (epoch, step) =>
    orderOf(epoch).subarray(step * globalBatch, (step + 1) * globalBatch),
  );
}
