// Evaluates an index by leave-one-out: each of its own items acts as a query (a probe) against the others.
// Copies of a probe's image are left out too, because they would match it perfectly.
import { matchFingerprints } from '@circlet/data/copies';
import type { IndexItem, Match } from './contract.ts';
import { isTinyFace } from './regions.ts';
import { type LabelScore, MIN_DISTANCE, NEIGHBOURS, scoreLabels } from './score-labels.ts';
import type { SampledItem, Store, StoredModel } from './store.ts';

/** What an item finds when it is the query. */
export interface ProbeResult {
  readonly item: IndexItem;
  /** The score of the other photos of its label, or null if there are none. */
  readonly own: number | null;
  /** The scores of the likeliest other labels, highest first, each with its nearest item. */
  readonly rivals: readonly (LabelScore & { readonly nearest: Match })[];
  /** The nearest item of any label. */
  readonly nearest: Match | undefined;
  /** A copy of the image that has another label. */
  readonly conflict: Match | undefined;
}

/** A batch of probes blocks the event loop, so it has at most this many probes and about this many multiplications. */
const [MAX_BATCH_PROBES, MAX_BATCH_PRODUCTS] = [16, 2 ** 30];

/** Queries an index of `count` items with a sample of them. Tiny faces are left out, as probes and as neighbours. */
export async function runProbes(
  store: Store,
  model: StoredModel,
  items: readonly SampledItem[],
  count: number,
  signal?: AbortSignal,
): Promise<ProbeResult[]> {
  const sample = items.filter((item) => !isTinyFace(item));
  const results: ProbeResult[] = [];
  const batchSize = Math.min(MAX_BATCH_PROBES, Math.ceil(MAX_BATCH_PRODUCTS / (count * model.dimension)));
  for (let first = 0; first < sample.length; first += batchSize) {
    const batch = sample.slice(first, first + batchSize);
    const found = await neighboursOf(store, model, batch, { skipsOwnLabel: false });
    // If most of a probe's neighbours have its own label, a second search leaves that label out to find its rivals.
    const numRivals = batch.map(({ label }, at) => found[at]?.others.filter((match) => match.label !== label).length);
    const crowded = batch.filter((_, at) => (numRivals[at] as number) < NEIGHBOURS / 2);
    const foundRivals = await neighboursOf(store, model, crowded, { skipsOwnLabel: true });
    const queries = batch.map((probe, at) => {
      const { others, copies } = found[at] as Neighbours;
      const rivals = foundRivals[crowded.indexOf(probe)];
      const except = [probe, ...copies, ...(rivals?.copies ?? [])].map(({ id }) => id);
      return { vector: probe.vector, label: probe.label, neighbours: [...others, ...(rivals?.others ?? [])], except };
    });
    const scores = await scoreLabels(store, model, queries);
    for (const [at, { vector: _vector, ...item }] of batch.entries()) {
      const [{ neighbours }, labels] = [queries[at] as (typeof queries)[number], scores[at] as LabelScore[]];
      const nearestOf = (label: string): Match => neighbours.find((match) => match.label === label) as Match;
      results.push({
        item,
        own: labels.find(({ label }) => label === item.label)?.similarity ?? null,
        rivals: labels
          .filter(({ label }) => label !== item.label)
          .map((score) => ({ ...score, nearest: nearestOf(score.label) })),
        nearest: neighbours[0],
        conflict: found[at]?.copies.find(({ label }) => label !== item.label),
      });
    }
    signal?.throwIfAborted();
  }
  return results;
}

interface Neighbours {
  readonly copies: Match[];
  readonly others: Match[];
}

async function neighboursOf(
  store: Store,
  model: StoredModel,
  probes: readonly SampledItem[],
  { skipsOwnLabel }: { readonly skipsOwnLabel: boolean },
): Promise<Neighbours[]> {
  if (probes.length === 0) return [];
  const queries = probes.map(({ vector, label }) => (skipsOwnLabel ? { vector, exceptLabel: label } : { vector }));
  const found = await store.nearest(model, queries, NEIGHBOURS);
  // A fingerprint is a tiny thumbnail. Items whose fingerprints match get the same number in `originalOf`.
  const fingerprints = await store.fingerprints([...probes, ...found.flat()].map(({ id }) => id));
  const originals = await matchFingerprints(Buffer.concat([...fingerprints.values()]));
  const originalOf = new Map([...fingerprints.keys()].map((id, at) => [id, originals[at]]));
  return probes.map((probe, at) => {
    // A probe without a fingerprint gets -1, which matches no other item.
    const original = originalOf.get(probe.id) ?? -1;
    const matches = (found[at] as Match[]).filter((match) => match.id !== probe.id && !isTinyFace(match));
    const isCopy = ({ id, similarity }: Match): boolean =>
      similarity >= 1 - MIN_DISTANCE || originalOf.get(id) === original;
    return { copies: matches.filter(isCopy), others: matches.filter((match) => !isCopy(match)) };
  });
}
