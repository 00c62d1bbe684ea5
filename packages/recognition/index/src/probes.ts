// Evaluates an index by leave-one-out: each of its own items acts as a query (a probe) against the others.
// Copies of a probe's image are left out too, because they would match it perfectly.
// A label's score is the probe's cosine to a weighted mean of that label's photos. A rival is any label but its own.
import type { IndexItem, Match } from './contract.ts';
import { type CopyTest, copyTest } from './copies.ts';
import { isTinyFace } from './regions.ts';
import { type LabelQuery, type LabelScore, MIN_DISTANCE, NEIGHBOURS, scoreLabels } from './score-labels.ts';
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
  const testAmong = copyTest(store);
  const batchSize = Math.min(MAX_BATCH_PROBES, Math.ceil(MAX_BATCH_PRODUCTS / (count * model.dimension)));
  for (let first = 0; first < sample.length; first += batchSize) {
    const batch = sample.slice(first, first + batchSize);
    const queries = await queriesFor(store, model, batch, testAmong);
    const scores = await scoreLabels(store, model, queries);
    results.push(...queries.map((query, at) => resultOf(query, scores[at] as LabelScore[])));
    signal?.throwIfAborted();
  }
  return results;
}

interface ProbeQuery extends LabelQuery {
  readonly probe: SampledItem;
  readonly copies: readonly Match[];
}

/** Finds each probe's neighbours, whose labels will be scored, and the items to leave out of the scores (`except`). */
async function queriesFor(
  store: Store,
  model: StoredModel,
  probes: readonly SampledItem[],
  testAmong: CopyTest,
): Promise<ProbeQuery[]> {
  const firstSearch = await neighboursOf(store, model, probes, testAmong, { skipsOwnLabel: false });
  // A label with many photos can fill all of a probe's neighbours. A second search without it then finds the rivals.
  const numRivals = ({ probe, others }: Neighbours): number => others.filter((one) => one.label !== probe.label).length;
  const withFewRivals = firstSearch.filter((found) => numRivals(found) < NEIGHBOURS / 2).map(({ probe }) => probe);
  const secondSearch = await neighboursOf(store, model, withFewRivals, testAmong, { skipsOwnLabel: true });
  return firstSearch.map(({ probe, copies, others }) => {
    const more = secondSearch.find((found) => found.probe === probe) ?? { copies: [], others: [] };
    const neighbours = [...others, ...more.others];
    const except = [probe, ...copies, ...more.copies].map(({ id }) => id);
    return { probe, copies, vector: probe.vector, label: probe.label, neighbours, except };
  });
}

function resultOf({ probe, neighbours, copies }: ProbeQuery, scores: readonly LabelScore[]): ProbeResult {
  const { vector: _vector, ...item } = probe;
  const nearestOf = (label: string): Match => neighbours.find((match) => match.label === label) as Match;
  const rivalScores = scores.filter(({ label }) => label !== item.label);
  return {
    item,
    own: scores.find(({ label }) => label === item.label)?.similarity ?? null,
    rivals: rivalScores.map((score) => ({ ...score, nearest: nearestOf(score.label) })),
    nearest: neighbours[0],
    conflict: copies.find(({ label }) => label !== item.label),
  };
}

/** A probe's nearest items, divided into the copies of its image and all others. */
interface Neighbours {
  readonly probe: SampledItem;
  readonly copies: Match[];
  readonly others: Match[];
}

async function neighboursOf(
  store: Store,
  model: StoredModel,
  probes: readonly SampledItem[],
  testAmong: CopyTest,
  { skipsOwnLabel }: { readonly skipsOwnLabel: boolean },
): Promise<Neighbours[]> {
  if (probes.length === 0) return [];
  const queries = probes.map(({ vector, label }) => (skipsOwnLabel ? { vector, exceptLabel: label } : { vector }));
  const found = await store.nearest(model, queries, NEIGHBOURS);
  const areCopies = await testAmong([...probes, ...found.flat()]);
  const results: Neighbours[] = [];
  for (const [at, probe] of probes.entries()) {
    const result: Neighbours = { probe, copies: [], others: [] };
    for (const match of found[at] as Match[]) {
      if (match.id === probe.id || isTinyFace(match)) continue;
      const isCopy = match.similarity >= 1 - MIN_DISTANCE || (await areCopies(probe, match));
      result[isCopy ? 'copies' : 'others'].push(match);
    }
    results.push(result);
  }
  return results;
}
