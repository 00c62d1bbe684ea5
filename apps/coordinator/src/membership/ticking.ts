import { lossOfDisconnected } from './disconnected.ts';
import { workers } from './describe.ts';
import { drainForNewcomers, keepSpares } from './draining.ts';
import { fail, failureWith, onStop } from './ending.ts';
import { candidatesOf, countWorkers, formIfPossible } from './forming.ts';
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
import { isEvaluating } from './timeouts.ts';

/** A worker has this long to leave a failed process group. A step ends at once, but an evaluation or save finishes. */
const ABANDON_MS = 30_000;

/**
 * Handles all that depends on time: heartbeat timeouts, restarts, admitting new workers and waiting for more. A
 * generation is one process group, which is drained (ended after its current step) to admit workers. A slot is a local
 * worker's fixed index. A `Loss` is no training loss: it says why a worker counts as dead.
 */
export function onTick(state: MembershipState, nowMs: number): Decision {
  for (const member of state.members) {
    const loss = whyLost(state, member, nowMs);
    // Losing a worker changes the members, so the tick starts again with the new state.
    if (loss !== null) return andThen(lose(state, member, nowMs, loss), (next) => onTick(next, nowMs));
  }
  let decision: Decision = { state, effects: [] };
  for (const decide of [restart, formIfPossible, drainForNewcomers, keepSpares, checkMinWorkers]) {
    decision = andThen(decision, (next) => decide(next, nowMs));
  }
  return decision;
}

function whyLost(state: MembershipState, member: MemberState, nowMs: number): Loss | null {
  const { settings, phase, generation, sinceMs } = state;
  const { finished, isDisconnected, rank, lastHeartbeatMs, activity } = member;
  if (finished !== null) return null;
  if (isDisconnected) return lossOfDisconnected(state, member, nowMs);
  const code = 'CIRCLET_COORDINATOR_WORKER_SILENT';
  // Starting (rank −1), compiling and evaluating can block a worker's event loop, so they get the longer timeout.
  const isBusy = rank < 0 || phase === 'preparing' || isEvaluating(activity) || activity === 'compiling';
  const silentMs = nowMs - lastHeartbeatMs;
  if (silentMs > (isBusy ? settings.buildingSilenceMs : settings.silenceMs)) {
    return { code, how: `has sent no heartbeat for ${(silentMs / 1000).toFixed(0)} s`, isGone: false };
  }
  const abandonMs = Math.max(ABANDON_MS, settings.silenceMs);
  return phase === 'forming' && nowMs - sinceMs > abandonMs && isInGeneration(member)
    ? { code, how: `has not left generation ${generation} within ${abandonMs / 1000} s`, isGone: false }
    : null;
}

/** Starts the processes of the slots whose restart is due. */
export function restart(state: MembershipState, nowMs: number): Decision {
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
 * Ends the run when it has had too few workers for too long. Workers that are starting or will be restarted count. The
 * remaining ones first save a checkpoint. Class weights that are sharded over the ranks (`hasFixedSize`) are re-sharded
 * instead, if enough workers are left.
 */
function checkMinWorkers(state: MembershipState, nowMs: number): Decision {
  const { settings, hasTrained, tooFewSinceMs } = state;
  const { numHere, isEnough } = countWorkers(state, nowMs);
  if (!hasTrained || isEnough) return { state: { ...state, tooFewSinceMs: null }, effects: [] };
  const sinceMs = tooFewSinceMs ?? nowMs;
  const waited = { ...state, tooFewSinceMs: sinceMs };
  if (nowMs - sinceMs < settings.waitMs) {
    const wait = { alive: numHere, required: settings.minWorkers, seconds: Math.round(settings.waitMs / 1000) };
    return { state: waited, effects: tooFewSinceMs === null ? [log('waiting for workers', wait)] : [] };
  }
  if (canReshard(state, numHere)) return andThen(reshard(state, numHere), (next) => formIfPossible(next, nowMs));
  // With a sharded head, no checkpoint can be saved, because the lost worker's class weights are missing.
  const canSave =
    !settings.hasFixedSize && candidatesOf(state, nowMs).some(({ waitingReport }) => waitingReport.hasState);
  // The remaining workers are saving, or are about to.
  if (state.stopping && (canSave || state.phase !== 'forming')) return { state: waited, effects: [] };
  const reason = `the run has had only ${workers(numHere)} of at least ${settings.minWorkers} for ${Math.round(settings.waitMs / 1000)} s`;
  const failure = failureWith(state, reason);
  if (!canSave) return fail(waited, failure);
  // The remaining workers form a last generation to save, after which the run ends with the error `givenUp`.
  return andThen(onStop({ ...waited, givenUp: failure }, reason), (next) => formIfPossible(next, nowMs));
}
