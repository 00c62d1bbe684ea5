import { COMPARED_STEPS, microBatchesOf, ownProblem } from './compare-variants.ts';
import type { VariantRun } from './run-variant.ts';

/** Batch norm over fewer images amplifies rounding errors too much for a comparison. */
const MIN_MICRO_BATCH = 4;

/**
 * A variant that needs more memory may take smaller micro-batches, which change batch norm's statistics and dropout's masks.
 * This then repeats the first steps of the variants with one size, which fits all of them. If the most cautious variant has run out of
 * memory, it gets one more try at half of that size, because only it can confirm the others.
 */
export async function withEqualMicroBatches(
  runs: readonly VariantRun[],
  train: (flags: readonly string[], maxSteps: number) => Promise<VariantRun>,
): Promise<readonly VariantRun[]> {
  const trained = runs.filter((run) => ownProblem(run) === null);
  const last = runs.at(-1);
  if (last === undefined || trained.length === 0) return runs;
  const half = equalMicroBatches(trained, 2);
  const isRetried = half.size >= MIN_MICRO_BATCH && /memory/i.test(last.failure ?? '');
  const retried = isRetried ? await train([...last.flags, ...half.flags], COMPARED_STEPS) : undefined;
  const fitsAtHalf = retried !== undefined && ownProblem(retried) === null;
  if (!fitsAtHalf && new Set(trained.map((run) => microBatchesOf(run).join())).size <= 1) return runs;
  const { size, flags } = fitsAtHalf ? half : equalMicroBatches(trained, 1);
  const results: VariantRun[] = [];
  for (const run of runs) {
    const isRepeated = trained.includes(run) && microBatchesOf(run).some((own) => own !== size);
    if (run === last && fitsAtHalf) results.push({ ...run, repeated: retried });
    else results.push(isRepeated ? { ...run, repeated: await train([...run.flags, ...flags], COMPARED_STEPS) } : run);
  }
  return results;
}

/** Returns a size that divides the batch, and is at most the runs' smallest micro-batch over `divisor`. */
function equalMicroBatches(runs: readonly VariantRun[], divisor: number): { size: number; flags: string[] } {
  const globalBatch = microBatchesOf(runs[0] as VariantRun).reduce((sum, size) => sum + size, 0);
  const smallest = Math.ceil(Math.min(...runs.flatMap(microBatchesOf)) / divisor);
  let size = smallest;
  while (globalBatch % size !== 0) size--;
  // A batch without a useful divisor loses a few images instead.
  if (size < MIN_MICRO_BATCH) size = smallest;
  const smallerBatch = globalBatch % size === 0 ? [] : [`--set=batch.global=${globalBatch - (globalBatch % size)}`];
  return { size, flags: [...smallerBatch, `--set=batch.microBatchSize=${size}`] };
}
