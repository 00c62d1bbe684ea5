// Clusters embeddings, and chooses the similarity threshold from the data:
// 1. A burst of near-copies becomes one point, so that it weighs as much as a single frame.
// 2. A rough clustering shows how similar two different things get by chance, which is the threshold.
// 3. The points are clustered down to that threshold.
import { setImmediate } from 'node:timers/promises';
import { keyedRandom } from '@circlet/data';
import { addTo, averageLinkage, type Graph, graphOf, voteOnClusters } from './cluster-rows.ts';
import type { Pause } from './neighbour-graph.ts';
import { dot } from './score-labels.ts';

interface GroupVectorsOptions {
  /** The photo of each vector. Two vectors of one photo never share a group. */
  readonly photos?: readonly number[] | undefined;
  /** The mean cosine similarity down to which clusters merge. By default, it is chosen from the vectors. */
  readonly threshold?: number | undefined;
  /** Receives the threshold that is used. */
  readonly onThreshold?: ((threshold: number) => void) | undefined;
  readonly signal?: AbortSignal | undefined;
}

/** The frames of a burst are this fraction of the way from the lowest similarities to 1. */
const BURST_FRACTION = 0.9;
/** A neighbour votes from this fraction of the way from the threshold to 1, since one neighbour is weak evidence. */
const VOTE_FRACTION = 0.12;
const NUM_PAIRS = 50_000;
const YIELD_INTERVAL_MS = 100;

/** Returns the groups of unit vectors as lists of rows, the largest first. A doubtful row is in none. */
export async function groupVectors(
  vectors: readonly Float32Array[],
  { photos = [...vectors.keys()], threshold: given, onThreshold, signal }: GroupVectorsOptions = {},
): Promise<number[][]> {
  // To choose a threshold takes a pair, and something to tell it from.
  if (vectors.length < (given === undefined ? 3 : 2)) return [];
  const pause = periodicPause(signal);
  const photosOfRows = photos.map((photo) => [photo]);
  const frames = await graphOf(vectors, photosOfRows, pause);
  const randomScores = randomPairs(vectors).map(({ similarity }) => similarity);
  const lowest = quantile(randomScores, 0.02);

  const burstThreshold = Math.max(lerp(lowest, 1, BURST_FRACTION), given ?? -1);
  const bursts = await averageLinkage(frames, burstThreshold, pause);
  const graph = await graphOfBursts(frames, bursts, pause);

  const threshold = given ?? (await chanceSimilarity(graph, lowest, pause));
  onThreshold?.(threshold);
  const merged = await averageLinkage(graph, threshold, pause);
  const clusters = await voteOnClusters(graph, merged, lerp(threshold, 1, VOTE_FRACTION), pause);
  return clusters
    .map((points) => points.flatMap((point) => bursts[point] as number[]).sort((a, b) => a - b))
    .filter(({ length }) => length > 1)
    .sort((a, b) => b.length - a.length || (a[0] as number) - (b[0] as number));
}

/** A burst's vector is its mean, which is not normalised, so that it is as similar to others as its frames are. */
async function graphOfBursts(frames: Graph, bursts: readonly number[][], pause: Pause): Promise<Graph> {
  if (bursts.length === frames.vectors.length) return frames;
  const means = bursts.map((rows) => {
    const [first, ...others] = rows.map((row) => frames.vectors[row] as Float32Array) as [Float32Array];
    return others.length === 0 ? first : others.reduce(addTo, first.slice()).map((sum) => sum / rows.length);
  });
  const photos = bursts.map((rows) => rows.flatMap((row) => frames.photos[row] as number[]));
  return await graphOf(means, photos, pause);
}

/** The rough threshold lies this fraction of the way from the lowest similarities to 1. */
const ROUGH_FRACTION = 0.37;
/** Its distance is at most this many times the usual one to the nearest neighbour, which keeps look-alikes apart. */
const MAX_NEIGHBOUR_DISTANCES = 3.25;
/** Similarities have a longer tail than the normal distribution, by this factor. */
const TAIL_FACTOR = 1.15;
const MIN_CLASSES = 3;

/** Estimates how similar the nearest wrong class gets. Pairs from two rough clusters count as negative pairs. */
async function chanceSimilarity(graph: Graph, lowest: number, pause: Pause): Promise<number> {
  const nearestScores = graph.similarities.map(([nearest = 0]) => nearest);
  const neighbourDistance = 1 - quantile(nearestScores, 0.5);
  const rough = Math.max(lerp(lowest, 1, ROUGH_FRACTION), 1 - MAX_NEIGHBOUR_DISTANCES * neighbourDistance);
  const classes = await averageLinkage(graph, rough, pause);
  const clusters = await voteOnClusters(graph, classes, rough, pause);
  const clusterOf = new Map(clusters.flatMap((rows, at) => rows.map((row) => [row, at])));
  const negatives = randomPairs(graph.vectors)
    .filter(({ a, b }) => clusterOf.get(a) !== clusterOf.get(b))
    .map(({ similarity }) => similarity);
  if (negatives.length === 0) return rough;

  const median = quantile(negatives, 0.5);
  // Even the cosines of random unit vectors deviate by 1 / √D.
  const minDeviation = (1 - median) / Math.sqrt((graph.vectors[0] as Float32Array).length);
  // The largest of n normal values lies about √(2 ln n) deviations above their median, which is 3 for 100 classes.
  const numDeviations = TAIL_FACTOR * Math.sqrt(2 * Math.log(Math.max(MIN_CLASSES, classes.length)));
  const byChance = median + numDeviations * Math.max(deviation(negatives), minDeviation);
  return Math.min(byChance, lerp(lowest, 1, BURST_FRACTION));
}

function randomPairs(vectors: readonly Float32Array[]): { a: number; b: number; similarity: number }[] {
  const random = keyedRandom(0);
  const count = vectors.length;
  return Array.from({ length: Math.min(NUM_PAIRS, 10 * count * (count - 1)) }, () => {
    const a = random.below(count);
    const b = (a + 1 + random.below(count - 1)) % count;
    return { a, b, similarity: dot(vectors[a] as Float32Array, vectors[b] as Float32Array) };
  });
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
