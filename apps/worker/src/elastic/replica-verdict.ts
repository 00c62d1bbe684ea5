/** One rank's replica, which is its copy of the weights and optimizer state. Every rank has the same list of these. */
export interface ComparedReplica {
  readonly rank: number;
  /** Equal replicas have equal fingerprints. */
  readonly fingerprint: string;
  /** Whether the replica was repaired so recently that another divergence removes the rank from the run. */
  readonly wasHealedLately: boolean;
}

export type ReplicaVerdict =
  | { readonly kind: 'equal' }
  /** `ranks` receive the state of `source`, which belongs to the majority. */
  | { readonly kind: 'heal'; readonly ranks: readonly number[]; readonly source: number }
  /** `ranks` have diverged again, so they are removed from the run. */
  | { readonly kind: 'set aside'; readonly ranks: readonly number[] }
  /** No majority agrees. */
  | { readonly kind: 'undecided' };

/**
 * Decides which ranks have a wrong replica. The function is pure, so all ranks reach the same verdict.
 *
 * A replica counts as correct only if more than half of the ranks have it. Two workers that differ have no majority.
 */
export function judgeReplicas(replicas: readonly ComparedReplica[]): ReplicaVerdict {
  const counts = new Map<string, number>();
  for (const { fingerprint } of replicas) counts.set(fingerprint, (counts.get(fingerprint) ?? 0) + 1);
  if (counts.size <= 1) return { kind: 'equal' };
  const source = replicas.find(({ fingerprint }) => 2 * (counts.get(fingerprint) ?? 0) > replicas.length);
  if (source === undefined) return { kind: 'undecided' };
  const minority = replicas.filter(({ fingerprint }) => fingerprint !== source.fingerprint);
  const repeated = minority.filter(({ wasHealedLately }) => wasHealedLately);
  return repeated.length > 0
    ? { kind: 'set aside', ranks: repeated.map(({ rank }) => rank) }
    : { kind: 'heal', ranks: minority.map(({ rank }) => rank), source: source.rank };
}
