// Workers reconnect after a network break, or after a new coordinator has replaced a dead one. Either side may have
// missed messages, so the worker resends its unacknowledged ones, and the coordinator repeats its orders. Each handler
// is pure: it returns the next state, and the effects that its caller performs.
import type { ControlBodies } from '@circlet/protocol';
import { drainOrders } from './draining.ts';
import { formIfPossible } from './forming.ts';
import { welcome } from './joining.ts';
import { withMember } from './members.ts';
import {
  andThen,
  type Decision,
  type Effect,
  isInGeneration,
  isTraining,
  log,
  type MembershipEvent,
  type MembershipState,
  type MemberState,
  type Restart,
  send,
} from './state.ts';
import { peerTimeoutMs, RETURN_MS } from './timeouts.ts';

/**
 * Continues from the saved state of a dead coordinator. All members count as disconnected until they reconnect.
 * @param alive - The slots whose processes still run. A slot is the index of a worker that the coordinator starts.
 */
export function onTakenOver(state: MembershipState, alive: readonly number[], nowMs: number): Decision {
  const members = state.members.map((member) => ({
    ...member,
    isDisconnected: true,
    connectionMs: nowMs,
    lastHeartbeatMs: nowMs,
  }));
  const restarts = restartsAfterTakeover(state, alive, nowMs);
  const { generation, phase } = state;
  return {
    state: { ...state, members, sinceMs: nowMs, tooFewSinceMs: null, restarts },
    effects: [log('coordinator took over', { generation, phase, workers: members.length, step: state.step })],
  };
}

/** Returns the schedule of worker restarts, corrected for the processes that the new coordinator cannot find. */
function restartsAfterTakeover(state: MembershipState, alive: readonly number[], nowMs: number): Restart[] {
  // The dead coordinator may have started a process without recording it. That process gets time to join.
  const atMs = nowMs + RETURN_MS;
  const restarts = state.restarts.map((restart) => {
    const isProcessMissing = restart.isStarted && !alive.includes(restart.slot);
    return isProcessMissing ? { ...restart, atMs, isStarted: false } : restart;
  });
  if (!state.settings.restartsWorkers || state.hasTrained) return restarts;

  // Training cannot begin without every slot, so the empty ones are scheduled too.
  const reason = 'it was not connected when the new coordinator took over';
  for (let slot = 0; slot < state.settings.numWorkers + (state.settings.badGpus?.length ?? 0); slot++) {
    const hasWorker = alive.includes(slot) || state.members.some(({ join }) => join.slot === slot);
    const isScheduled = restarts.some((restart) => restart.slot === slot);
    if (!hasWorker && !isScheduled) restarts.push({ slot, atMs, isStarted: false, reason });
  }
  return restarts;
}

/** Welcomes a member back, and tells it what its generation is doing. */
export function onReconnected(
  state: MembershipState,
  member: MemberState,
  nowMs: number,
  comeBack: ControlBodies['comeBack'],
): Decision {
  // The saved state is older than the worker's, for example because the disk was full. Its orders would be wrong.
  if (comeBack.generation > state.generation) {
    const reason = "the new coordinator's state is older than this worker's";
    return { state, effects: [send(member.id, 'leftBehind', { reason })] };
  }
  const reconnected = { ...member, isDisconnected: false, connectionMs: nowMs };
  const updated = withMember(state, reconnected);
  const isStillTraining = isTraining(state) && isInGeneration(reconnected) && comeBack.generation === state.generation;
  const effects = [
    send(member.id, 'welcomeBack', { sequence: member.heard, peerTimeoutMs: peerTimeoutMs(state.settings) }),
    ...(isStillTraining ? catchUpLedger(comeBack) : []),
    ...pendingOrders(updated, reconnected),
    ...logReconnect(member),
  ];
  return andThen({ state: updated, effects }, (next) => formIfPossible(next, nowMs));
}

/** Adds the batches that the ledger has missed, and then flushes it to disk. */
function catchUpLedger({ generation, batches, refused }: ControlBodies['comeBack']): Effect[] {
  // The effect `account` takes a waiting worker's full report, but the ledger reads none of these fields.
  const placeholders = { hasState: true, step: 0, endpoints: [], arithmetic: [], metricsAddress: '' };
  return [{ kind: 'account', waitingReport: { generation, batches, refused, ...placeholders } }, { kind: 'record' }];
}

/**
 * Repeats the orders that still apply to a member, which ignores duplicates. `prepare` forms a process group, `commit`
 * starts its training, `drain` ends it after this step, and `abandon` at once. `recorded` confirms a ledger flush.
 */
function pendingOrders(state: MembershipState, member: MemberState): Effect[] {
  const { id, rank, finished } = member;
  const { generation, phase, prepared, recorded, stopping, cause: reason } = state;
  if (finished !== null) return [send(id, 'goodbye', {})];
  if (!isInGeneration(member) || prepared === null) return [];
  if (phase === 'preparing') return [send(id, 'prepare', { ...prepared, rank })];
  // If the next generation is forming, the member has missed the end of its own.
  if (phase === 'forming') return [send(id, 'abandon', { generation, reason })];
  return [
    send(id, 'commit', { generation }),
    ...(recorded?.generation === generation ? [send(id, 'recorded', recorded)] : []),
    ...(rank === 0 && prepared.folder !== undefined ? [send(id, 'folderState', prepared.folder)] : []),
    ...(phase === 'draining' ? drainOrders(state, id) : []),
    ...(stopping ? [send(id, 'stop', { reason })] : []),
  ];
}

/** Repeats the welcome for a worker whose join was received but whose answer was lost. */
export function onJoinedAgain(state: MembershipState, member: MemberState, nowMs: number): Decision {
  const reconnected = { ...member, isDisconnected: false, connectionMs: nowMs, lastHeartbeatMs: nowMs };
  return {
    state: withMember(state, reconnected),
    effects: [welcome(state, member.id, member.join), ...logReconnect(member)],
  };
}

/** Logs a reconnection, unless the break was too short to be noticed. */
function logReconnect({ isDisconnected, rank, join: { host } }: MemberState): Effect[] {
  return isDisconnected ? [log('worker came back', { rank, host })] : [];
}

/** Informs a worker that reconnects after the run has ended. */
export function onEventAfterEnd(state: MembershipState, event: MembershipEvent): Decision {
  const isBack = event.kind === 'message' && (event.message.kind === 'comeBack' || event.message.kind === 'join');
  if (!isBack || state.ended === null) return { state, effects: [] };
  const { id } = event;
  const hasFinished = state.members.some((member) => member.id === id && member.finished !== null);
  const answer = hasFinished ? send(id, 'goodbye', {}) : send(id, 'abort', { reason: state.ended.reason });
  return { state, effects: [answer] };
}
