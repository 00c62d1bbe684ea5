// A generation is a process group with fixed members. Between two generations, each worker sends a `waitingReport` with
// its step and whether it has weights. These functions choose the next members from those reports. For example, rank 1
// of 3 crashes, and the others report steps 41 and 40. They become ranks 0 and 1 of the next generation, and the second
// copies the weights of the first. A worker may be asked to leave, or the whole run to stop. A slot is the index of a
// worker that the coordinator started itself, and a rank or slot of −1 means none.
import { dirname } from 'node:path';
import type { ControlBodies } from '@circlet/protocol';
import { concludeIfFinished, endStopWithoutWeights, onStop } from './ending.ts';
import { folderState, isWriting } from './former-writer.ts';
import { trackGrowth } from './growing.ts';
import { hasWeights, hasWeightsOf, isCandidate } from './members.ts';
import { type Lineup, nextGeneration } from './next-generation.ts';
import { quarantinedUntilMs, placeOf } from './quarantine.ts';
import { hasLargerShards, workerRange } from './sharded-head.ts';
import {
  andThen,
  type Candidate,
  type Decision,
  isInGeneration,
  isPreparing,
  isUrgent,
  log,
  type MembershipState,
  type MemberState,
  send,
} from './state.ts';

/** Forms the next generation once all members have left the last one. It returns a state and effects. */
export function formIfPossible(state: MembershipState, nowMs: number): Decision {
  const isBetweenGenerations =
    state.phase === 'forming' || state.phase === 'draining' || isPreparing(state, 'handOver');
  // A candidate that is disconnected could join as soon as it is back, but a leaver or a stop waits only for weights.
  const isAwaited = (member: MemberState): boolean =>
    // A stop with nothing to save waits only for rank 0, which may be writing a checkpoint.
    (isInGeneration(member) && (state.isStopTooLate !== true || member.rank === 0)) ||
    (member.isDisconnected && isCandidate(member) && (hasWeights(member) || !isUrgent(state)));
  if (!isBetweenGenerations || state.members.some(isAwaited)) return { state, effects: [] };
  // If one worker has finished, all have done the last step, and the others were only delayed while exiting.
  if (state.members.some(({ finished }) => finished !== null)) return concludeIfFinished(state);
  return formFromCandidates(withLastWeightsAdmitted(state, nowMs), nowMs);
}

/** Ends the quarantine of workers that have the last copy of the weights, because the other copies were lost since. */
function withLastWeightsAdmitted(state: MembershipState, nowMs: number): MembershipState {
  const holders = state.members.filter(hasWeights);
  if (holders.some(({ quarantinedUntilMs }) => quarantinedUntilMs <= nowMs)) return state;
  const members = state.members.map((member) => (hasWeights(member) ? { ...member, quarantinedUntilMs: 0 } : member));
  return { ...state, members };
}

function formFromCandidates(state: MembershipState, nowMs: number): Decision {
  const chosen = candidatesOf(state, nowMs).slice(0, workerRange(state).max);
  const leaving = state.members.filter(({ isLeaving, waitingReport }) => isLeaving && waitingReport !== null);
  const form = (decision: Decision, { ranks, holders: all }: Lineup): Decision => {
    // A replicated head needs a donor only if no rank has the weights.
    const holders = state.settings.hasShardedHead || !ranks.some(hasWeights) ? all : ranks;
    const free = leaving.filter((one) => !holders.includes(one as Candidate));
    const released = andThen(decision, (next) => release(next, free));
    return andThen(released, (next) => prepare(next, nowMs, { ranks, holders }));
  };
  // The first generation waits for all of the run's workers, and later ones only for the minimum.
  if (!state.hasTrained && chosen.length < state.settings.numWorkers) return onTooFewToStart(state, leaving);
  if (!state.hasTrained) return form({ state, effects: [] }, { ranks: chosen, holders: [] });
  const next = nextGeneration(state, nowMs, chosen);
  switch (next.kind) {
    case 'form':
      return form(trackGrowth(state, next.ranks, nowMs), next);
    case 'stop':
      return form({ state: { ...state, stopping: true, cause: next.reason }, effects: [] }, next);
    case 'wait':
      return release({ ...state, phase: 'forming', tooFewForHead: next.tooFewForHead ?? state.tooFewForHead }, leaving);
    case 'end':
      return endStopWithoutWeights({ ...state, phase: 'forming' }, nowMs);
  }
}

