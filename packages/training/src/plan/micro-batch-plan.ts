/** One rank's micro-batches (shards). They are consecutive, so the ranks together have the global batch in order. */
export interface RankShards {
  readonly first: number;
  readonly count: number;
}

/**
 * Assigns V micro-batches to N ranks: ⌈V/N⌉ to each of the first V mod N ranks, and ⌊V/N⌋ to the others. If there are
 * more ranks than micro-batches, the last ranks get none.
 */
export function planShards(numShards: number, numRanks: number): RankShards[] {
  const baseCount = Math.floor(numShards / numRanks);
  const remainder = numShards % numRanks;
  return Array.from({ length: numRanks }, (_, rank) => ({
    first: rank * baseCount + Math.min(rank, remainder),
    count: baseCount + (rank < remainder ? 1 : 0),
  }));
}
