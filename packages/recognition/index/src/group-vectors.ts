// Clusters embeddings, and chooses the similarity threshold from the data:
// 1. It clusters a sample roughly, and treats the clusters as pseudo-classes.
// 2. It whitens all vectors by the clusters' centres, which damps the directions that many classes share.
// 3. It estimates the highest similarity that a negative pair (two vectors of different classes) reaches by chance.
// 4. It clusters all vectors with that threshold.
//
// A row is a vector's index, and a `Graph` holds the vectors with their nearest neighbours. `clusterRows` takes two
// similarity thresholds: clusters join above `merge`, and a neighbour draws a row into its cluster above `vote`.
import { setImmediate } from 'node:timers/promises';
import { keyedRandom } from '@circlet/data';
import { addTo, clusterRows, type Graph, graphOf } from './cluster-rows.ts';
import type { Pause } from './neighbour-graph.ts';
import { dot } from './score-labels.ts';
import { unit, whitened } from './whiten-by-centres.ts';

interface GroupVectorsOptions {
  /** The photo of each vector. Two vectors of one photo never share a group. */
  readonly photos?: readonly number[] | undefined;
  readonly signal?: AbortSignal | undefined;
}

/** Two positions in the sample. */
type Pair = readonly [number, number];

const [SAMPLE_ROWS, SAMPLE_PAIRS] = [5000, 50_000];
/** The final `vote` lies this fraction of the way from `merge` to 1, since one neighbour is weak evidence. */
const VOTE_FRACTION = 0.14;
const YIELD_INTERVAL_MS = 100;

/** Returns the groups of unit vectors as lists of rows, the largest first. A doubtful row is in none. */
export async function groupVectors(
  vectors: readonly Float32Array[],
  { photos = [...vectors.keys()], signal }: GroupVectorsOptions = {},
): Promise<number[][]> {
  // A group needs a pair, and something to tell it from.
  if (vectors.length < 3) return [];
  const pause = periodicPause(signal);
  const random = keyedRandom(0);
  // Each row is sampled with the probability SAMPLE_ROWS / vectors.length.
  const sampledRows = [...vectors.keys()].filter(() => random.unit() * vectors.length < SAMPLE_ROWS);
  const sampleOf = <Value>(values: readonly Value[]): Value[] => sampledRows.map((row) => values[row] as Value);
  const pairs = Array.from({ length: SAMPLE_PAIRS }, (): Pair => [
    random.below(sampledRows.length),
    random.below(sampledRows.length),
  ]);
  const sample = sampleOf(vectors);
  const rough = await roughClusters(await graphOf(sample, sampleOf(photos), pause), pairs, pause);

  const centres = rough.map((rows) => centreOf(rows, sample));
  const graph = await graphOf(await whitened(vectors, centres, pause), photos, pause);

  // Pairs from two rough clusters count as negative pairs.
  const clusterOf = new Map(rough.flatMap((rows, at) => rows.map((row) => [row, at])));
  const negativePairs = pairs.filter(([a, b]) => clusterOf.get(a) !== clusterOf.get(b));
  const rawScores = similaritiesOf(negativePairs, sample);
  const whitenedScores = similaritiesOf(negativePairs, sampleOf(graph.vectors));
  // This is the Good–Turing estimate of the classes that the sample missed, from its rate of singletons.
  const numUnseen = rough.filter(({ length }) => length === 1).length * (vectors.length / sample.length - 1);
  const merge = mergeThreshold(graph, rawScores, whitenedScores, rough.length + numUnseen);

  const clusters = await clusterRows(graph, { merge, vote: lerp(merge, 1, VOTE_FRACTION) }, pause);
  return clusters.filter(({ length }) => length > 1).sort((a, b) => b.length - a.length);
}

/** The rough thresholds lie these fractions of the way from the lowest similarities to that of a positive pair. */
const [ROUGH_MERGE_FRACTION, ROUGH_VOTE_FRACTION] = [0.8, 0.65];
/** The similarity of a positive pair is taken to lie at least this fraction of the way from the lowest ones to 1. */
const MIN_POSITIVE_FRACTION = 0.7;
/** A cluster with more than this share of the sample dominates it. */
const HUGE_SHARE = 0.4;

