/** What all ranks know of one of them when replicas are compared. */
export interface ComparedReplica {
  readonly rank: number;
  /** Equal for equal replicas. */
  readonly fingerprint: string;
  /** Whether it was healed within the window in which a second difference is one too many. */
  readonly wasHealedLately: boolean;
}

export type ReplicaVerdict =
  | { readonly kind: 'equal' }
  /** `ranks` get the state of `source`, which most ranks have. */
  | { readonly kind: 'heal'; readonly ranks: readonly number[]; readonly source: number }
  /** `ranks` differ again: their hosts are not to be trusted. */
  | { readonly kind: 'set aside'; readonly ranks: readonly number[] }
  /** Nobody can say who is right. */
  | { readonly kind: 'undecided' };

/**
 * Decides from the replicas of all ranks that have one who is wrong. Pure, so that all ranks decide alike.
 *
 * Only more than half of them are believed: with two workers, or with three that all differ, nobody is.
 */
export function judgeReplicas(replicas: readonly ComparedReplica[]): ReplicaVerdict {
  const numBy = new Map<string, number>();
  for (const { fingerprint } of replicas) numBy.set(fingerprint, (numBy.get(fingerprint) ?? 0) + 1);
  if (numBy.size <= 1) return { kind: 'equal' };
  const source = replicas.find(({ fingerprint }) => 2 * (numBy.get(fingerprint) ?? 0) > replicas.length);
  if (source === undefined) return { kind: 'undecided' };
  const others = replicas.filter(({ fingerprint }) => fingerprint !== source.fingerprint);
  const again = others.filter(({ wasHealedLately }) => wasHealedLately);
  return again.length > 0
    ? { kind: 'set aside', ranks: again.map(({ rank }) => rank) }
    : { kind: 'heal', ranks: others.map(({ rank }) => rank), source: source.rank };
}
