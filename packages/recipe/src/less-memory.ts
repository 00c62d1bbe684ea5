/** The remedy that errors give when a worker runs out of host or GPU memory. */
export const LESS_MEMORY =
  'reduce the micro-batch size (batch.shardSize), turn on activation checkpointing (model.recompute), or run fewer workers on its host';
