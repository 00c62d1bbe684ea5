import { countMissing, type MembershipState, nextNumWanted } from '@circlet/coordinator/simulation';
import type { Clock } from './clock.ts';

/** `CircletWorkersMissing` fires when its metric has been positive for this long. */
const PENDING_MS = 120_000;
/** The bound allows for the two minutes that a silent shard is awaited, and then for the alert. */
const BOUND_MS = 300_000;

/** Returns the check, for each decision of one run, that the run trains, ends or raises an alert, whatever its faults. */
export function watchAlerts(
  clock: Clock,
  healthyPauseMs: number,
  fail: (invariant: string, text: string) => void,
): (before: MembershipState, after: MembershipState, isTick: boolean) => void {
  let numWanted = 0;
  let [completeMs, accountedMs] = [clock.nowMs, clock.nowMs];
  return (before, after, isTick) => {
    const { nowMs } = clock;
    numWanted = nextNumWanted(numWanted, before, after);
    if (after.step > before.step) accountedMs = nowMs;
    if (!isTick || after.phase === 'ended') return;
    // The rule leaves out a run that is stopping.
    if (countMissing(after, numWanted).missing === 0 || after.stopping) completeMs = nowMs;
    if (nowMs - completeMs >= PENDING_MS) accountedMs = nowMs;
    if (nowMs - accountedMs > BOUND_MS + healthyPauseMs) {
      fail('trains, ends or alerts', `no step and no alert for ${BOUND_MS / 1000} s (phase ${after.phase})`);
    }
  };
}
