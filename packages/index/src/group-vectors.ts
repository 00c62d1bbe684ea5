// Clusters embeddings, and chooses the similarity threshold from the data:
// 1. It clusters a sample roughly, and treats the clusters as pseudo-classes.
// 2. It whitens all vectors by the clusters' centres, which damps the directions that many classes share.
// 3. It estimates the highest similarity that a negative pair, one of two classes, reaches by chance.
// 4. It clusters all vectors with that threshold.
//
// A row is a vector's index, and a `Graph` holds the vectors with their nearest neighbours. `clusterRows` takes two
// similarity thresholds: clusters join above `merge`, and a neighbour draws a row into its cluster above `vote`.
import { setImmediate } from 'node:timers/promises';
import { keyedRandom } from '@circlet/data';
import { addTo, clusterRows, type Graph, graphOf } from './cluster-rows.ts';
import type { Pause } from './neighbour-graph.ts';
import { dot } from './score-labels.ts';

interface GroupVectorsOptions {
  /** The photo of each vector. Two vectors of one photo never share a group. */
  readonly photos?: readonly number[] | undefined;
  readonly signal?: AbortSignal | undefined;
}

type Pair = readonly [number, number];

const [SAMPLE_ROWS, SAMPLE_PAIRS] = [5000, 50_000];
/** One neighbour is less evidence than a cluster's mean, so `vote` lies this fraction of the way from `merge` to 1. */
const VOTE_FRACTION = 0.14;
const MS_PER_TURN = 100;

/** Returns the groups of unit vectors as lists of rows, the largest first. A doubtful row is in none. */
export async function groupVectors(
  vectors: readonly Float32Array[],
  { photos = [...vectors.keys()], signal }: GroupVectorsOptions = {},
): Promise<number[][]> {
  // A group needs a pair, and something to tell it from.
  if (vectors.length < 3) return [];
  const pause = periodicPause(signal);
  const random = keyedRandom(0);
  const sampled = [...vectors.keys()].filter(() => random.unit() * vectors.length < SAMPLE_ROWS);
  const sampleOf = <Value>(values: readonly Value[]): Value[] => sampled.map((row) => values[row] as Value);
  const pairs = Array.from({ length: SAMPLE_PAIRS }, (): Pair => [
    random.below(sampled.length),
    random.below(sampled.length),
  ]);
  const sample = sampleOf(vectors);
  const rough = await roughClusters(await graphOf(sample, sampleOf(photos), pause), pairs, pause);

  const dimension = (vectors[0] as Float32Array).length;
  const centres = rough.map((rows) =>
    unit(rows.map((row) => sample[row] as Float32Array).reduce(addTo, new Float32Array(dimension))),
  );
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
const MIN_POSITIVE_FRACTION = 0.7;
/** A cluster with more than this share of the sample dominates it. */
const HUGE_SHARE = 0.4;

async function roughClusters(graph: Graph, pairs: readonly Pair[], pause: Pause): Promise<number[][]> {
  const low = quantile(similaritiesOf(pairs, graph.vectors), 0.02);
  // If few classes occur twice, even nearest neighbours are negatives, so the estimate needs a floor.
  const high = Math.max(typicalPositive(graph), lerp(low, 1, MIN_POSITIVE_FRACTION));
  const vote = lerp(low, high, ROUGH_VOTE_FRACTION);
  const fine = await clusterRows(graph, { merge: lerp(low, high, ROUGH_MERGE_FRACTION), vote }, pause);
  // A class that dominates the sample stays whole, or the pairs between its pieces would pass for typical negatives.
  const coarse = await clusterRows(graph, { merge: vote, vote }, pause);
  const huge = coarse.filter(({ length }) => length > HUGE_SHARE * graph.vectors.length);
  const taken = new Set(huge.flat());
  return [...huge, ...fine.map((rows) => rows.filter((row) => !taken.has(row))).filter(({ length }) => length > 0)];
}

/** Whitening halves the variance of a direction that has this many times the mean variance. */
const HALVED_VARIANCE = 8;
/** It does not halve a direction with less than this share of the total variance. */
const MIN_HALVED_SHARE = 1 / 48;
/** With far fewer clusters than this, a direction belongs to one class, and is hardly whitened. */
const PRIOR_CLUSTERS = 50;

/**
 * Shrinks the directions that many of the centres share. Each cluster counts once, because whitening by all vectors would
 * shrink the direction of a huge class, and split it.
 *
 * The centres X [C, D] have the regularized covariance I + weight · XᵀX = LLᵀ, and a vector v is whitened to L⁻¹v.
 */
async function whitened(
  vectors: readonly Float32Array[],
  centres: readonly Float32Array[],
  pause: Pause,
): Promise<Float32Array[]> {
  const centres_DC = Array.from(vectors[0] as Float32Array, (_, axis) =>
    Float32Array.from(centres, (centre) => centre[axis] as number),
  );
  // A direction with the share s of the variance has it divided by about 1 + s / halvedShare.
  const halvedShare = Math.max(HALVED_VARIANCE / centres_DC.length, MIN_HALVED_SHARE);
  const weight = 1 / halvedShare / (centres.length + PRIOR_CLUSTERS);
  const factor = await choleskyFactor(centres_DC, weight, pause);
  const result: Float32Array[] = [];
  for (const vector of vectors) {
    await pause();
    result.push(unit(solveInPlace(factor, vector.slice())));
  }
  return result;
}

/** A lower triangular matrix L. `lower[i]` holds the i entries of row i that precede `diagonal[i]`. */
interface Triangular {
  readonly lower: Float32Array[];
  readonly diagonal: number[];
}

/** Factors A = I + weight · XᵀX into LLᵀ, row by row. Row i solves L[:i, :i] · row = A[i, :i]. */
async function choleskyFactor(columns: readonly Float32Array[], weight: number, pause: Pause): Promise<Triangular> {
  const factor: Triangular = { lower: [], diagonal: [] };
  for (const [i, column] of columns.entries()) {
    await pause();
    const rowOfA = Float32Array.from(columns.slice(0, i), (other) => weight * dot(column, other));
    const row = solveInPlace(factor, rowOfA);
    factor.lower.push(row);
    factor.diagonal.push(Math.sqrt(1 + weight * dot(column, column) - dot(row, row)));
  }
  return factor;
}

/** Computes L⁻¹ · values by forward substitution. `dot` stops at the end of its first argument. */
function solveInPlace({ lower, diagonal }: Triangular, values: Float32Array): Float32Array {
  for (let i = 0; i < values.length; i++) {
    values[i] = ((values[i] as number) - dot(lower[i] as Float32Array, values)) / (diagonal[i] as number);
  }
  return values;
}

/** A smaller collection gets the threshold for this many classes. */
const MIN_CLASSES = 10;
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
    if (performance.now() - lastYieldMs < MS_PER_TURN) return;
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

function unit(vector: Float32Array): Float32Array {
  const length = Math.sqrt(dot(vector, vector));
  return vector.map((value) => value / length);
}
