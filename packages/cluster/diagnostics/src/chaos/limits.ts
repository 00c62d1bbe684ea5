/** The maximum size of a fault schedule for `circlet chaos`. Exceeding it raises `CIRCLET_COORDINATOR_USAGE`. */
export const MAX_SCHEDULE_BYTES = 1_048_576;

/**
 * The maximum number of random faults that one line of a fault schedule may request. Exceeding it raises
 * `CIRCLET_COORDINATOR_USAGE`.
 */
export const MAX_RANDOM_FAULTS = 10_000;

/** The maximum duration of one injected fault. Exceeding it raises `CIRCLET_COORDINATOR_USAGE`. */
export const MAX_FAULT_SECONDS = 3_600;
