import type { Group } from '@circlet/collective';
import type { Trainer } from '../trainer.ts';

/** The hashes of each rank's replica. Every rank gets this table. */
export interface ReplicaComparison {
  readonly step: number;
  /** The hashes by rank and then by slice, each as 16 hexadecimal digits. A rank that is not compared has none. */
  readonly hashes: readonly (readonly string[])[];
}

/**
 * Hashes each rank's replica in slices (consecutive ranges of its values), and all-gathers the hashes. All ranks must
 * call it, and those that are compared must be at the same step.
 *
 * @param isCompared - Default: every rank is compared.
 */
export async function compareReplicas(
  trainer: Trainer,
  group: Group,
  signal?: AbortSignal,
  isCompared: (rank: number) => boolean = () => true,
): Promise<ReplicaComparison> {
  const { step, replica } = trainer;
  // Each hash is two 32-bit words.
  const counts = Array.from({ length: group.size }, (_, rank) => (isCompared(rank) ? 2 * replica.numSlices : 0));
  const local = new Int32Array(counts[group.rank] ?? 0);
  for (let offset = 0; offset < local.length; offset += 2) local.set(await replica.hash(offset / 2), offset);
  const options = { name: 'replica hashes', lane: 'urgent', ...(signal === undefined ? {} : { signal }) } as const;
  const all = await group.allGather(local, counts, options);
  let offset = 0;
  const nextHash = (): string => {
    offset += 2;
    return hashText(all.subarray(offset - 2, offset));
  };
  return { step, hashes: counts.map((length) => Array.from({ length: length / 2 }, nextHash)) };
}

/** Formats a hash in hexadecimal, with the high word first. */
function hashText(hash: Int32Array): string {
  return [hash[1], hash[0]].map((word = 0) => (word >>> 0).toString(16).padStart(8, '0')).join('');
}