/** If similarities range from 0 (`low`) to 0.8 (`high`), clusters merge above 0.64, and neighbours vote above 0.52. */
async function roughClusters(graph: Graph, pairs: readonly Pair[], pause: Pause): Promise<number[][]> {
  const low = quantile(similaritiesOf(pairs, graph.vectors), 0.02);
  // If few classes occur twice, even nearest neighbours are negatives, so the estimate needs a floor.
  const high = Math.max(typicalPositive(graph), lerp(low, 1, MIN_POSITIVE_FRACTION));
  const vote = lerp(low, high, ROUGH_VOTE_FRACTION);
  const fine = await clusterRows(graph, { merge: lerp(low, high, ROUGH_MERGE_FRACTION), vote }, pause);
  // A class that dominates the sample stays whole, or the pairs between its pieces would pass for typical negatives.
  const coarse = await clusterRows(graph, { merge: vote, vote }, pause);
  const huge = coarse.filter(({ length }) => length > HUGE_SHARE * graph.vectors.length);
  const rowsOfHuge = new Set(huge.flat());
  const others = fine.map((rows) => rows.filter((row) => !rowsOfHuge.has(row))).filter(({ length }) => length > 0);
  return [...huge, ...others];
}

/** A smaller collection gets the threshold for this many classes. */
const MIN_CLASSES = 10;
/** The threshold lies at most this fraction of the way from the negatives' median to 1. */
const MAX_MERGE_FRACTION = 0.9;

/** Estimates how similar the nearest wrong class gets, from the scores of negative pairs before and after whitening. */
function mergeThreshold(graph: Graph, rawScores: number[], whitenedScores: number[], numClasses: number): number {
  const dimension = (graph.vectors[0] as Float32Array).length;
  // The largest of n normal values lies about √(2 ln n) deviations above their median, which is 3 for 100 classes.
  const numDeviations = Math.sqrt(2 * Math.log(Math.max(MIN_CLASSES, numClasses)));
  const median = quantile(whitenedScores, 0.5);
  // Even the cosines of random unit vectors deviate by 1 / √D.
  const minDeviation = (1 - median) / Math.sqrt(dimension);
  const byChance = median + numDeviations * Math.max(deviation(whitenedScores), minDeviation);
  // Families of classes, such as one brand's cartons, leave a tail that the whitened deviation underestimates.
  const halfwayToPositives = lerp(median, typicalPositive(graph), 0.5);
  const byFamilies = Math.min(median + numDeviations * deviation(rawScores), halfwayToPositives);
  const ceiling = lerp(median, 1, MAX_MERGE_FRACTION);
  return Math.min(ceiling, Math.max(byChance, byFamilies));
}

/** Returns a function for long loops to await. It throws after an abort, and regularly yields to the event loop. */
function periodicPause(signal: AbortSignal | undefined): Pause {
  let lastYieldMs = performance.now();
  return async () => {
    signal?.throwIfAborted();
    if (performance.now() - lastYieldMs < YIELD_INTERVAL_MS) return;
    await setImmediate();
    lastYieldMs = performance.now();
  };
}

/** Returns the upper quartile of the similarities to the nearest neighbour. The lower ones may be those of negatives. */
function typicalPositive({ similarities }: Graph): number {
  return quantile(
    similarities.map(([nearest = 0]) => nearest),
    0.75,
  );
}

function centreOf(rows: readonly number[], vectors: readonly Float32Array[]): Float32Array {
  const zeros = new Float32Array((vectors[0] as Float32Array).length);
  return unit(rows.map((row) => vectors[row] as Float32Array).reduce(addTo, zeros));
}

function similaritiesOf(pairs: readonly Pair[], vectors: readonly Float32Array[]): number[] {
  return pairs.map(([a, b]) => dot(vectors[a] as Float32Array, vectors[b] as Float32Array));
}

function lerp(from: number, to: number, fraction: number): number {
  return from + fraction * (to - from);
}

function quantile(values: readonly number[], fraction: number): number {
  return Float32Array.from(values).sort()[Math.floor(fraction * values.length)] ?? 0;
}

function deviation(values: readonly number[]): number {
  const mean = values.reduce((sum, value) => sum + value / values.length, 0);
  return Math.sqrt(values.reduce((sum, value) => sum + (value - mean) ** 2 / values.length, 0));
}
