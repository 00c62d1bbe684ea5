/**
 * A silent worker that holds a shard of the head has this long to answer again. Dropping it sends all workers back to
 * the last checkpoint, which costs minutes too.
 */
export const SHARD_PATIENCE_MS = 120_000;
