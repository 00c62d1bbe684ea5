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

it('the clock of leases gains no time however often it is read', () => {
  const startMs = performance.now();
  const beforeMs = leaseClockMs();
  // The two clocks pass their whole milliseconds in turns.
  let readings = 0;
  const wallMs = Date.now();
  const wall = vi.spyOn(Date, 'now').mockImplementation(() => wallMs + Math.floor((readings + 1) / 2));
  const steady = vi.spyOn(performance, 'now').mockImplementation(() => startMs + readings / 2 - (readings % 2) / 2);
  while (readings++ < 2_000) leaseClockMs();
  const elapsedMs = leaseClockMs() - beforeMs;
  [wall, steady].forEach((clock) => clock.mockRestore());
  expect(elapsedMs).toBeLessThan(1_500);
});
