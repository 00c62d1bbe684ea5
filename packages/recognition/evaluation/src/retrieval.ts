import { averagePrecision } from './average-precision.ts';
import { EvaluationInputError } from './errors.ts';
import { positiveRanks } from './positive-ranks.ts';
import { forEachMatchedQuery, type RetrievalSearch } from './retrieval-search.ts';
import { type ClassSums, estimateOverClasses, MARGINS, queryTally } from './uncertainty.ts';

/** The CMC curve has this many ranks. */
const CMC_RANKS = 50;

export interface RetrievalOptions extends RetrievalSearch {
  /** Further values of K for `recallAt`, which always has 1, 2, 4 and 8, and with cameras also 5 and 10. */
  readonly ks?: readonly number[];
}

type Metric = 'recallAt1' | 'recallAt2' | 'recallAt4' | 'recallAt8' | 'map' | 'mapAtR' | 'rPrecision';
type ByMetric<T> = Readonly<Record<Metric, T> & Record<string, T>>;

export interface RetrievalScores {
  readonly protocol: 'retrieval';
  /** The fraction of queries whose nearest neighbor has their class. */
  readonly recallAt1: number;
  readonly recallAt2: number;
  readonly recallAt4: number;
  readonly recallAt8: number;
  /** Re-identification's rank-5 and rank-10 are given with cameras. */
  readonly recallAt5?: number;
  readonly recallAt10?: number;
  /** With cameras, the mean inverse negative penalty: a query's number of matches divided by the rank of its last match. */
  readonly minp?: number;
  /** The CMC curve, which is Recall@K for K from 1 to at most 50. */
  readonly cmcCurve: readonly number[];
  /** The fraction of queries with a match among the K nearest neighbors, by K. */
  readonly recallAt: Readonly<Record<number, number>>;
  /** The mean over queries of the average precision, which averages the precision at each match in the gallery. */
  readonly map: number;
  /** MAP@R (Musgrave et al., ECCV 2020) sums the precision at each match in the top R, and divides by R. */
  readonly mapAtR: number;
  /** The mean fraction of the R nearest neighbors that have the query's class. */
  readonly rPrecision: number;
  /** The half-width of each metric's 95% confidence interval over classes. Recall@K is named `recallAtK`. */
  readonly margins: ByMetric<number>;
  /** The sums of each class, with which {@link scoreDifference} compares two models. */
  readonly perClass: ByMetric<ClassSums>;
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
 * R is the number of other gallery entries of the query's class. A query is excluded from its own results by index, so a
 * copy of it counts as a match.
 *
 * @throws EvaluationInputError if no query has a match in the gallery
 * @example
 * const { recallAt1, mapAtR } = await evaluateRetrieval({ embeddings, dimension, labels });
 * recallAt1; // => 1
 */
export async function evaluateRetrieval(options: RetrievalOptions): Promise<RetrievalScores> {
  const searchesItself = options.gallery === undefined;
  const hasCameras = options.cameras !== undefined;
  const numGallery = (options.gallery ?? options).labels.length;
  const ks = kList([...(options.ks ?? []), ...(hasCameras ? [5, 10] : [])]);
  const tally = queryTally<string>();
  const rankingWorkspace = new Uint8Array(numGallery);
  const firstRanks: number[] = [];
  const numZeroEmbeddings = await forEachMatchedQuery(options, (query, similarities, positives, ignored) => {
    // These are the positives' ascending ranks, from 1, in a gallery without the ignored entries.
    const ranks = positiveRanks(similarities, positives, ignored, rankingWorkspace);
    firstRanks.push(ranks[0] as number);
    const r = positives.length;
    const ranksInTopR = ranks.filter((rank) => rank <= r);
    tally.add(options.labels[query] as number, {
      ...Object.fromEntries(ks.map((k) => [`recallAt${k}`, Number((ranks[0] as number) <= k)])),
      map: averagePrecision(ranks).plain, // This is the usual AP, as opposed to the trapezoidal one.
      // The i-th match has rank ranks[i − 1], at which the precision is i / rank.
      mapAtR: ranksInTopR.reduce((total, rank, index) => total + (index + 1) / rank, 0) / r,
      rPrecision: ranksInTopR.length / r,
      minp: r / (ranks.at(-1) as number),
    });
  });
  const numQueries = firstRanks.length;
  if (numQueries === 0) {
    throw new EvaluationInputError(
      `retrieval needs a query whose class has another gallery entry, none of ${options.labels.length} has one; evaluate on classes of two images or more`,
    );
  }

  const numLoneQueries = options.labels.length - numQueries;
  const metrics = [...ks.map((k) => `recallAt${k}`), 'map', 'mapAtR', 'rPrecision', ...(hasCameras ? ['minp'] : [])];
  const byMetric = <T>(valueOf: (sums: ClassSums) => T) =>
    Object.fromEntries(metrics.map((metric) => [metric, valueOf(tally.byClass(metric))])) as ByMetric<T>;
  const means = byMetric((sums) => estimateOverClasses(sums).mean);
  const recall = (k: number): number => means[`recallAt${k}`] as number;
  const cmcAt = (k: number): number => firstRanks.filter((rank) => rank <= k).length / numQueries;
  return {
    protocol: 'retrieval',
    recallAt1: recall(1),
    recallAt2: recall(2),
    recallAt4: recall(4),
    recallAt8: recall(8),
    ...(hasCameras && { recallAt5: recall(5), recallAt10: recall(10), minp: means['minp'] as number }),
    cmcCurve: Array.from({ length: Math.min(CMC_RANKS, numGallery) }, (_, index) => cmcAt(index + 1)),
    recallAt: Object.fromEntries(ks.map((k) => [k, recall(k)])),
    map: means.map,
    mapAtR: means.mapAtR,
    rPrecision: means.rPrecision,
    margins: byMetric((sums) => estimateOverClasses(sums).margin),
    perClass: byMetric((sums) => sums),
    numQueries,
    numGallery,
    numLoneQueries,
    numZeroEmbeddings,
    conventions: {
      similarity: 'cosine; zero embeddings have similarity 0 to all',
      query: searchesItself
        ? 'every entry against all others, itself excluded by index'
        : 'queries against a separate gallery',
      ...(hasCameras && { excluded: "gallery entries of the query's class and camera" }),
      loneQueries: 'left out of all means',
      ...(numLoneQueries > 0 && {
        leftOut: `${numLoneQueries} of the ${options.labels.length} queries have no match, and are not scored`,
      }),
      ties: 'by gallery index, lowest first',
      map: 'plain: mean over hits of hits so far / rank, over the whole gallery',
      mapAtR:
        'R = gallery entries of the class without the query; precision at the hits among the R nearest, divided by R',
      margins: MARGINS,
    },
  };
}

/**
 * Returns by how much one model beats another on the same images. The comparison is paired by class, so its `margin`
 * (95% confidence) is usually much smaller than that of either score.
 *
 * @throws EvaluationInputError if the scores are of different queries
 * @example
 * const scores = await evaluateRetrieval({ embeddings, dimension, labels });
 * scoreDifference(scores, scores, 'mapAtR').difference; // => 0
 */
export function scoreDifference(
  first: Pick<RetrievalScores, 'perClass'>,
  second: Pick<RetrievalScores, 'perClass'>,
  metric: Metric,
): { readonly difference: number; readonly margin: number; readonly standardError: number } {
  const [{ counts, sums }, other] = [first.perClass[metric], second.perClass[metric]];
  if (counts.join() !== other.counts.join()) {
    throw new EvaluationInputError('the two scores are of different queries; evaluate both models on the same images');
  }
  const differences = sums.map((total, at) => total - (other.sums[at] as number));
  const { mean, ...uncertainty } = estimateOverClasses({ counts, sums: differences });
  return { difference: mean, ...uncertainty };
}

function kList(further: readonly number[]): number[] {
  for (const k of further) {
    if (!Number.isInteger(k) || k < 1) throw new EvaluationInputError(`ks must be integers of at least 1, got ${k}`);
  }
  return [...new Set([1, 2, 4, 8, ...further])].sort((a, b) => a - b);
}
