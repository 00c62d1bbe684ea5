import { rowProduct, type UnitEmbeddings } from './embeddings.ts';
import { EvaluationInputError } from './errors.ts';
import { type Neighbours, nearestNeighbours } from './nearest-neighbours.ts';
import { assertSameDimension, type BlockOptions, forEachQuery } from './similarity.ts';

// Shapes: N = queries and gallery together, queries first; Q = queries, G = gallery.
// An image's encoding is a sparse vector [N] of weights on its neighbors, so a position in it is an image's index.
// The squared Euclidean distance of unit vectors is 2 − 2 · cosine. `smallest_N` holds each image's lowest cosine.

/** The options of k-reciprocal re-ranking (Zhong et al., CVPR 2017, section 3). The defaults are the paper's for Market-1501. */
export interface ReRanking {
  /** The size of the reciprocal neighborhood. Default: 20. */
  readonly k1?: number;
  /** The number of neighbors for local query expansion. 1 turns it off. Default: 6. */
  readonly k2?: number;
  /** The weight λ of the original distance in the final one. Default: 0.3. */
  readonly lambda?: number;
}

/** A sparse vector, as the ascending positions of its nonzero entries and their weights. */
interface SparseVector {
  readonly positions: Int32Array;
  readonly weights: Float64Array;
}

/**
 * Calls `visit` for each query with its negated re-ranked distances to the gallery. A distance is (1 − λ) times the
 * Jaccard distance of the k-reciprocal encodings, plus λ times the squared Euclidean distance divided by the query's
 * largest.
 *
 * The reference implementation keeps three N × N matrices. This one keeps one block of similarities, k1 + 1 neighbors
 * of each image, and sparse encodings of about k1 to 100 entries.
 *
 * @throws EvaluationInputError
 */
export async function forEachReRankedQuery(
  queries: UnitEmbeddings,
  gallery: UnitEmbeddings,
  options: BlockOptions & { readonly reRanking: ReRanking },
  visit: (query: number, row: Float32Array) => void,
): Promise<void> {
  const { k1, k2, lambda } = checkedReRanking(options.reRanking);
  const all = concatenate(queries, gallery);
  const neighbours = await nearestNeighbours(all, k1 + 1, options);
  const encodings = encode(all, neighbours, k1);
  const averaged =
    k2 === 1 ? encodings : encodings.map((_, index) => meanOf(nearestOf(neighbours, index, k2), encodings));
  const imagesByPosition = invertedIndex(averaged);
  await forEachQuery(queries, all, options, (query, similarities_N) => {
    const sumsOfMinima_N = sharedWeights(averaged[query] as SparseVector, averaged, imagesByPosition);
    const maxDistance = 2 - 2 * (neighbours.smallest_N[query] as number);
    const row = similarities_N.subarray(queries.count).map((similarity, index) => {
      const sumOfMinima = sumsOfMinima_N[queries.count + index] as number;
      // The Jaccard distance is 1 − Σmin / Σmax. Both encodings sum to 1, so Σmax = 2 − Σmin.
      const jaccard = 1 - sumOfMinima / (2 - sumOfMinima);
      // If all embeddings equal the query's, the largest distance is 0.
      const original = maxDistance > 0 ? Math.max(0, 2 - 2 * similarity) / maxDistance : 0;
      return -((1 - lambda) * jaccard + lambda * original);
    });
    visit(query, row);
  });
}

/** Fills in the defaults and validates the options. @throws EvaluationInputError */
export function checkedReRanking({ k1 = 20, k2 = 6, lambda = 0.3 }: ReRanking): Required<ReRanking> {
  for (const [name, value] of Object.entries({ k1, k2 })) {
    if (!Number.isInteger(value) || value < 1) {
      throw new EvaluationInputError(`reRanking.${name} must be an integer of at least 1, got ${value}`);
    }
  }
  if (k2 > k1 + 1) throw new EvaluationInputError(`reRanking.k2 must not exceed k1 + 1 = ${k1 + 1}, got ${k2}`);
  if (!(lambda >= 0 && lambda <= 1))
    throw new EvaluationInputError(`reRanking.lambda must lie from 0 to 1, got ${lambda}`);
  return { k1, k2, lambda };
}

function concatenate(queries: UnitEmbeddings, gallery: UnitEmbeddings): UnitEmbeddings {
  assertSameDimension(queries, gallery);
  const values = new Float32Array(queries.values.length + gallery.values.length);
  values.set(queries.values);
  values.set(gallery.values, queries.values.length);
  return {
    values,
    count: queries.count + gallery.count,
    dimension: queries.dimension,
    numZero: queries.numZero + gallery.numZero,
  };
}

