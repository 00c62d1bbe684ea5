/** Of a schedule of faults. */
export const MAX_SCHEDULE_BYTES = 1_048_576;

/** Random ones that a line of it asks for: more than anybody has patience for. */
export const MAX_RANDOM_FAULTS = 10_000;

/** That one of them lasts. */
export const MAX_FAULT_SECONDS = 3_600;
