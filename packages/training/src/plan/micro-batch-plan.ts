/** One rank's micro-batches. They are consecutive, so the ranks together have the global batch in order. */
export interface MicroBatchRange {
  readonly first: number;
  readonly count: number;
}

/**
 * Assigns V micro-batches to N ranks: ⌈V/N⌉ to each of the first V mod N ranks, and ⌊V/N⌋ to the others. If there are
 * more ranks than micro-batches, the last ranks get none.
 */
export function assignMicroBatches(numMicroBatches: number, numRanks: number): MicroBatchRange[] {
  const baseCount = Math.floor(numMicroBatches / numRanks);
  const remainder = numMicroBatches % numRanks;
  return Array.from({ length: numRanks }, (_, rank) => ({
    first: rank * baseCount + Math.min(rank, remainder),
    count: baseCount + (rank < remainder ? 1 : 0),
  }));
}
