import { lossOfAway } from './away.ts';
import { workers } from './describe.ts';
import { drainForNewcomers, keepSpares } from './draining.ts';
import { fail, failureWith, onStop } from './ending.ts';
import { expectedWorkers } from './enough.ts';
import { candidatesOf, formIfPossible } from './forming.ts';
import { lose } from './losing.ts';
import { canReshard, reshard } from './sharded-head.ts';
import {
  type Decision,
  isInGeneration,
  log,
  type Loss,
  type MembershipState,
  type MemberState,
  andThen,
  type Restart,
} from './state.ts';
import { isScoring } from './timeouts.ts';

/** A step is thrown away in milliseconds, but whoever scores or saves may have to come to the end of what it does. */
const ABANDON_MS = 30_000;

/** What time brings: silence, workers to be started again, a generation that has dwelt for long enough, patience that ends. */
export function onTick(state: MembershipState, nowMs: number): Decision {
  for (const member of state.members) {
    const loss = lossOf(state, member, nowMs);
    if (loss !== null) return andThen(lose(state, member, nowMs, loss), (next) => onTick(next, nowMs));
  }
  let decision: Decision = { state, effects: [] };
  for (const decide of [restart, formIfPossible, drainForNewcomers, keepSpares, waitForEnough]) {
    decision = andThen(decision, (next) => decide(next, nowMs));
  }
  return decision;
}

function lossOf(state: MembershipState, member: MemberState, nowMs: number): Loss | null {
  const { settings, phase, generation, sinceMs } = state;
  const { finished, isAway, rank, lastBeatMs, activity } = member;
  if (finished !== null) return null;
  if (isAway) return lossOfAway(state, member, nowMs);
  const code = 'CIRCLET_COORDINATOR_WORKER_SILENT';
  const isBusy = rank < 0 || phase === 'preparing' || isScoring(activity);
  const silentMs = nowMs - lastBeatMs;
  if (silentMs > (isBusy ? settings.buildingSilenceMs : settings.silenceMs)) {
    return { code, how: `has sent no heartbeat for ${(silentMs / 1000).toFixed(0)} s`, isGone: false };
  }
  const abandonMs = Math.max(ABANDON_MS, settings.silenceMs);
  return phase === 'forming' && nowMs - sinceMs > abandonMs && isInGeneration(member)
    ? { code, how: `has not left generation ${generation} within ${abandonMs / 1000} s`, isGone: false }
    : null;
}

function restart(state: MembershipState, nowMs: number): Decision {
  const isDue = ({ atMs, isStarted }: Restart): boolean => !isStarted && nowMs >= atMs;
  const due = state.restarts.filter(isDue);
  if (due.length === 0 || state.stopping) return { state, effects: [] };
  const restarts = state.restarts.map((other) => (isDue(other) ? { ...other, atMs: nowMs, isStarted: true } : other));
  return {
    state: { ...state, restarts },
    effects: due.flatMap(({ slot, reason }) => [
      { kind: 'restart', slot } as const,
      log('worker started again', { slot, reason }),
    ]),
  };
}

/**
 * Ends the run when there have been too few workers for too long. Whoever still builds, or is to be started, counts. Those that are
 * left save first what they have trained since the last checkpoint. A sharded head is re-sharded instead, if enough workers are left.
 */
function waitForEnough(state: MembershipState, nowMs: number): Decision {
  const { settings, hasTrained, tooFewSinceMs } = state;
  const { numHere, isEnough } = expectedWorkers(state, nowMs);
  if (!hasTrained || isEnough) {
    return { state: { ...state, tooFewSinceMs: null }, effects: [] };
  }
  const sinceMs = tooFewSinceMs ?? nowMs;
  const waited = { ...state, tooFewSinceMs: sinceMs };
  if (nowMs - sinceMs < settings.waitMs) {
    const wait = { alive: numHere, required: settings.minWorkers, seconds: Math.round(settings.waitMs / 1000) };
    return { state: waited, effects: tooFewSinceMs === null ? [log('waiting for workers', wait)] : [] };
  }
  if (canReshard(state, numHere)) return andThen(reshard(state, numHere), (next) => formIfPossible(next, nowMs));
  // Without the class weights of one that is lost there is nothing whole to save.
  const canSave = !settings.isFixed && candidatesOf(state, nowMs).some(({ standing }) => standing.hasState);
  // Whoever is left is about to save, or does.
  if (state.stopping && (canSave || state.phase !== 'forming')) return { state: waited, effects: [] };
  const patience = `the run has had only ${workers(numHere)} of at least ${settings.minWorkers} for ${Math.round(settings.waitMs / 1000)} s`;
  const failure = failureWith(state, patience);
  if (!canSave) return fail(waited, failure.code, failure.message);
  return andThen(onStop({ ...waited, givenUp: failure }, patience), (next) => formIfPossible(next, nowMs));
}
