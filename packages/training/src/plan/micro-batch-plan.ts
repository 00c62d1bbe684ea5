/** One rank's micro-batches. They are consecutive, so the ranks together have the global batch in order. */
export interface MicroBatchRange {
  readonly first: number;
  readonly count: number;
}

/** Consecutive images of the global batch. */
export type Rows = MicroBatchRange;

/**
 * Returns the rows of every micro-batch of a global batch, whose sizes differ by at most one image. So do the ranks'
 * shares, if all ranks have equally many micro-batches.
 */
export function microBatchRows(globalBatch: number, numMicroBatches: number, numRanks: number): Rows[] {
  if (numMicroBatches % numRanks !== 0) return splitEvenly(globalBatch, numMicroBatches);
  return splitEvenly(globalBatch, numRanks).flatMap(({ first, count }) =>
    splitEvenly(count, numMicroBatches / numRanks, first),
  );
}

export function countRows(microBatches: readonly Rows[]): number {
  return microBatches.reduce((sum, { count }) => sum + count, 0);
}

/**
 * Assigns V micro-batches to N ranks: ⌈V/N⌉ to each of the first V mod N ranks, and ⌊V/N⌋ to the others. If there are
 * more ranks than micro-batches, the last ranks get none.
 */
export function assignMicroBatches(numMicroBatches: number, numRanks: number): MicroBatchRange[] {
  return splitEvenly(numMicroBatches, numRanks);
}

function splitEvenly(total: number, numParts: number, offset = 0): MicroBatchRange[] {
  const baseCount = Math.floor(total / numParts);
  const remainder = total % numParts;
  return Array.from({ length: numParts }, (_, part) => ({
    first: offset + part * baseCount + Math.min(part, remainder),
    count: baseCount + (part < remainder ? 1 : 0),
  }));
}