/** Keeps waiting for workers, unless one with a slot leaves: before training starts, it would not be restarted. */
function onTooFewToStart(state: MembershipState, leaving: readonly MemberState[]): Decision {
  const isIrreplaceable = state.settings.restartsWorkers && leaving.some(({ join }) => join.slot >= 0);
  if (isIrreplaceable) return onStop(state, 'a worker was asked to leave, and without it there are too few');
  return release(state, leaving);
}

/** Lists the workers that can join the next generation: those with weights first, then by rank, slot and arrival. */
export function candidatesOf(state: MembershipState, nowMs: number): Candidate[] {
  const eligible = state.members
    .filter(isCandidate)
    .filter((member) => !member.isLeaving && !member.isDisconnected && !isQuarantined(state, member, nowMs));
  const noneLast = (index: number): number => (index < 0 ? Number.MAX_SAFE_INTEGER : index);
  // The sort is stable, and the members are in the order of their arrival.
  return eligible.sort(
    (a, b) =>
      Number(hasWeights(b)) - Number(hasWeights(a)) ||
      noneLast(a.rank) - noneLast(b.rank) ||
      noneLast(a.join.slot) - noneLast(b.join.slot),
  );
}

/** A quarantine bans a worker for a while. One that has not trained yet also inherits the ban of its slot or host. */
export function isQuarantined({ health }: MembershipState, member: MemberState, nowMs: number): boolean {
  if (nowMs < member.quarantinedUntilMs) return true;
  return !member.hasTrained && nowMs < quarantinedUntilMs(health, placeOf(member.join));
}

/** Dismisses leavers once they write no checkpoint. `dismissedSlots` keeps their slots until their processes have exited. */
export function release(state: MembershipState, leavers: readonly MemberState[]): Decision {
  const leaving = leavers.filter((member) => !isWriting(member));
  if (leaving.length === 0) return { state, effects: [] };
  const ids = leaving.map(({ id }) => id);
  const members = state.members.filter(({ id }) => !ids.includes(id));
  const reason = 'it was asked to leave';
  // A donor is named by the rank that it has trained with.
  const trainedRank = (rank: number): number =>
    isPreparing(state, 'handOver') ? (state.prepared?.holders?.indexOf(rank) ?? -1) : rank;
  const slots = leaving.filter(({ refusal }) => refusal === undefined).map(({ join }) => join.slot);
  return {
    state: { ...state, members, dismissedSlots: [...state.dismissedSlots, ...slots] },
    effects: leaving.flatMap(({ id, rank, refusal, join: { host, pid } }) =>
      refusal === undefined
        ? [
            send(id, 'goodbye', {}),
            log('worker left', { rank: trainedRank(rank), host, pid, joined: members.length, reason }),
          ]
        : [send(id, 'refused', refusal)],
    ),
  };
}

/** Dismisses the leavers that have stayed outside the generation to finish a checkpoint. */
export function releaseWriters(state: MembershipState): Decision {
  const isOutside = (member: MemberState): boolean => member.isLeaving && member.rank < 0 && isCandidate(member);
  return release(state, state.phase === 'forming' ? [] : state.members.filter(isOutside));
}

