/**
 * The maximum size of a `report.json` or `run.json` that is read for a report. Each corrupt image adds a line.
 * Exceeding it raises `CIRCLET_COORDINATOR_USAGE`.
 */
export const MAX_REPORT_BYTES: number = 64 * 2 ** 20;

/**
 * The maximum size of an `events.jsonl` that is read for a report: about a million events. Exceeding it raises
 * `CIRCLET_COORDINATOR_USAGE`.
 */
export const MAX_EVENTS_BYTES: number = 256 * 2 ** 20;

/**
 * The maximum size of a model's `summary.json`, which holds about 450 thumbnails. Exceeding it raises
 * `CIRCLET_COORDINATOR_USAGE`.
 */
export const MAX_SUMMARY_BYTES: number = 64 * 2 ** 20;
