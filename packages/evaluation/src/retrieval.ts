import { averagePrecision } from './average-precision.ts';
import {
  type LabelledEmbeddings,
  assertOnePerEmbedding,
  positionsByLabel,
  type UnitEmbeddings,
  unitEmbeddings,
} from './embeddings.ts';
import { EvaluationInputError } from './errors.ts';
import { positiveRanks } from './positive-ranks.ts';
import { type BlockOptions, forEachQuery } from './similarity.ts';

/** Labelled embeddings, optionally with the camera of each image. */
interface EmbeddingsWithCameras extends LabelledEmbeddings {
  /**
   * The camera of each image, for both queries and gallery or for neither. A query then ignores the gallery entries that share its class
   * and its camera, as in re-identification.
   */
  readonly cameras?: ArrayLike<number>;
}

export interface RetrievalOptions extends EmbeddingsWithCameras, BlockOptions {
  /** The gallery to search, as in In-Shop. By default each query searches the other queries, as in CUB, Cars and SOP. */
  readonly gallery?: EmbeddingsWithCameras;
  /** Further values of K for `recallAt`, which always has 1, 2, 4 and 8. */
  readonly ks?: readonly number[];
}

export interface RetrievalScores {
  readonly protocol: 'retrieval';
  /** The fraction of queries whose nearest neighbor has their class. */
  readonly recallAt1: number;
  readonly recallAt2: number;
  readonly recallAt4: number;
  readonly recallAt8: number;
  /** The fraction of queries with a match among the K nearest neighbors, by K. */
  readonly recallAt: Readonly<Record<number, number>>;
  /** The mean over queries of the average precision, which averages the precision at each match in the gallery. */
  readonly map: number;
  /** MAP@R (Musgrave et al., ECCV 2020) sums the precision at each match in the top R, and divides by R. */
  readonly mapAtR: number;
  /** The mean fraction of the R nearest neighbors that have the query's class. */
  readonly rPrecision: number;
  /** The number of queries that the metrics average over. */
  readonly numQueries: number;
  readonly numGallery: number;
  /** Queries left out because the gallery has no entry of their class. */
  readonly numLoneQueries: number;
  readonly numZeroEmbeddings: number;
  /** Sentences by topic that say how the metrics were computed. */
  readonly conventions: Readonly<Record<string, string>>;
}

/**
 * Computes Recall@K, mAP, MAP@R and R-precision of nearest-neighbor retrieval by cosine similarity.
 *
 * R is the number of other gallery entries of the query's class. A query is excluded from its own results by index, so exact
 * duplicates are handled correctly.
 *
 * @throws EvaluationInputError if no query has a match in the gallery
 * @example
 * const { recallAt1, mapAtR } = await evaluateRetrieval({ embeddings, dimension, labels });
 * recallAt1; // => 1
 */
export async function evaluateRetrieval(options: RetrievalOptions): Promise<RetrievalScores> {
  const queries = unitEmbeddings(options.embeddings, options.dimension);
  assertOnePerEmbedding(options.labels, queries.count, 'labels');
  const gallery = galleryOf(options, queries);
  const galleryLabels = options.gallery?.labels ?? options.labels;
  const searchesItself = options.gallery === undefined;
  const byLabel = positionsByLabel(galleryLabels);
  const ks = kList(options.ks);
  const { cameras } = options;
  const galleryCameras = searchesItself ? cameras : options.gallery?.cameras;
  if (cameras !== undefined || galleryCameras !== undefined) {
    assertOnePerEmbedding(cameras ?? [], queries.count, 'cameras of queries');
    assertOnePerEmbedding(galleryCameras ?? [], gallery.count, 'cameras of the gallery');
  }

  const hits = new Map(ks.map((k) => [k, 0]));
  const scratch = new Uint8Array(gallery.count);
  let [numQueries, sumMap, sumMapAtR, sumRPrecision] = [0, 0, 0, 0];
  await forEachQuery(queries, gallery, options, (query, row) => {
    const mates = byLabel.get(options.labels[query] ?? NaN) ?? [];
    const isLeftOut = (index: number): boolean =>
      (searchesItself && index === query) || (cameras !== undefined && galleryCameras?.[index] === cameras[query]);
    const positives = mates.filter((index) => !isLeftOut(index));
    if (positives.length === 0) return;
    const ranks = positiveRanks(row, positives, mates.filter(isLeftOut), scratch);
    numQueries += 1;
    for (const k of ks) if ((ranks[0] as number) <= k) hits.set(k, (hits.get(k) ?? 0) + 1);
    const r = positives.length;
    const inside = ranks.filter((rank) => rank <= r);
    sumRPrecision += inside.length / r;
    sumMap += averagePrecision(ranks).plain;
    // The i-th match has rank ranks[i − 1], at which the precision is i / rank.
    inside.forEach((rank, index) => (sumMapAtR += (index + 1) / rank / r));
  });
  if (numQueries === 0) {
    throw new EvaluationInputError(
      `retrieval needs a query whose class has another gallery entry, none of ${queries.count} has one; evaluate on classes of two images or more`,
    );
  }

  const recallAt = Object.fromEntries(ks.map((k) => [k, (hits.get(k) ?? 0) / numQueries])) as Record<number, number>;
  const recall = (k: number): number => recallAt[k] as number;
  return {
    protocol: 'retrieval',
    recallAt1: recall(1),
    recallAt2: recall(2),
    recallAt4: recall(4),
    recallAt8: recall(8),
    recallAt,
    map: sumMap / numQueries,
    mapAtR: sumMapAtR / numQueries,
    rPrecision: sumRPrecision / numQueries,
    numQueries,
    numGallery: gallery.count,
    numLoneQueries: queries.count - numQueries,
    numZeroEmbeddings: queries.numZero + (searchesItself ? 0 : gallery.numZero),
    conventions: {
      similarity: 'cosine; zero embeddings have similarity 0 to all',
      query: searchesItself
        ? 'every entry against all others, itself excluded by index'
        : 'queries against a separate gallery',
      ...(cameras !== undefined && { excluded: "gallery entries of the query's class and camera" }),
      loneQueries: 'left out of all means',
      ties: 'by gallery index, lowest first',
      map: 'plain: mean over hits of hits so far / rank, over the whole gallery',
      mapAtR:
        'R = gallery entries of the class without the query; precision at the hits among the R nearest, divided by R',
    },
  };
}

function galleryOf({ gallery }: RetrievalOptions, queries: UnitEmbeddings): UnitEmbeddings {
  if (gallery === undefined) return queries;
  const unit = unitEmbeddings(gallery.embeddings, gallery.dimension, 'gallery embedding');
  assertOnePerEmbedding(gallery.labels, unit.count, 'gallery labels');
  return unit;
}

function kList(further: readonly number[] = []): number[] {
  for (const k of further) {
    if (!Number.isInteger(k) || k < 1) throw new EvaluationInputError(`ks must be integers of at least 1, got ${k}`);
  }
  return [...new Set([1, 2, 4, 8, ...further])].sort((a, b) => a - b);
}
