import type { ControlBodies } from '@circlet/protocol';
import { ASKED, describe, describeStep, withNetworkTest, withResumeHint } from './describe.ts';
import { CUT_OFF, hasCurrentWeights } from './disconnected.ts';
import { concludeIfFinished, end, fail } from './ending.ts';
import { countWorkers, formIfPossible } from './forming.ts';
import { quarantinedUntilMs, DEFAULT_MAX_FAILURES, placeOf, restartMs, withFailure } from './quarantine.ts';
import { memberOf, withMember, withoutMember } from './members.ts';
import { isShardNeeded } from './sharded-head.ts';
import {
  andThen,
  type Decision,
  type Effect,
  isInGeneration,
  isPreparing,
  isUrgent,
  log,
  type WorkerLoss,
  type MembershipEvent,
  type MembershipState,
  type MemberState,
  type Restart,
  send,
} from './state.ts';
import { RETURN_MS } from './timeouts.ts';

// These functions decide what an elastic run does when it loses a worker. Each returns the next state and the effects
// to perform. Usually the worker is removed, its restart is scheduled, and the others form a new process group.
//
// A local worker is one that the coordinator starts and restarts. It keeps its index across restarts. Failures are
// counted by place: `slot 2` for a local worker, and `host gpu-07` for one that joined by hand. A place that fails
// repeatedly is quarantined, which keeps it out of training for a while.

/** Ends the message about a worker that is lost again after a restart. */
const AGAIN = ', for the second time';

type Exit = Extract<MembershipEvent, { kind: 'exited' }>;
type SlotAndHost = Parameters<typeof placeOf>[0];

/**
 * Abandons the generation, which is the current process group. All members discard the current step, leave the group
 * and report their state, so that a new group can form.
 */
export function abandon(state: MembershipState, nowMs: number, reason: string, isPlanned: boolean = false): Decision {
  const { phase, generation } = state;
  if (phase === 'forming') return formIfPossible(state, nowMs);
  const messages = state.members.filter(isInGeneration).map(({ id }) => send(id, 'abandon', { generation, reason }));
  const abandoned: Decision = {
    state: { ...state, phase: 'forming', sinceMs: nowMs, cause: state.stopping ? state.cause : reason },
    effects: isPlanned ? messages : [...messages, log('generation abandoned', { generation, reason })],
  };
  return andThen(abandoned, (next) => formIfPossible(next, nowMs));
}

/** Lets a stop or a leaver go ahead between generations. One that is being prepared to train gives way at once. */
export function makeWay(state: MembershipState, nowMs: number): Decision {
  const isInTheWay = state.hasTrained && isPreparing(state, 'start', 'continue') && isUrgent(state);
  if (!isInTheWay) return formIfPossible(state, nowMs);
  // A join that gives way is no setback.
  return abandon({ ...state, growth: undefined }, nowMs, state.stopping ? state.cause : ASKED, /* isPlanned */ true);
}

/** Handles the exit of a worker process that this coordinator started. */
export function onExited(state: MembershipState, exit: Exit): Decision {
  const { slot, how, nowMs } = exit;
  const member = state.members.find(({ join }) => join.slot === slot);
  if (member === undefined) return onNonMemberExited(state, exit);
  if (member.finished !== null) return { state, effects: [] };
  return lose(state, member, nowMs, { code: 'CIRCLET_COORDINATOR_WORKER_LOST', how, isGone: true });
}

/**
 * Handles a closed connection, which may be the fault of either end. A worker that has weights or was started by the
 * coordinator is only marked as away, and keeps training while it reconnects. Any other is lost at once.
 */
export function onDisconnected(state: MembershipState, id: string, nowMs: number): Decision {
  const member = memberOf(state, id);
  if (member === undefined || member.finished !== null || member.isDisconnected) return { state, effects: [] };
  return hasCurrentWeights(member) || isLocalWorker(state, member) || isShardNeeded(state, member)
    ? { state: withMember(state, { ...member, isDisconnected: true, connectionMs: nowMs }), effects: [] }
    : lose(state, member, nowMs, CUT_OFF);
}