/** Starts a generation: assigns the ranks, and tells each member who its peers are and where to get the weights. */
function prepare(state: MembershipState, nowMs: number, { ranks, holders: needed }: Lineup): Decision {
  const generation = state.generation + 1;
  const { hasShardedHead, shares, allowsChangedImages } = state.settings;
  const workers = ranks.length;
  const chosen = [...new Set([...ranks, ...needed])];
  const holders = hasShardedHead ? needed : [];
  const rankOf = new Map(chosen.map(({ id }, rank) => [id, rank]));
  const peers = chosen.map(({ join: { host, pid }, waitingReport: { endpoints } }, rank) => ({
    rank,
    host,
    pid,
    endpoints,
  }));
  const hasDonors = chosen.length > workers;
  const members = state.members.map((member) => {
    const rank = rankOf.get(member.id) ?? -1;
    if (rank < 0) return { ...member, rank };
    // A worker drops an outdated shard as it enters a generation.
    const isOutdated = member.isOutdated && !hasShardedHead;
    return {
      ...member,
      rank,
      isOutdated,
      waitingReport: null,
      ready: null,
      hasSettled: false,
      activity: 'forming the group',
    };
  });
  const start = startingPoint(state, chosen, hasShardedHead ? holders : chosen);
  const folder = folderState({ ...state, members });
  const prepared = {
    generation,
    purpose: purposeOf(state, start, hasDonors),
    members: peers.slice(0, workers),
    ...start,
    ...(holders.length > 0 && { holders: holders.map(({ id }) => rankOf.get(id) as number) }),
    ...(holders.length > 0 && hasLargerShards(state, workers) && { hasLargerShards: true }),
    ...(hasDonors && { donors: peers.slice(workers) }),
    ...((folder.isBusy || folder.savedStep > 0) && { folder }),
    ...(state.data && { data: state.data }),
    ...(allowsChangedImages && { allowsChangedImages }),
    ...(shares && { shares }),
  };
  // The ledger gets the source rank's steps and is flushed before this state is saved, because a coordinator that takes
  // over will not ask for these steps again.
  const waitingReport = chosen[prepared.source]?.waitingReport;
  const updateLedger: Decision['effects'] =
    waitingReport === undefined ? [] : [{ kind: 'account', waitingReport }, { kind: 'record' }];
  const before = holders.length || (state.prepared?.members.length ?? workers);
  const hasFailedHandOver = holders.length === 0 && state.prepared?.purpose === 'handOver';
  const isResharded = hasShardedHead && state.hasTrained && (workers !== before || hasDonors || hasFailedHandOver);
  // `isStepSaved` says that no step is lost.
  const resharding = { workers, before, reason: state.cause, isStepSaved: holders.length > 0 };
  return {
    state: { ...state, phase: 'preparing', generation, prepared, members, sinceMs: nowMs },
    effects: [
      ...updateLedger,
      ...(isResharded ? [log('head resharded', resharding)] : []),
      ...chosen.map(({ id }, rank) => send(id, 'prepare', { ...prepared, rank })),
      ...(hasDonors
        ? []
        : [log('generation formed', { generation, workers, reason: formationReason(state, prepared) })]),
    ],
  };
}

function purposeOf(
  { stopping }: MembershipState,
  { source }: StartingPoint,
  hasDonors: boolean,
): ControlBodies['prepare']['purpose'] {
  if (hasDonors) return 'handOver';
  if (stopping) return 'save';
  return source < 0 ? 'start' : 'continue';
}

type StartingPoint = Pick<ControlBodies['prepare'], 'step' | 'batches' | 'source' | 'receivers' | 'resumePath'>;

/**
 * Decides where training continues. The lagging ranks copy the weights of the furthest one. If they cannot, `source` is
 * −1 and all take the weights and step from the newest checkpoint at `resumePath`, if any. Unlike `step`, `batches` counts
 * skipped batches too.
 *
 * @param usable - The workers whose weights count. With a sharded head, only its holders' do.
 */
function startingPoint(
  state: MembershipState,
  chosen: readonly Candidate[],
  usable: readonly Candidate[],
): StartingPoint {
  const { settings, lastCheckpoint } = state;
  const reports = chosen.map(({ waitingReport }) => waitingReport);
  const withWeights = new Set(usable.filter(hasWeights));
  const [furthest] = [...withWeights].map(({ waitingReport }) => waitingReport).sort((a, b) => b.batches - a.batches);
  if (furthest === undefined) {
    const resumePath = lastCheckpoint === null ? settings.resumePath : dirname(lastCheckpoint);
    return { step: 0, batches: 0, source: -1, receivers: [], resumePath };
  }
  const { step, batches } = furthest;
  const receivers = chosen.flatMap((member, rank) =>
    withWeights.has(member) && hasWeightsOf(member, furthest) ? [] : [rank],
  );
  return { step, batches, source: reports.indexOf(furthest), receivers, resumePath: '' };
}

function formationReason(state: MembershipState, { source, resumePath }: StartingPoint): string {
  const why = state.cause || 'all expected workers have joined';
  if (!state.hasTrained || source >= 0) return why;
  const start = resumePath === '' ? 'the beginning' : 'the last checkpoint';
  return `${why}; weights were lost, so training restarts from ${start}`;
}

/** Counts the workers, including those that start or reconnect. `isEnough` also counts pending restarts. */
export function countWorkers(state: MembershipState, nowMs: number): { numHere: number; isEnough: boolean } {
  const { settings, health } = state;
  const present = state.members.filter(
    (member) => !member.isLeaving && member.finished === null && !isQuarantined(state, member, nowMs),
  );
  // A restart counts unless its slot is quarantined, or it is overdue by `waitMs`.
  const restarting = state.restarts.filter(
    ({ slot, atMs }) =>
      nowMs >= quarantinedUntilMs(health, placeOf({ slot, host: '' })) && nowMs - atMs < settings.waitMs,
  );
  return { numHere: present.length, isEnough: present.length + restarting.length >= workerRange(state).min };
}
