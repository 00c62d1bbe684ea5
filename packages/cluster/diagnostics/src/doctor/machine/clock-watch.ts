import { execFileSync } from 'node:child_process';

/** The drift of the wall clock against the monotonic clock, which cannot be set. */
export interface ClockDrift {
  readonly seconds: number;
  /** How far the wall clock gained during those seconds. */
  readonly aheadMs: number;
  /** Whether the clock is synchronized by NTP, or null if the system does not report it. */
  readonly isSynchronised: boolean | null;
}

/** Starts to measure the drift. The returned function reads the result. */
export function watchClock(): () => ClockDrift {
  const begin = { wallMs: Date.now(), monotonicMs: performance.now() };
  return () => {
    const elapsedMs = performance.now() - begin.monotonicMs;
    const aheadMs = Date.now() - begin.wallMs - elapsedMs;
    return { seconds: elapsedMs / 1000, aheadMs, isSynchronised: isSynchronised() };
  };
}

function isSynchronised(): boolean | null {
  try {
    const answer = execFileSync('timedatectl', ['show', '--property=NTPSynchronized', '--value'], {
      encoding: 'utf8',
      stdio: ['ignore', 'pipe', 'ignore'],
      timeout: 2_000,
    }).trim();
    if (answer !== 'yes' && answer !== 'no') return null;
    return answer === 'yes';
  } catch {
    return null;
  }
}