/** Removes a worker that has died or stopped answering, and continues without it if possible. */
export function lose(state: MembershipState, member: MemberState, nowMs: number, loss: WorkerLoss): Decision {
  const { code, how } = loss;
  const { hasTrained: hasRunStarted } = state;
  const { rank, join } = member;
  const reason = `${describe(member)} ${how}${describeStep(state)}`;
  const lost = wasLostAtStart(state, join.slot) ? reason + AGAIN : reason;
  // A worker whose process may still run may only be cut off.
  const message = loss.isGone ? lost : withNetworkTest(lost, state);
  const failure = { code, message, worker: { host: join.host, pid: join.pid, how } };
  const isLocal = isLocalWorker(state, member);
  // A worker that is lost twice before the first step would most likely fail at every restart.
  if (wasLostAtStart(state, join.slot)) return fail(state, failure, member.id);
  // A worker that was asked to leave is not restarted, and training cannot start without it.
  if (!hasRunStarted && isLocal && member.isLeaving) return fail(state, failure, member.id);
  const remaining = withoutMember(state, member.id);
  const wasInGeneration = isInGeneration(member);
  if (!hasRunStarted && !isLocal && !wasInGeneration) {
    // A worker that joined by hand and leaves before training starts simply makes room for another.
    const fields = { host: join.host, pid: join.pid, joined: remaining.members.length, reason };
    return { state: remaining, effects: [log('worker left', fields)] };
  }
  const penalised = countAndScheduleRestart(remaining, member, nowMs, loss, reason);
  const removed: Decision = {
    // The loss of a rank explains why its group has failed.
    state: { ...penalised, lastFailure: failure, ...(wasInGeneration && { failedGroups: undefined }) },
    effects: [
      log('worker lost', { rank, host: join.host, pid: join.pid, code, reason: message }),
      ...logQuarantine(state, penalised, placeOf(join), nowMs, code),
    ],
  };
  return andThen(removed, (next) =>
    wasInGeneration ? endGeneration(next, nowMs, reason) : formIfPossible(next, nowMs),
  );
}

/** Counts a loss against the worker's place, and schedules the restart of a local worker. */
function countAndScheduleRestart(
  state: MembershipState,
  member: MemberState,
  nowMs: number,
  loss: WorkerLoss,
  reason: string,
): MembershipState {
  const { join, isLeaving } = member;
  const { code, isGone: hasProcessEnded, isShared: areAllLost = false } = loss;
  const isBlameless = isLeaving || areAllLost;
  const counted = isBlameless ? state : countFailure(state, join, nowMs, code);
  if (!isLocalWorker(state, member) || isLeaving || state.stopping) return counted;
  const atMs = hasProcessEnded ? restartMs(counted.health, placeOf(join), nowMs) : nowMs + RETURN_MS;
  return { ...counted, restarts: withRestart(counted, { slot: join.slot, atMs, reason }) };
}

/** Ends a generation that has lost a rank. If a worker has finished, all have done the last step. */
function endGeneration(state: MembershipState, nowMs: number, reason: string): Decision {
  const isTrainingOver = state.members.some(({ finished }) => finished !== null);
  return isTrainingOver ? concludeIfFinished(state) : abandon(state, nowMs, reason);
}

/** Returns whether the coordinator started this worker, and so restarts it. */
function isLocalWorker({ settings }: MembershipState, { join }: { readonly join: SlotAndHost }): boolean {
  return settings.restartsWorkers && join.slot >= 0;
}

/** Returns whether a slot's worker has already been lost once before training started. */
function wasLostAtStart({ hasTrained, lostAtStart }: MembershipState, slot: number): boolean {
  return !hasTrained && lostAtStart.includes(slot);
}

/** Handles the exit of a process that is not a member: it never joined, was lost, or was asked to leave. */
function onNonMemberExited(state: MembershipState, { slot, how, lastLines, nowMs }: Exit): Decision {
  if (state.dismissedSlots.includes(slot)) {
    return { state: { ...state, dismissedSlots: state.dismissedSlots.filter((other) => other !== slot) }, effects: [] };
  }
  // The failure was already counted when the worker failed or stopped responding, and its cause stands.
  const counted = state.restarts.find((restart) => restart.slot === slot && !restart.isStarted);
  const reason = counted?.reason ?? `worker ${slot}, before it joined, ${how}${describeStep(state)}`;
  if (counted === undefined && wasLostAtStart(state, slot)) {
    // A worker that has not joined can report its error only by printing it.
    const printed = lastLines?.findLast((line) => line.startsWith('error '));
    const message = `${reason}${AGAIN}${printed === undefined ? '' : `, after this ${printed}`}`;
    return fail(state, { code: 'CIRCLET_COORDINATOR_WORKER_LOST', message });
  }
  if (state.stopping || !state.settings.restartsWorkers) return { state, effects: [] };
  const place = placeOf({ slot, host: '' });
  const next = counted === undefined ? countFailure(state, { slot, host: '' }, nowMs) : state;
  return {
    state: { ...next, restarts: withRestart(next, { slot, atMs: restartMs(next.health, place, nowMs), reason }) },
    effects: [
      ...(counted === undefined ? [log('worker lost', { rank: -1, slot, reason })] : []),
      ...logQuarantine(state, next, place, nowMs),
    ],
  };
}