/**
 * Computes each image's k-reciprocal encoding (Eq. 3 to 7). It weights the image's reciprocal neighbors, and those of a
 * neighbor that shares two thirds of them. The weights sum to 1.
 */
function encode(all: UnitEmbeddings, neighbours: Neighbours, k1: number): SparseVector[] {
  const halfK1 = roundHalfToEven(k1 / 2);
  const reciprocal = Array.from({ length: all.count }, (_, index) => reciprocalOf(neighbours, index, k1));
  const halfReciprocal = Array.from({ length: all.count }, (_, index) => reciprocalOf(neighbours, index, halfK1));
  return reciprocal.map((members, index) => {
    const memberSet = new Set(members);
    const expanded = new Set(members);
    for (const candidate of members) {
      const further = halfReciprocal[candidate] as number[];
      const numShared = further.filter((position) => memberSet.has(position)).length;
      if (numShared > (2 / 3) * further.length) further.forEach((position) => expanded.add(position));
    }
    const positions = Int32Array.from(expanded).sort();
    const maxDistance = 2 - 2 * (neighbours.smallest_N[index] as number);
    const weights = Float64Array.from(positions, (position) => {
      const distance = Math.max(0, 2 - 2 * rowProduct(all, index, position));
      return Math.exp(maxDistance > 0 ? -distance / maxDistance : 0);
    });
    const total = weights.reduce((sum, weight) => sum + weight, 0);
    return { positions, weights: weights.map((weight) => weight / total) };
  });
}

function nearestOf({ indices_NK, numNeighbours }: Neighbours, index: number, count: number): Int32Array {
  return indices_NK.subarray(index * numNeighbours, index * numNeighbours + Math.min(count, numNeighbours));
}

/** Returns the k-reciprocal neighbors (Eq. 2): those of an image's k + 1 nearest, itself included, that have it too. */
function reciprocalOf(neighbours: Neighbours, index: number, k: number): number[] {
  return [...nearestOf(neighbours, index, k + 1)].filter((other) =>
    nearestOf(neighbours, other, k + 1).includes(index),
  );
}

/** Averages the encodings of an image's nearest neighbors, itself included (local query expansion, Eq. 11). */
function meanOf(nearest: Int32Array, encodings: readonly SparseVector[]): SparseVector {
  const sums = new Map<number, number>();
  for (const index of nearest) {
    const { positions, weights } = encodings[index] as SparseVector;
    positions.forEach((position, k) => sums.set(position, (sums.get(position) ?? 0) + (weights[k] as number)));
  }
  const positions = Int32Array.from(sums.keys()).sort();
  const weights = Float64Array.from(positions, (position) => (sums.get(position) as number) / nearest.length);
  return { positions, weights };
}

/** Builds an inverted index from each position to the images whose encodings are nonzero there. */
function invertedIndex(encodings: readonly SparseVector[]): Map<number, number[]> {
  const imagesByPosition = new Map<number, number[]>();
  encodings.forEach(({ positions }, image) => {
    for (const position of positions) {
      const list = imagesByPosition.get(position);
      if (list === undefined) imagesByPosition.set(position, [image]);
      else list.push(image);
    }
  });
  return imagesByPosition;
}

/** Returns the numerator of Eq. 10, [N]: the summed elementwise minimum of the query's encoding and each image's. */
function sharedWeights(
  query: SparseVector,
  encodings: readonly SparseVector[],
  imagesByPosition: ReadonlyMap<number, readonly number[]>,
): Float64Array {
  const sumsOfMinima_N = new Float64Array(encodings.length);
  query.positions.forEach((position, k) => {
    const weight = query.weights[k] as number;
    for (const image of imagesByPosition.get(position) ?? []) {
      sumsOfMinima_N[image] =
        (sumsOfMinima_N[image] as number) + Math.min(weight, weightAt(encodings[image] as SparseVector, position));
    }
  });
  return sumsOfMinima_N;
}

/** Finds a weight by binary search. The vector must be nonzero at `position`. */
function weightAt({ positions, weights }: SparseVector, position: number): number {
  let [low, high] = [0, positions.length];
  while (low < high) {
    const middle = (low + high) >> 1;
    if ((positions[middle] as number) < position) low = middle + 1;
    else high = middle;
  }
  return weights[low] as number;
}

/** Rounds like `numpy.around`, which the authors' code calls: 2.5 gives 2, and 3.5 gives 4. */
function roundHalfToEven(value: number): number {
  const rounded = Math.round(value);
  return Math.abs(value % 1) === 0.5 && rounded % 2 !== 0 ? rounded - 1 : rounded;
}
