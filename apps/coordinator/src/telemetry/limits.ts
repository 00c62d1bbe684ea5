/** Of one metric that a worker reports: pairs of neighbours among 256 ranks are fewer. */
export const MAX_SERIES = 4_096;

/** Of the value of a label there: longer ones are nobody's. */
export const MAX_LABEL_CHARACTERS = 60;
