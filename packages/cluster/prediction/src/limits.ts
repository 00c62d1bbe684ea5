/**
 * The maximum size of a step profile. One with 200 collective ops takes 30 kB. Exceeding it raises
 * `CIRCLET_PREDICTION_PROFILE`, or `CIRCLET_COORDINATOR_USAGE` for a file.
 */
export const MAX_PROFILE_BYTES = 1_048_576;

/**
 * The maximum number of collective ops in a profiled step. A network of 1,000 gradients with SyncBatchNorm has about
 * 500. Exceeding it raises `CIRCLET_PREDICTION_PROFILE`.
 */
export const MAX_EXCHANGES = 2_000;

/**
 * The maximum total size of a profiled step's collective ops, which a prediction simulates chunk by chunk. Exceeding it
 * raises `CIRCLET_PREDICTION_PROFILE`.
 */
export const MAX_EXCHANGED_BYTES: number = 16 * 2 ** 30;
