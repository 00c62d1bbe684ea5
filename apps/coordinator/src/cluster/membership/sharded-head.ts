// With a sharded head, each rank has class weights that no other has. Other workers can get them only from a checkpoint,
// so a drained generation saves one, and the loss of a rank sends all back to the last one.
import { hasWeightsOf } from './members.ts';
import { type Candidate, isInGeneration, type MembershipState, type MemberState } from './state.ts';

/** The drained workers wait this long for their checkpoint. It then counts as failed. */
const SAVE_MS = 600_000;

/** Returns the user's limits on the number of workers, narrowed to the numbers that can hold the head. */
export function workerRange(state: MembershipState): { min: number; max: number } {
  const { settings, tooFewForHead = 0, numClasses = Infinity } = state;
  const max = Math.min(settings.maxWorkers, settings.hasShardedHead ? numClasses : Infinity);
  return { min: Math.max(settings.minWorkers, tooFewForHead + 1), max };
}

/** Tells whether these are the ranks of the last generation, and can go on with the shards that they have. */
export function holdWholeHead(state: MembershipState, workers: readonly Candidate[]): boolean {
  const [{ min, max }, size] = [workerRange(state), workers.length];
  const isCurrent = (one: Candidate): boolean => one.rank >= 0 && hasWeightsOf(one, workers[0]?.waitingReport);
  return size === state.prepared?.members.length && size >= min && size <= max && workers.every(isCurrent);
}

/** Tells whether a checkpoint holds the current step, so that restoring it loses nothing. */
export function isStepSaved({ lastSave, step }: MembershipState): boolean {
  return lastSave?.step === step && lastSave.isSaved;
}

/** Tells whether rank 0 is still writing the checkpoint of a drained generation. */
export function isSaving({ phase, lastSave, step, members, sinceMs }: MembershipState, nowMs: number): boolean {
  const hasWriter = members.some(({ rank }) => rank === 0);
  return phase === 'draining' && hasWriter && lastSave?.step !== step && nowMs - sinceMs < SAVE_MS;
}

/** Tells whether a rank is still to take its shard from a checkpoint. Until then it may hold that of its former rank. */
export function isRestoring({ settings, prepared }: MembershipState, member: MemberState): boolean {
  return settings.hasShardedHead && prepared?.source === -1 && isInGeneration(member) && member.ready === null;
}

/** Orders workers so that each keeps its rank, and with it its compiled graphs. New ones fill the free ranks in turn. */
export function keepRanks(workers: readonly Candidate[]): Candidate[] {
  const byRank = new Map(workers.map((worker) => [worker.rank, worker]));
  const newcomers = workers.filter(({ rank }) => rank < 0);
  return workers.flatMap((_, rank) => byRank.get(rank) ?? newcomers.shift() ?? []);
}
