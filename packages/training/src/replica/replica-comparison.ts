import type { Group } from '@circlet/collective';
import type { Trainer } from '../trainer.ts';

/** Hashes of ranks' whole replicas, the same on every rank. */
export interface ReplicaComparison {
  readonly step: number;
  /** By rank, then by slice: 16 hexadecimal digits each; of a rank that is not compared, nothing. */
  readonly hashes: readonly (readonly string[])[];
}

/**
 * Hashes every slice. All ranks must call it, those that are compared at the same step.
 *
 * @param isCompared default: every rank
 */
export async function compareReplicas(
  trainer: Trainer,
  group: Group,
  signal?: AbortSignal,
  isCompared: (rank: number) => boolean = () => true,
): Promise<ReplicaComparison> {
  const { step, replica } = trainer;
  const counts = Array.from({ length: group.size }, (_, rank) => (isCompared(rank) ? 2 * replica.numSlices : 0));
  const own = new Int32Array(counts[group.rank] ?? 0);
  for (let at = 0; at < own.length; at += 2) own.set(await replica.hash(at / 2), at);
  const options = { name: 'replica hashes', lane: 'urgent', ...(signal === undefined ? {} : { signal }) } as const;
  const all = await group.allGather(own, counts, options);
  let at = 0;
  const next = (): string => hashText(all.subarray(at, (at += 2)));
  return { step, hashes: counts.map((length) => Array.from({ length: length / 2 }, next)) };
}

/** A hash as people read it: high word first. */
function hashText(hash: Int32Array): string {
  return [hash[1], hash[0]].map((word = 0) => (word >>> 0).toString(16).padStart(8, '0')).join('');
}
