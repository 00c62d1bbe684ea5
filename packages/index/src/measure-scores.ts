// Measures how an index would answer, by using its own items as queries (probes).
import { matchFingerprints } from '@circlet/data/copies';
import type { IndexModel, Match } from './contract.ts';
import type { SampledItem, Store } from './store.ts';

export interface Probe {
  /** The probes of one label share this number. The label itself is not stored, so that a removal leaves no trace. */
  readonly group: number;
  /** The similarity to the nearest item of another label: what the probe would score as a stranger. */
  readonly impostor: number | null;
  /** The similarity to the nearest other photo of its label. It is −1 if another label is nearer, and null if there is none. */
  readonly genuine: number | null;
}

export interface Scores {
  /** The store's `count` and `changes` when the scores were measured. */
  readonly count: number;
  readonly changes: number;
  readonly probes: readonly Probe[];
  /** The ids of the most similar two items that have different labels and are no copies. */
  readonly closest: readonly number[] | null;
  /** The ids of two copies of one image that have different labels. */
  readonly conflict: readonly number[] | null;
  /** The number of the probes' labels that the model was trained on. */
  readonly numTrained: number;
}

/** A batch of probes blocks the event loop, so it has at most this many probes and about this many multiplications. */
const [MAX_BATCH_PROBES, MAX_BATCH_PRODUCTS] = [32, 2 ** 30];
const NEIGHBOURS = 16;
/** Vectors this similar are the same, apart from rounding. */
const IDENTICAL = 1 - 1e-6;

/** Scores up to `numProbes` items against the whole index. A probe's copies count neither for nor against it. */
export async function measureScores(
  store: Store,
  model: IndexModel,
  numProbes: number,
  signal?: AbortSignal,
): Promise<Scores> {
  const { count: countBefore, changes } = await store.state();
  const sample = await store.sample(numProbes);
  // Items may have been added between the two calls, even to an empty index.
  const count = Math.max(countBefore, sample.length);
  const groups = new Map([...new Set(sample.map(({ label }) => label))].map((label, group) => [label, group]));
  const probes: Probe[] = [];
  let conflict: number[] | null = null;
  let [closest, highest]: [number[] | null, number] = [null, -Infinity];
  const batchSize = Math.min(MAX_BATCH_PROBES, Math.ceil(MAX_BATCH_PRODUCTS / (count * model.dimension)));
  for (let first = 0; first < sample.length; first += batchSize) {
    const batch = sample.slice(first, first + batchSize);
    const nearest = await neighbours(store, model, batch, false);
    const crowded = batch.filter(({ label }, at) => nearest[at]?.others.every((match) => match.label === label));
    const beyond = await neighbours(store, model, crowded, true);
    for (const [at, probe] of batch.entries()) {
      const { others, copies } = nearest[at] as Neighbours;
      const isOwn = ({ label }: Match): boolean => label === probe.label;
      const impostor = others.find((match) => !isOwn(match)) ?? beyond[crowded.indexOf(probe)]?.others[0];
      const [best] = others;
      const hasGenuine = best !== undefined && probe.labelSize > 1 + copies.filter(isOwn).length;
      probes.push({
        group: groups.get(probe.label) as number,
        impostor: impostor?.similarity ?? null,
        genuine: !hasGenuine ? null : isOwn(best) ? best.similarity : -1,
      });
      if (impostor !== undefined && impostor.similarity > highest)
        [closest, highest] = [[probe.id, impostor.id], impostor.similarity];
      const mislabelled = copies.find((match) => !isOwn(match));
      if (mislabelled !== undefined) conflict ??= [probe.id, mislabelled.id];
    }
    signal?.throwIfAborted();
  }
  const trained = (await model.trainedLabels?.(sample.map(({ label, digest }) => ({ label, digest })))) ?? [];
  return { count, changes, probes, closest, conflict, numTrained: trained.length };
}

interface Neighbours {
  readonly copies: Match[];
  readonly others: Match[];
}

async function neighbours(
  store: Store,
  model: IndexModel,
  probes: readonly SampledItem[],
  isOwnLabelLeftOut: boolean,
): Promise<Neighbours[]> {
  if (probes.length === 0) return [];
  const queries = probes.map(({ vector, label }) => (isOwnLabelLeftOut ? { vector, exceptLabel: label } : { vector }));
  const found = await store.nearest(model, queries, NEIGHBOURS);
  const fingerprints = await store.fingerprints([...probes, ...found.flat()].map(({ id }) => id));
  const originals = await matchFingerprints(Buffer.concat([...fingerprints.values()]));
  const originalOf = new Map([...fingerprints.keys()].map((id, at) => [id, originals[at]]));
  return probes.map((probe, at) => {
    const original = originalOf.get(probe.id) ?? -1;
    const matches = (found[at] as Match[]).filter(({ id }) => id !== probe.id);
    const isCopy = ({ id, similarity }: Match): boolean => similarity >= IDENTICAL || originalOf.get(id) === original;
    return { copies: matches.filter(isCopy), others: matches.filter((match) => !isCopy(match)) };
  });
}
