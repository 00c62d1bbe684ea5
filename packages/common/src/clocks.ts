// A time service may step the wall clock by hours in either direction, so it only dates things. ESLint allows
// `Date.now` in this file alone.

/** Returns the wall clock's time in ms since 1970, to show or to store for other processes. Never subtract two of them. */
export function timestampMs(): number {
  return Date.now();
}

/** Returns the age of another process's timestamp, such as a file's, for which there is no other clock. */
export function ageOfMs(timestamp: number): number {
  return Date.now() - timestamp;
}

/** Returns the time of a monotonic clock that was set to the wall clock when this process started. */
export function monotonicMs(): number {
  return Math.round(performance.timeOrigin + performance.now());
}

/** A smaller difference between the two clocks comes from reading one after the other. */
const MIN_SLEEP_MS = 100;
let wallOffsetMs = Date.now() - performance.now();
let sleptMs = 0;

/**
 * Returns the time of a monotonic clock for leases, which also run out while the machine is suspended. Only the wall
 * clock shows that, so its jumps forward count too. A false one makes the holder check its lease early.
 */
export function leaseClockMs(): number {
  const nowMs = performance.now();
  const offsetMs = Date.now() - nowMs;
  if (offsetMs - wallOffsetMs > MIN_SLEEP_MS) sleptMs += offsetMs - wallOffsetMs;
  wallOffsetMs = offsetMs;
  return nowMs + sleptMs;
}
