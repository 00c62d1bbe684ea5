import type { ControlBodies } from '@circlet/protocol';
import { formIfPossible } from './forming.ts';
import { welcome } from './joining.ts';
import { RETURN_MS } from './losing.ts';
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
  send,
  withMember,
} from './state.ts';
import { peerTimeoutMs } from './timeouts.ts';

/**
 * Continues from the saved state of a dead coordinator. Like all handlers here, it returns the next state and the
 * effects to perform. The state was saved before its messages were sent, so workers may have missed some. All members
 * (workers) count as disconnected until they reconnect. They then resend their unacknowledged messages, and
 * get the current orders again. `alive` lists the slots (fixed indices of local workers) whose processes still run.
 */
export function onTakenOver(state: MembershipState, alive: readonly number[], nowMs: number): Decision {
  const { settings, hasTrained } = state;
  const members = state.members.map((member) => ({
    ...member,
    isDisconnected: true,
    connectionMs: nowMs,
    lastHeartbeatMs: nowMs,
  }));
  const isAlive = (slot: number): boolean => alive.includes(slot);
  const hasJoined = (slot: number): boolean => members.some(({ join }) => join.slot === slot);
  // A process may have been started without being recorded, so it gets time to join before its slot is restarted.
  const delayedRestart = { atMs: nowMs + RETURN_MS, isStarted: false };
  const restarts = state.restarts.map((other) =>
    other.isStarted && !isAlive(other.slot) ? { ...other, ...delayedRestart } : other,
  );
  // Before training starts every local slot is needed, so one without a process, member or restart gets a restart.
  const neededSlots = settings.restartsWorkers && !hasTrained ? [...Array(settings.numWorkers).keys()] : [];
  const missing = neededSlots.filter((slot) => !isAlive(slot) && !hasJoined(slot));
  const unscheduled = missing.filter((slot) => !restarts.some((other) => other.slot === slot));
  const reason = 'it was not connected when the new coordinator took over';
  restarts.push(...unscheduled.map((slot) => ({ slot, ...delayedRestart, reason })));
  const { generation, phase } = state;
  return {
    state: { ...state, members, sinceMs: nowMs, tooFewSinceMs: null, restarts },
    effects: [log('coordinator took over', { generation, phase, workers: members.length })],
  };
}

/**
 * Handles a member that reconnects, to a new coordinator or to this one before it was declared lost. It is told what
 * its generation (process group) is doing now, and the ledger (the log of trained samples) catches up.
 */
export function onReconnected(
  state: MembershipState,
  member: MemberState,
  nowMs: number,
  { generation, batches, refused }: ControlBodies['comeBack'],
): Decision {
  // The saved state is older than the worker's, for example because the disk was full. Its orders would be wrong.
  if (generation > state.generation) {
    const reason = "the new coordinator's state is older than this worker's";
    return { state, effects: [send(member.id, 'leftBehind', { reason })] };
  }
  const reconnected = { ...member, isDisconnected: false, connectionMs: nowMs };
  const updated = withMember(state, reconnected);
  // The effect `account` adds this report to the ledger, and `record` flushes it. Only `batches` and `refused`
  // (non-finite batches) are read, so the other fields are placeholders.
  const waitingReport = {
    generation,
    batches,
    refused,
    hasState: true,
    step: 0,
    endpoints: [],
    arithmetic: [],
    metricsAddress: '',
  };
  const welcomed: Decision = {
    state: updated,
    effects: [
      send(member.id, 'welcomeBack', { sequence: member.heard, peerTimeoutMs: peerTimeoutMs(state.settings) }),
      // The ledger gets the steps that were trained while disconnected, or that a killed coordinator had not written.
      ...(isTraining(state) && isInGeneration(reconnected) && generation === state.generation
        ? [{ kind: 'account', waitingReport } as const, { kind: 'record' } as const]
        : []),
      ...pendingOrders(updated, reconnected),
      ...logReconnect(member),
    ],
  };
  return andThen(welcomed, (next) => formIfPossible(next, nowMs));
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
  if (phase === 'forming') return [send(id, 'abandon', { generation, reason })];
  return [
    send(id, 'commit', { generation }),
    ...(recorded?.generation === generation ? [send(id, 'recorded', recorded)] : []),
    ...(phase === 'draining' ? [send(id, 'drain', { generation, reason })] : []),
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
