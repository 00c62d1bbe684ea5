/** The coordinator receives at most this many reports of one kind in a second. */
const REPORTS_PER_SECOND = 128;

/**
 * Returns the time between a worker's reports of its metrics or its step timings. It is a second in a small run and
 * grows with a large one. Heartbeats and the status by which hangs are found come every second at any size.
 */
export function reportIntervalMs(worldSize: number): number {
  return 1_000 * Math.max(1, Math.ceil(worldSize / REPORTS_PER_SECOND));
}
