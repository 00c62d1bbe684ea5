// These functions decide when a run admits the workers that wait. With a sharded head, a host that comes and goes costs
// the steps since the last checkpoint each time. So each such setback doubles the time until the run tries again.
import { backOffMs } from '@circlet/common/internal/waiting';
import { workerRange } from './sharded-head.ts';
import { type Decision, hasLeaver, isInGeneration, log, type MembershipState, type MemberState } from './state.ts';

/** A loss within this time of a growth is a setback. */
const TRIAL_MS = 600_000;
const MIN_PAUSE_MS = 1_000;
const MAX_PAUSE_MS = 1_800_000;
/** The workers of a host should enter together, so those that are ready wait for the others until this long after joining. */
const GATHER_MS = 300_000;

/** A growth that has lasted clears the setbacks. */
export function countSetbacks({ growth }: MembershipState, nowMs: number): number {
  return nowMs < (growth?.trial?.untilMs ?? Infinity) ? (growth?.setbacks ?? 0) : 0;
}

/** Returns how long a generation trains before the run tries to grow. */
function pauseMs({ settings: { dwellMs, waitMs } }: MembershipState, setbacks: number): number {
  if (setbacks === 0) return dwellMs;
  return Math.max(dwellMs, backOffMs(setbacks - 1, Math.max(MIN_PAUSE_MS, dwellMs, waitMs), MAX_PAUSE_MS));
}

/** Counts the `waiting` workers that a running generation should now be drained for. */
export function numToGrowBy(state: MembershipState, waiting: readonly MemberState[], nowMs: number): number {
  const { members, sinceMs } = state;
  if (nowMs - sinceMs < pauseMs(state, countSetbacks(state, nowMs))) return 0;
  const numFreeRanks = workerRange(state).max - members.filter(isInGeneration).length;
  if (waiting.length >= numFreeRanks) return numFreeRanks;
  const hosts = new Set(members.filter(isStarting).map(({ join }) => join.host));
  const mayWait = waiting.every(({ connectionMs }) => nowMs - connectionMs < GATHER_MS);
  return mayWait && waiting.some(({ join }) => hosts.has(join.host)) ? 0 : waiting.length;
}

/** Tells whether all ranks were lost, and more of their replacements are on the way. */
export function awaitsReplacements(state: MembershipState, numReady: number, nowMs: number): boolean {
  const { members, prepared, restarts, settings, sinceMs } = state;
  if (numReady >= (prepared?.members.length ?? 0) || members.some(({ rank }) => rank >= 0)) return false;
  if (members.some(isStarting)) return nowMs - sinceMs < GATHER_MS;
  return restarts.length > 0 && nowMs - sinceMs < settings.waitMs;
}

function isStarting({ rank, waitingReport }: MemberState): boolean {
  return rank < 0 && waitingReport === null;
}

/** Starts a trial or counts a setback, when the `next` workers are about to form a generation with a sharded head. */
export function trackGrowth(state: MembershipState, next: readonly MemberState[], nowMs: number): Decision {
  const { phase, growth, prepared, settings, stopping } = state;
  if (!settings.hasShardedHead || stopping) return { state, effects: [] };
  const change = next.length - (prepared?.members.length ?? 0);
  const setbacks = countSetbacks(state, nowMs);
  const setBack = (reason: string): Decision => ({
    state: { ...state, growth: { setbacks: setbacks + 1 } },
    effects: [log('growth postponed', { seconds: Math.round(pauseMs(state, setbacks + 1) / 1000), reason })],
  });
  if (change > 0)
    return { state: { ...state, growth: { setbacks, trial: { untilMs: nowMs + TRIAL_MS } } }, effects: [] };
  if (phase === 'draining' && change === 0 && next.every(({ rank }) => rank >= 0))
    return setBack('a worker has gone meanwhile');
  const isLoss = phase === 'forming' && change < 0 && !hasLeaver(state);
  const isOnTrial = nowMs < (growth?.trial?.untilMs ?? 0);
  return isLoss && isOnTrial ? setBack('the run has lost a worker soon after it had grown') : { state, effects: [] };
}
