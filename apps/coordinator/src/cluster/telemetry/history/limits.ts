/**
 * The maximum size of a run's `history.json`, whose rows take at most about 500 kB. Exceeding it raises
 * `CIRCLET_COORDINATOR_USAGE`.
 */
export const MAX_HISTORY_BYTES: number = 4 * 2 ** 20;

/**
 * The maximum number of points in a run's training curves. A run that reaches it merges neighboring points. Reading a
 * longer history fails with `CIRCLET_COORDINATOR_USAGE`.
 */
export const MAX_HISTORY_ROWS = 2_048;
