// With a sharded head, each rank has class weights that no other has. While all shards exist, the workers of the next
// generation fetch their rows from the holders. The loss of a shard sends all back to the last checkpoint.
import type { ControlBodies } from '@circlet/protocol';
import { hasWeightsOf } from './members.ts';
import { type Candidate, isInGeneration, type MembershipState, type MemberState } from './state.ts';

type Shard = NonNullable<ControlBodies['available']['shard']>;

/** Returns the user's limits on the number of workers, narrowed to the numbers that can hold the head. */
export function workerRange(state: MembershipState): { min: number; max: number } {
  const { settings, tooFewForHead = 0, numClasses = Infinity } = state;
  const max = Math.min(settings.maxWorkers, settings.hasShardedHead ? numClasses : Infinity);
  return { min: Math.max(settings.minWorkers, tooFewForHead + 1), max };
}

/** Tells whether this many workers have larger shards than any that have trained. */
export function hasLargerShards(
  { settings, fewestTrained = settings.numWorkers }: MembershipState,
  size: number,
): boolean {
  return settings.hasShardedHead && size < fewestTrained;
}

/** Returns the workers that have all shards of the furthest step, in the order of the classes. It is empty if one is missing. */
export function findHolders(workers: readonly Candidate[]): Candidate[] {
  const reports = workers.map(({ waitingReport }) => waitingReport).filter(({ hasState }) => hasState);
  const [furthest] = reports.sort((a, b) => b.batches - a.batches);
  const current = workers.filter((worker) => hasWeightsOf(worker, furthest));
  // A leaver may still have a shard of which a newcomer has a copy.
  current.sort((a, b) => Number(a.isLeaving) - Number(b.isLeaving));
  return coverHead(current, ({ waitingReport: { shard } }) => (shard == null ? [] : [shard]));
}

/** Returns one worker for each shard of some division of the head, or none. Earlier workers are preferred. */
function coverHead<T>(workers: readonly T[], shardsOf: (worker: T) => readonly Shard[]): T[] {
  const divisions = new Map<number, Map<number, T>>();
  for (const worker of workers) {
    for (const { rank, size } of shardsOf(worker)) {
      const holders = divisions.get(size) ?? new Map<number, T>();
      if (rank < size && !holders.has(rank)) divisions.set(size, holders.set(rank, worker));
    }
  }
  const [, holders = []] = [...divisions].find(([size, { size: numHeld }]) => numHeld === size) ?? [];
  return [...holders].sort(([a], [b]) => a - b).map(([, worker]) => worker);
}

/** Tells whether these members may still have all shards. One that has not left its generation may have its old or its new one. */
export function mayHoldWholeHead(state: MembershipState, members: readonly MemberState[] = state.members): boolean {
  const { holders = [], members: peers = [] } = state.prepared ?? {};
  const oldShards = new Map(holders.map((holder, rank) => [holder, { rank, size: holders.length }]));
  const shardsOf = (member: MemberState): Shard[] => {
    const { rank, ready, waitingReport: report, quarantinedUntilMs } = member;
    if (quarantinedUntilMs > 0 || isRestoring(state, member)) return [];
    if (!isInGeneration(member)) return report?.hasState === true && report.shard != null ? [report.shard] : [];
    const old = ready === null ? oldShards.get(rank) : undefined;
    return [{ rank, size: peers.length }, ...(old === undefined ? [] : [old])];
  };
  return coverHead(members, shardsOf).length > 0;
}

/** Tells whether the loss of a member would send the run back to its last checkpoint. */
export function isShardNeeded(state: MembershipState, member: MemberState): boolean {
  if (!state.settings.hasShardedHead || !state.hasTrained || !mayHoldWholeHead(state)) return false;
  const others = state.members.filter(({ id }) => id !== member.id);
  return !mayHoldWholeHead(state, others);
}

/** Tells whether a rank may be building the trainer for its shard, which blocks its event loop. */
export function isRebuilding({ settings }: MembershipState, member: MemberState): boolean {
  return settings.hasShardedHead && isInGeneration(member) && member.ready === null;
}

/** Tells whether a rank is still to take its shard from a checkpoint. Until then it may hold that of its former rank. */
export function isRestoring(state: MembershipState, member: MemberState): boolean {
  return state.prepared?.purpose === 'start' && isRebuilding(state, member);
}

/**
 * Orders workers so that few rows move. They keep the order of the shards that they had. If the number of shards stays,
 * each keeps its rank, and with it its compiled graphs, and new workers fill the free ranks.
 *
 * @param formerRanks - The workers that had the shards, with gaps for those that are gone.
 */
export function arrange(workers: readonly Candidate[], formerRanks: readonly (Candidate | undefined)[]): Candidate[] {
  const next = new Set(workers);
  const former = new Set(formerRanks);
  const newcomers = workers.filter((worker) => !former.has(worker));
  const staying = formerRanks.map((worker) => (worker !== undefined && next.has(worker) ? worker : undefined));
  const keepsSize = workers.length === formerRanks.length;
  return [...staying.flatMap((worker) => worker ?? (keepsSize ? newcomers.shift() : undefined) ?? []), ...newcomers];
}
