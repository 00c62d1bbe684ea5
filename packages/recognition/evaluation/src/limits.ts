/**
 * The maximum size of a pair list. LFW's takes 160 kB. Exceeding it raises `CIRCLET_EVALUATION_PAIR_LIST`, or
 * `CIRCLET_WORKER_USAGE` for a file.
 */
export const MAX_PAIR_LIST_BYTES: number = 64 * 2 ** 20;
