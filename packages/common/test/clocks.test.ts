import { afterEach, expect, it, vi } from 'vitest';
import { leaseClockMs, monotonicMs } from '../src/clocks.ts';

const HOUR_MS = 3_600_000;

afterEach(() => void vi.useRealTimers());

it.each([
  ['the monotonic clock', monotonicMs, -1, 0],
  ['the monotonic clock', monotonicMs, 1, 0],
  ['the clock of leases', leaseClockMs, -1, 0],
  ['the clock of leases', leaseClockMs, 1, 1],
])('%s (%#) follows the wall clock only where it shows a suspension', (_name, nowMs, steppedHours, expectedHours) => {
  const beforeMs = nowMs();
  vi.useFakeTimers({ toFake: ['Date'], now: Date.now() + steppedHours * HOUR_MS });
  expect((nowMs() - beforeMs) / HOUR_MS).toBeCloseTo(expectedHours, 1);
});
