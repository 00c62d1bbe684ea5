/** The clock is read at least twice a second, so a longer gap means that this process was suspended. */
const MAX_GAP_MS = 2_000;

/**
 * Returns the clock that decides when workers time out, in ms. It ignores changes of the wall clock, and pauses while
 * this process is stopped, suspended or blocked on a disk, so that no worker is blamed for that.
 *
 * @param startMs - The first reading. A process that replaces a crashed one must continue that one's times.
 * @param nowMs - A monotonic clock.
 */
export function membershipClock(startMs: number, nowMs: () => number): () => number {
  let timeMs = startMs;
  let lastMs = nowMs();
  return () => {
    const now = nowMs();
    timeMs += Math.min(now - lastMs, MAX_GAP_MS);
    lastMs = now;
    return timeMs;
  };
}