/** Handles a worker's error. One that would affect all workers ends the run, and any other loses only that worker. */
export function onFailed(
  state: MembershipState,
  member: MemberState,
  nowMs: number,
  { code, message, userError }: ControlBodies['failed'],
): Decision {
  const others = state.members.filter((other) => other.id !== member.id && hasCurrentWeights(other));
  // If the last worker with weights fails, the fault is not that of one machine.
  const isLastWithWeights = member.hasTrained && others.length === 0;
  // A worker that joined by hand may have been given a wrong data path or network. The run keeps waiting for another one.
  const isHostSpecific = !isLocalWorker(state, member) && /^CIRCLET_DATA_|_(PORT_IN_USE|UNAVAILABLE)$/.test(code);
  const preventsStart = !state.hasTrained && !isHostSpecific;
  // The error of a worker that has only just joined a running job says nothing about the others.
  const willHitAllRanks = member.hasTrained && affectsAllWorkers(code, userError);
  const how = `failed: ${message}`;
  if (preventsStart || willHitAllRanks || isLastWithWeights) {
    const worker = { host: member.join.host, pid: member.join.pid, how };
    const text = failureText(state, member, { code, message, userError });
    return end(state, { kind: 'failed', code, userError, message: text, worker }, message, member.id);
  }
  return lose(state, member, nowMs, { code, how, isGone: true });
}

/** With these errors, all ranks would fail in the same way, or would write to the same run folder. */
const FATAL_CODES = [
  'CIRCLET_CHECKPOINT_WRITE',
  'CIRCLET_WORKER_NOT_FINITE',
  'CIRCLET_WORKER_REPLICAS_UNDECIDED',
  'CIRCLET_WORKER_REPLICAS_UNSTEADY',
];

/** A user error affects all workers, which share the config and weights. A later data error is one host's fault. */
function affectsAllWorkers(code: string, userError: boolean): boolean {
  return FATAL_CODES.includes(code) || (userError && !code.startsWith('CIRCLET_DATA_'));
}

function failureText(
  state: MembershipState,
  member: MemberState,
  { code, message, userError }: Pick<ControlBodies['failed'], 'code' | 'message' | 'userError'>,
): string {
  const named = `${describe(member)}: ${message}`;
  // The first worker to report an error that all share is not named as its cause.
  if (state.hasTrained && affectsAllWorkers(code, userError)) return withResumeHint(message, state);
  if (!userError || state.hasTrained) return withResumeHint(named, state);
  // A user's error before the start names the worker only if the host may matter.
  const isOneHost = state.members.every(({ join }) => join.host === member.join.host);
  return isLocalWorker(state, member) && isOneHost ? message : named;
}

/** A worker's weights diverged again after a repair. Its memory or processor is faulty, so no restart would help. */
const DIVERGED_AGAIN = 'CIRCLET_WORKER_REPLICA_UNSOUND';

/** Counts a lost worker. Before training starts, a local slot is only remembered, and its second loss ends the run. */
function countFailure(state: MembershipState, join: SlotAndHost, nowMs: number, code?: string): MembershipState {
  if (!state.hasTrained && isLocalWorker(state, { join })) {
    return { ...state, lostAtStart: [...state.lostAtStart, join.slot] };
  }
  const place = placeOf(join);
  const { maxFailures = DEFAULT_MAX_FAILURES } = state.settings;
  // Diverged weights quarantine a place at once, unless `maxFailures` is 0, which turns quarantines off.
  const limit = code === DIVERGED_AGAIN ? Math.min(1, maxFailures) : maxFailures;
  const restarts = state.restarts.filter(({ slot }) => placeOf({ slot, host: '' }) !== place);
  const leavesTooFew = !countWorkers({ ...state, restarts }, nowMs).isEnough;
  const { health, step } = state;
  return { ...state, health: withFailure(health, place, nowMs, { step, isNeeded: leavesTooFew, maxFailures: limit }) };
}

function withRestart({ restarts }: MembershipState, next: Omit<Restart, 'isStarted'>): MembershipState['restarts'] {
  return [...restarts.filter(({ slot }) => slot !== next.slot), { ...next, isStarted: false }];
}

function logQuarantine(
  before: MembershipState,
  after: MembershipState,
  place: string,
  nowMs: number,
  code?: string,
): Effect[] {
  const untilMs = quarantinedUntilMs(after.health, place);
  if (untilMs <= nowMs || untilMs === quarantinedUntilMs(before.health, place)) return [];
  const seconds = Math.round((untilMs - nowMs) / 1000);
  const reason = code === DIVERGED_AGAIN ? 'its weights have diverged again' : 'it has failed repeatedly';
  return [log('set aside', { place, seconds, reason })];
}
