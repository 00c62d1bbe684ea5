/**
 * Stands in for a model's weights, as the chain of steps that produced them. Two replicas are equal if their chains
 * are.
 */
export interface Replica {
  /** An ID that is small enough for a tensor. The initial weights have 0. */
  readonly id: number;
  readonly before: Replica | null;
  /** The number of applied steps. */
  readonly step: number;
  /** The index of the last applied batch, or −1. */
  readonly batch: number;
  /** The run and generation that computed the last step's gradients. */
  readonly run: number;
  readonly generation: number;
  /** Whether a current member of the run applied the step, and not only a worker that had been dropped. */
  isWitnessed: boolean;
}

/** Interns replicas, so that the same step gives the same object on every worker. */
export interface History {
  readonly fresh: Replica;
  at(id: number): Replica;
  after(before: Replica, step: Pick<Replica, 'batch' | 'run' | 'generation'>): Replica;
}

export function trainingHistory(): History {
  const fresh: Replica = { id: 0, before: null, step: 0, batch: -1, run: 0, generation: 0, isWitnessed: true };
  const all: Replica[] = [fresh];
  const known = new Map<string, Replica>();
  return {
    fresh,
    at(id) {
      const replica = all[id];
      if (replica === undefined) throw new Error(`expected one of ${all.length} replicas, got ${id}`);
      return replica;
    },
    after(before, { batch, run, generation }) {
      const key = `${before.id} ${batch} ${run} ${generation}`;
      let replica = known.get(key);
      if (replica === undefined) {
        replica = { id: all.length, before, step: before.step + 1, batch, run, generation, isWitnessed: false };
        all.push(replica);
        known.set(key, replica);
      }
      return replica;
    },
  };
}

/** Returns whether a replica is `origin` or descends from it. */
export function isFrom(replica: Replica, origin: Replica): boolean {
  for (let one: Replica | null = replica; one !== null; one = one.before) {
    if (one === origin) return true;
    if (one.step <= origin.step) return false;
  }
  return false;
}
