// These figures describe a step of `face-r100` with a sharded head and bf16 buckets, on nodes of eight GPUs.
export const PER_NODE = 8;
export const DIMENSION = 512;
export const GRADIENT_BYTES: number = 2 * 65_156_160;

/** The megabytes of each bucket, and the share of the passes' memory traffic after which it leaves the null GPU. */
export const BUCKETS: readonly { readonly megabytes: number; readonly share: number }[] = [
  { megabytes: 25.7, share: 0.38 },
  { megabytes: 26.2, share: 0.4 },
  { megabytes: 27.1, share: 0.49 },
  { megabytes: 27.1, share: 0.56 },
  { megabytes: 16.0, share: 0.63 },
  { megabytes: 7.1, share: 0.8 },
  { megabytes: 0.9, share: 1 },
  { megabytes: 0.6, share: 1 },
];

/** A worker has this many buckets in flight. */
export const NUM_IN_FLIGHT = 6;

/** The share of the passes after which the head runs. */
export const HEAD_SHARE: number = 1 / 3;
