/** The maximum number of series that a worker may report for one metric. Further series are ignored. */
export const MAX_SERIES = 4_096;

/** The maximum length of a label value that a worker reports. A series with a longer one is ignored. */
export const MAX_LABEL_CHARACTERS = 60;
