import { UsageError } from '@circlet/common';
import { microBatchCount, type Recipe } from '@circlet/recipe';

/** Batch norm costs accuracy over fewer classes than this (docs/scale/scaling.md#more-workers-and-accuracy). */
export const ENOUGH_CLASSES = 16;

/**
 * Returns the number of micro-batches of a global batch for the workers that a job begins with. By default each has one.
 * @param keptSize - The mean size of a resumed run's micro-batches. Batch norm's statistics depend on it, so it is kept
 * as nearly as the batch allows.
 * @throws UsageError if a worker would have nothing to do; RecipeBatchError
 */
export function microBatchesFor(recipe: Recipe, numWorkers: number, keptSize: number | null = null): number {
  const { global, shardSize } = recipe.batch;
  const numEqual = microBatchCount(recipe, numWorkers);
  if (numEqual < numWorkers) {
    throw new UsageError(
      `--workers: expected at most ${numEqual}, got ${numWorkers}. ` +
        `Each worker needs a micro-batch of ${shardSize} images; ` +
        'a smaller batch.microBatchSize makes more micro-batches.' +
        (recipe.deterministic ? '' : ' --set=batch.microBatchSize=null gives the workers equal shares.'),
    );
  }
  if (shardSize !== null) return numEqual;
  if (keptSize === null) return numWorkers;
  const distance = (count: number): number => Math.abs(Math.log(global / count / keptSize));
  // Only equal micro-batches can be computed at once.
  const runsAllAtOnce = recipe.batch.keepActivations || recipe.model.batchNorm === 'synchronised';
  let nearest = numWorkers;
  for (let count = numWorkers + 1; count <= global; count++) {
    const isDealtEvenly = count % numWorkers === 0;
    const isUsable = global % count === 0 ? isDealtEvenly || distance(count) === 0 : isDealtEvenly && !runsAllAtOnce;
    if (isUsable && distance(count) < distance(nearest)) nearest = count;
  }
  return nearest;
}

/** Returns how many workers a run can take in. By default, it grows only while each share stays large enough for batch norm. */
export function workerLimits(
  recipe: Recipe,
  numWorkers: number,
  numMicroBatches: number,
): { byDefault: number; atMost: number } {
  const { global, shardSize } = recipe.batch;
  if (shardSize !== null) return { byDefault: numMicroBatches, atMost: numMicroBatches };
  const withSharesOf = (numImages: number): number => Math.max(numMicroBatches, Math.floor(global / numImages));
  return {
    byDefault: withSharesOf(ENOUGH_CLASSES),
    atMost: Math.max(withSharesOf(2), microBatchCount(recipe, numWorkers)),
  };
}
