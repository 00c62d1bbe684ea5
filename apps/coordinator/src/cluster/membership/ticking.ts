// These are the timeouts of elastic training.
import { isShardAwaited, lossOfDisconnected } from './disconnected.ts';
import { workers } from './describe.ts';
import { drainForNewcomers, keepSpares } from './draining.ts';
import { failureWith, onStop } from './ending.ts';
import { announceFreeFolder, isWriting } from './former-writer.ts';
import { countWorkers, formIfPossible, releaseWriters } from './forming.ts';
import { lose, makeWay } from './losing.ts';
import { isRebuilding, workerRange } from './sharded-head.ts';
import {
  type Decision,
  isInGeneration,
  log,
  type WorkerLoss,
  type MembershipState,
  type MemberState,
  andThen,
  type Restart,
} from './state.ts';
import { isEvaluating } from './timeouts.ts';

/** Handles a tick of the timer: it drops dead workers, restarts and admits others, and checks that enough are left. */
export function onTick(state: MembershipState, nowMs: number, lostSlots: readonly number[] = []): Decision {
  for (const member of state.members) {
    const loss = whyLost(state, member, nowMs);
    // Losing a worker changes the members, so the tick starts again with the new state.
    if (loss !== null) return andThen(lose(state, member, nowMs, loss), (next) => onTick(next, nowMs, lostSlots));
  }
  let decision: Decision = { state, effects: [] };
  for (const decide of [restart, releaseWriters, announceFreeFolder, formIfPossible, drainForNewcomers, keepSpares]) {
    decision = andThen(decision, (next) => decide(next, nowMs));
  }
  return andThen(decision, (next) => checkMinWorkers(next, nowMs, lostSlots));
}

/** Returns why a worker counts as dead, or null. A timeout sets `isGone: false`, because the process may still run. */
function whyLost(state: MembershipState, member: MemberState, nowMs: number): WorkerLoss | null {
  const { settings, phase, generation, sinceMs: phaseStartMs } = state;
  const { finished, isDisconnected, rank, lastHeartbeatMs, activity } = member;
  if (finished !== null || isShardAwaited(state, member, nowMs)) return null;
  if (isDisconnected) return lossOfDisconnected(state, member, nowMs);
  const code = 'CIRCLET_COORDINATOR_WORKER_SILENT';
  const isBlocked = isRebuilding(state, member);
  // Starting (rank −1), compiling and evaluating can block a worker's event loop, so they get the longer timeout.
  const isBusy = rank < 0 || isBlocked || phase === 'preparing' || isEvaluating(activity) || activity === 'compiling';
  const silentMs = nowMs - lastHeartbeatMs;
  if (silentMs > (isBusy ? settings.buildingSilenceMs : settings.silenceMs)) {
    return { code, how: `has sent no heartbeat for ${(silentMs / 1000).toFixed(0)} s`, isGone: false };
  }
  if (rank < 0 && isWriting(member) && nowMs - phaseStartMs > settings.buildingSilenceMs)
    return {
      code,
      how: `has not finished its checkpoint within ${settings.buildingSilenceMs / 1000} s`,
      isGone: false,
    };
  // A worker leaves a failed process group at once during a step, but it finishes an evaluation or a save first.
  const isInOldGeneration = phase === 'forming' && isInGeneration(member);
  const limitMs = isBlocked ? settings.buildingSilenceMs : settings.silenceMs;
  if (isInOldGeneration && nowMs - phaseStartMs > limitMs) {
    return { code, how: `has not left generation ${generation} within ${limitMs / 1000} s`, isGone: false };
  }
  return null;
}

/** Starts the local workers whose restart is due. A slot is a worker's index, which it keeps across restarts. */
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

/** Gives a run with too few workers `waitMs` to get more. A worker that is restarted has that time from its start. */
function checkMinWorkers(state: MembershipState, nowMs: number, lostSlots: readonly number[]): Decision {
  const { settings, hasTrained, tooFewSinceMs } = state;
  const restarts = state.restarts.filter(({ slot }) => !lostSlots.includes(slot));
  const { numHere, isEnough: isEnoughWithRestarts } = countWorkers({ ...state, restarts }, nowMs);
  const { min: required } = workerRange(state);
  if (!hasTrained || numHere >= required) return { state: { ...state, tooFewSinceMs: null }, effects: [] };
  const isWaitLogged = tooFewSinceMs !== null && state.isWaitLogged === true;
  const waiting = { ...state, tooFewSinceMs: tooFewSinceMs ?? nowMs, isWaitLogged };
  if (isEnoughWithRestarts) return { state: waiting, effects: [] };
  const leftMs = waiting.tooFewSinceMs + settings.waitMs - nowMs;
  if (leftMs > 0) {
    const wait = { alive: numHere, required, seconds: Math.round(leftMs / 1000) };
    return {
      state: { ...waiting, isWaitLogged: true },
      effects: isWaitLogged ? [] : [log('waiting for workers', wait)],
    };
  }
  return giveUp(waiting, numHere, nowMs);
}

/** Fails the run for lack of workers, after a last checkpoint if the remaining ones can save it. */
function giveUp(state: MembershipState, count: number, nowMs: number): Decision {
  if (state.phase === 'draining' || state.stopping) return { state, effects: [] };
  const seconds = Math.round(state.settings.waitMs / 1000);
  const reason = `the run has had only ${workers(count)} of at least ${workerRange(state).min} for ${seconds} s`;
  const stopping = onStop({ ...state, givenUp: failureWith(state, reason) }, reason);
  return andThen(stopping, (next) => makeWay(next, nowMs));
}
