import { dirname } from 'node:path';
import type { ControlBodies } from '@circlet/protocol';
import { concludeIfFinished, fail, failureWith, onStop } from './ending.ts';
import { quarantinedUntilMs, placeOf } from './quarantine.ts';
import { assignRanks } from './sharded-head.ts';
import { andThen, type Decision, isInGeneration, log, type MembershipState, type MemberState, send } from './state.ts';

/**
 * A worker that can join the next generation (process group), because it has reported its step and whether it has weights.
 */
type Candidate = MemberState & { readonly waitingReport: NonNullable<MemberState['waitingReport']> };

/**
 * Lists the workers that can join the next generation: those with weights (`hasState`) first, then by rank, slot and
 * arrival. A slot is the index of a worker that the coordinator started. A rank or slot of −1 means none.
 */
export function candidatesOf(state: MembershipState, nowMs: number): Candidate[] {
  const eligible = state.members
    .filter(isCandidate)
    .filter((member) => !member.isLeaving && !member.isDisconnected && !isAside(state, member, nowMs));
  const sortKeyOf = (member: Candidate, arrival: number): number[] => [
    member.waitingReport.hasState ? 0 : 1,
    member.rank < 0 ? Infinity : member.rank,
    member.join.slot < 0 ? Infinity : member.join.slot,
    arrival,
  ];
  return eligible
    .map((member, arrival) => ({ member, order: sortKeyOf(member, arrival) }))
    .sort((a, b) => compareLexicographic(a.order, b.order))
    .map(({ member }) => member);
}

/** Returns whether a worker is quarantined, either itself or as a new worker on a slot or host that keeps failing. */
export function isAside({ health }: MembershipState, member: MemberState, nowMs: number): boolean {
  const { quarantinedUntilMs: workerUntilMs, hasTrained, join } = member;
  return nowMs < (hasTrained ? workerUntilMs : Math.max(workerUntilMs, quarantinedUntilMs(health, placeOf(join))));
}

/**
 * Forms the next generation (a process group with fixed members) once every member of the last one has left it or is
 * lost. The first generation waits for all of the run's workers. A run whose class weights (the head) are
 * sharded over the ranks has a fixed world size.
 *
 * With too few workers it keeps waiting, unless some were asked to leave. Before training, those are dismissed or stop
 * the run. Later they join a last generation that saves a checkpoint, or the run fails if a head shard is missing.
 */
export function formIfPossible(state: MembershipState, nowMs: number): Decision {
  const { settings } = state;
  const isBetweenGenerations = state.phase === 'forming' || state.phase === 'draining';
  if (
    !isBetweenGenerations ||
    state.members.some((member) => isInGeneration(member) || isDisconnectedCandidate(member))
  ) {
    return { state, effects: [] };
  }
  // If one worker has finished, all have done the last step, and the others were only delayed while exiting.
  if (state.members.some(({ finished }) => finished !== null)) return concludeIfFinished(state);
  const chosen = candidatesOf(state, nowMs).slice(0, settings.maxWorkers);
  const leaving = state.members.filter(({ isLeaving, waitingReport }) => isLeaving && waitingReport !== null);
  // One worker can save the checkpoint before a stop, unless the head is sharded.
  const minWorkersNow = state.stopping && !settings.hasFixedSize ? 1 : settings.minWorkers;
  const required = state.hasTrained ? minWorkersNow : settings.numWorkers;
  if (chosen.length >= required) return andThen(release(state, leaving), (next) => prepare(next, nowMs, chosen));
  if (!state.hasTrained && leaving.length > 0) {
    // A local worker that leaves before training has started is not restarted.
    const isIrreplaceable = settings.restartsWorkers && leaving.some(({ join }) => join.slot >= 0);
    return isIrreplaceable
      ? onStop(state, 'a worker was asked to leave, and without it there are too few')
      : release({ ...state, phase: 'forming' }, leaving);
  }
  // Too few workers would remain, so those that were asked to leave stay to save a checkpoint.
  const savers = [...chosen, ...leaving].filter(isCandidate);
  const leaverHasWeights = leaving.some(({ waitingReport }) => waitingReport?.hasState === true);
  const lacksHeadShard = settings.hasFixedSize && savers.length < settings.numWorkers;
  if (state.hasTrained && lacksHeadShard && (leaverHasWeights || state.stopping)) {
    const failure = failureWith(state, 'a worker was asked to stop before another had received its class weights');
    return fail(state, failure);
  }
  return state.hasTrained && leaverHasWeights
    ? prepare({ ...state, stopping: true, cause: 'too few workers would stay' }, nowMs, savers)
    : { state: { ...state, phase: 'forming' }, effects: [] };
}

/** Dismisses workers that were asked to leave. `dismissedSlots` keeps their slots until their processes have exited. */
export function release(state: MembershipState, leaving: readonly MemberState[]): Decision {
  const ids = leaving.map(({ id }) => id);
  const members = state.members.filter(({ id }) => !ids.includes(id));
  const reason = 'it was asked to leave';
  return {
    state: { ...state, members, dismissedSlots: [...state.dismissedSlots, ...leaving.map(({ join }) => join.slot)] },
    effects: leaving.flatMap(({ id, rank, join: { host, pid } }) => [
      send(id, 'goodbye', {}),
      log('worker left', { rank, host, pid, joined: members.length, reason }),
    ]),
  };
}

