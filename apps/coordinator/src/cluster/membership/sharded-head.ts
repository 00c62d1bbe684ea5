// With a sharded head, each rank has class weights that no other has. Other workers can get them only from a checkpoint,
// so a drained generation saves one, and the loss of a rank sends all back to the last one.
import type { Candidate, MembershipState, MemberState } from './state.ts';

/** The drained workers wait this long for their checkpoint. It then counts as failed. */
const SAVE_MS = 600_000;

/** Returns the user's limits on the number of workers, narrowed to the numbers that can hold the head. */
export function workerRange({ settings, tooFewForHead = 0, numClasses }: MembershipState): {
  min: number;
  max: number;
} {
  const maxShards = settings.hasShardedHead ? numClasses : undefined;
  return {
    min: Math.max(settings.minWorkers, tooFewForHead + 1),
    max: Math.min(settings.maxWorkers, maxShards ?? Infinity),
  };
}

/** Tells whether these are the ranks of the last generation, and can go on with the shards that they have. */
export function holdWholeHead(state: MembershipState, workers: readonly Candidate[]): boolean {
  const { min, max } = workerRange(state);
  const { step, batches } = workers[0]?.waitingReport ?? {};
  const isCurrent = ({ rank, waitingReport: own }: Candidate): boolean =>
    rank >= 0 && own.hasState && own.step === step && own.batches === batches;
  return (
    workers.length === state.prepared?.members.length &&
    workers.length >= min &&
    workers.length <= max &&
    workers.every(isCurrent)
  );
}

/** Tells whether a checkpoint holds the current step, so that restoring it loses nothing. */
export function isStepSaved({ lastSave, step }: MembershipState): boolean {
  return lastSave?.step === step && lastSave.isSaved;
}

/** Tells whether rank 0 is still writing the checkpoint of a drained generation. */
export function isSaving({ phase, lastSave, step, members, sinceMs }: MembershipState, nowMs: number): boolean {
  return (
    phase === 'draining' &&
    lastSave?.step !== step &&
    nowMs - sinceMs < SAVE_MS &&
    members.some(({ rank }) => rank === 0)
  );
}

/** Tells whether the last generation of a running job was told to take its shards from a checkpoint. */
export function restoresShards({ settings, hasTrained, prepared }: MembershipState): boolean {
  return settings.hasShardedHead && hasTrained && prepared?.source === -1;
}

/** Orders workers so that each keeps its rank, and with it its compiled graphs. New ones fill the free ranks in turn. */
export function keepRanks<M extends Pick<MemberState, 'rank'>>(workers: readonly M[], size: number): (M | undefined)[] {
  const byRank = new Map(workers.map((worker) => [worker.rank, worker]));
  const newcomers = workers.filter(({ rank }) => rank < 0);
  return Array.from({ length: size }, (_, rank) => byRank.get(rank) ?? newcomers.shift());
}
