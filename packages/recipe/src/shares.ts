// The global batch belongs to the recipe, and the number of workers only divides it. A worker's part is its share.
import type { Recipe } from './recipe.ts';

/** What a run divides its batch by when workers join or leave. A run with `batch.microBatchSize` has none. */
export interface Shares {
  readonly globalBatch: number;
  /** The number of workers that the run's memory plan was made for. */
  readonly plannedWorkers: number;
  /** The smallest micro-batch that has not fitted into a worker's memory, or 0 if all have. */
  readonly tooLarge: number;
  /** Whether all numbers of workers deal out the planned micro-batches, because the model has failed on another size. */
  readonly keepsPlannedSize?: boolean;
}

export interface BatchDivision {
  /** The number of micro-batches in the memory plan. Without `shares`, it holds for any number of workers. */
  readonly numMicroBatches: number;
  readonly shares?: Shares | undefined;
}

/** Tells whether this many workers divide the batch anew, and so can fall back to the planned micro-batches. */
export function dividesAnew(shares: Shares | undefined, numWorkers: number): boolean {
  return shares !== undefined && shares.keepsPlannedSize !== true && numWorkers !== shares.plannedWorkers;
}

/**
 * Returns the number of micro-batches in a step of this many workers. Each computes its share in one forward pass,
 * unless that is known not to fit. It then accumulates micro-batches of at most the planned size, or of half the size
 * that has failed if even those are too large.
 */
export function microBatchesAt({ numMicroBatches, shares }: BatchDivision, numWorkers: number): number {
  if (shares === undefined || !dividesAnew(shares, numWorkers)) return numMicroBatches;
  const { globalBatch, tooLarge } = shares;
  const share = Math.ceil(globalBatch / numWorkers);
  if (tooLarge === 0 || share < tooLarge) return numWorkers;
  const planned = Math.ceil(globalBatch / numMicroBatches);
  return numWorkers * Math.ceil(share / (planned < tooLarge ? planned : Math.ceil(tooLarge / 2)));
}

/** Returns the number of images in the largest micro-batch of this many workers. */
export function largestMicroBatch(globalBatch: number, division: BatchDivision, numWorkers: number): number {
  return Math.ceil(globalBatch / microBatchesAt(division, numWorkers));
}

/** Batch norm's statistics are too noisy below this many images, so no smaller micro-batch is chosen for the user. */
const MIN_BATCH_NORM_IMAGES = 8;

export function minMicroBatch({ model }: Recipe): number {
  return model.batchNorm === 'frozen' || model.backbone === 'vit' ? 1 : MIN_BATCH_NORM_IMAGES;
}

/** Tells whether this many workers get smaller micro-batches if theirs do not fit. */
export function canShrink(recipe: Recipe, division: BatchDivision, numWorkers: number): boolean {
  const { numMicroBatches, shares } = division;
  if (shares === undefined || !dividesAnew(shares, numWorkers)) return false;
  const { globalBatch, plannedWorkers } = shares;
  const tooLarge = largestMicroBatch(globalBatch, division, numWorkers);
  const next = Math.floor(
    globalBatch / microBatchesAt({ numMicroBatches, shares: { ...shares, tooLarge } }, numWorkers),
  );
  const minSize = minMicroBatch(recipe);
  if (tooLarge > Math.ceil(globalBatch / numMicroBatches)) return next >= Math.min(2, minSize);
  // Fewer workers hold more of a sharded head. In a run that has grown, the fault is a newcomer's, which must not slow all.
  return numWorkers < plannedWorkers && next < tooLarge && next >= minSize;
}

/** Says what it costs if some workers get fewer micro-batches than others. It returns null if all get equally many. */
export function unevenDealCost(globalBatch: number, numMicroBatches: number, numWorkers: number): string | null {
  if (numMicroBatches % numWorkers === 0) return null;
  const most = Math.ceil(numMicroBatches / numWorkers);
  const lostPercent = Math.max(1, Math.round(100 * (1 - numMicroBatches / (most * numWorkers))));
  return (
    `The batch of ${globalBatch} images has ${numMicroBatches} micro-batches of ${Math.round(globalBatch / numMicroBatches)}, which do not divide among ${numWorkers} workers. ` +
    `The others wait for the workers that compute ${most}, which costs about ${lostPercent}% of the speed.`
  );
}