/** Starts a generation. Lagging ranks (`receivers`) copy the weights of rank `source`; −1 means a checkpoint. */
function prepare(state: MembershipState, nowMs: number, candidates: readonly Candidate[]): Decision {
  const { hasFixedSize, numWorkers } = state.settings;
  const generation = state.generation + 1;
  // With a sharded head, workers keep their ranks, unless re-sharding has changed the world size.
  const keepsRanks = hasFixedSize && (state.prepared?.members.length ?? numWorkers) === numWorkers;
  const chosen = keepsRanks ? assignRanks(candidates, numWorkers).flatMap((member) => member ?? []) : candidates;
  const receivers = laggingRanks(chosen);
  // With a sharded head no rank has another's class weights, so all must restore a checkpoint.
  const source = hasFixedSize && receivers.length > 0 ? -1 : furthestRank(chosen);
  // The source rank's report says where training continues. `batches` also counts the skipped, non-finite ones.
  const waitingReport = chosen[source]?.waitingReport;
  const { step, batches } = waitingReport ?? { step: 0, batches: 0 };
  const prepared = {
    generation,
    members: chosen.map(({ join: { host, pid }, waitingReport: { endpoints } }, rank) => ({
      rank,
      host,
      pid,
      endpoints,
    })),
    step,
    batches,
    source,
    receivers: source < 0 ? [] : receivers,
    resumePath: source < 0 ? checkpointFolderOf(state) : '',
  };
  const rankOf = new Map(chosen.map(({ id }, rank) => [id, rank]));
  const members = state.members.map((member) => {
    const rank = rankOf.get(member.id) ?? -1;
    return rank < 0
      ? { ...member, rank }
      : { ...member, rank, waitingReport: null, ready: null, hasSettled: false, activity: 'forming the group' };
  });
  return {
    state: { ...state, phase: 'preparing', generation, prepared, members, sinceMs: nowMs },
    effects: [
      // The ledger (the log of trained samples) catches up (`account`) and is flushed (`record`) before this state is
      // saved, because a coordinator that takes over will not ask for these steps again.
      ...(waitingReport === undefined
        ? []
        : [{ kind: 'account', waitingReport } as const, { kind: 'record' } as const]),
      ...chosen.map(({ id }, rank) => send(id, 'prepare', { ...prepared, rank })),
      log('generation formed', { generation, workers: chosen.length, reason: formationReason(state, prepared) }),
    ],
  };
}

function formationReason(
  { cause, hasTrained }: MembershipState,
  { source, resumePath }: Pick<ControlBodies['prepare'], 'source' | 'resumePath'>,
): string {
  const why = cause === '' ? 'all expected workers have joined' : cause;
  if (!hasTrained || source >= 0) return why;
  const start = resumePath === '' ? 'the beginning' : 'the last checkpoint';
  return `${why}; weights were lost, so training restarts from ${start}`;
}

/** Returns whether a disconnected worker could join the next generation as soon as it reconnects. */
function isDisconnectedCandidate({ isDisconnected, waitingReport, finished }: MemberState): boolean {
  return isDisconnected && waitingReport !== null && finished === null;
}

function isCandidate(member: MemberState): member is Candidate {
  return member.waitingReport !== null && member.finished === null;
}

/** Returns the run's checkpoint folder, whose newest complete checkpoint is used, or else the one it resumed from. */
function checkpointFolderOf({ lastCheckpoint, settings }: MembershipState): string {
  return lastCheckpoint === null ? settings.resumePath : dirname(lastCheckpoint);
}

/** Returns the rank that has trained furthest, or −1 when no rank has weights. */
function furthestRank(chosen: readonly Candidate[]): number {
  const furthest = Math.max(
    ...chosen.map(({ waitingReport }) => (waitingReport.hasState ? waitingReport.batches : -1)),
  );
  return chosen.findIndex(({ waitingReport }) => waitingReport.hasState && waitingReport.batches === furthest);
}

/** Returns the ranks that lack the weights of the furthest rank. */
function laggingRanks(chosen: readonly Candidate[]): number[] {
  const furthest = chosen[furthestRank(chosen)]?.waitingReport;
  return chosen.flatMap(({ waitingReport: { hasState, step, batches } }, rank) =>
    hasState && step === furthest?.step && batches === furthest.batches ? [] : [rank],
  );
}

function compareLexicographic(a: readonly number[], b: readonly number[]): number {
  const at = a.findIndex((value, index) => value !== b[index]);
  return at < 0 || (a[at] as number) < (b[at] as number) ? -1 : 1;
}

/** Counts the workers, including those that start or reconnect. `isEnough` also counts pending restarts. */
export function countWorkers(state: MembershipState, nowMs: number): { numHere: number; isEnough: boolean } {
  const { settings, health } = state;
  const present = state.members.filter(
    (member) => !member.isLeaving && member.finished === null && !isAside(state, member, nowMs),
  );
  // A restart counts unless its slot is quarantined, or it is overdue by `waitMs`.
  const restarting = state.restarts.filter(
    ({ slot, atMs }) =>
      nowMs >= quarantinedUntilMs(health, placeOf({ slot, host: '' })) && nowMs - atMs < settings.waitMs,
  );
  return { numHere: present.length, isEnough: present.length + restarting.length >= settings.minWorkers };
}
