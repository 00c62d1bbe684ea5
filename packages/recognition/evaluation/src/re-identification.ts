import { averagePrecision } from './average-precision.ts';
import { type LabelledEmbeddings, assertOnePerEmbedding, positionsByLabel, unitEmbeddings } from './embeddings.ts';
import { EvaluationInputError } from './errors.ts';
import { checkedReRanking, forEachReRankedQuery, type ReRanking } from './k-reciprocal.ts';
import { positiveRanks } from './positive-ranks.ts';
import { type BlockOptions, forEachQuery } from './similarity.ts';
import { rankChances } from './single-shot.ts';
import { estimateOverClasses, MARGINS, queryTally } from './uncertainty.ts';

/** Embeddings of people, with the camera that took each image. */
export interface CameraEmbeddings extends LabelledEmbeddings {
  /** Shape [N]: each image's camera ID. */
  readonly cameras: ArrayLike<number>;
}

export interface ReIdentificationOptions extends BlockOptions {
  readonly queries: CameraEmbeddings;
  readonly gallery: CameraEmbeddings;
  /** The label of gallery entries that every query ignores. Default: −1, as in Market-1501. */
  readonly junkLabel?: number;
  /** The ranks K of the cumulative matching characteristic (CMC). Default: 1, 5, 10 and 20. */
  readonly ks?: readonly number[];
  /** Applies k-reciprocal re-ranking, under which queries influence each other's results. Default: off. */
  readonly reRanking?: ReRanking;
  /**
   * Computes the CMC as the expectation over galleries with one random image per person, as in CUHK03's classic protocol. mAP and
   * mINP still use the whole gallery. Default: false.
   */
  readonly singleShot?: boolean;
}

export interface ReIdentificationScores {
  readonly protocol: 're-identification';
  /** The fraction of valid queries with a correct match in the top K, by K. */
  readonly cmc: Readonly<Record<number, number>>;
  /** The mean average precision, as fast-reid and torchreid compute it. */
  readonly map: number;
  /** The mean average precision by the trapezoidal rule, as Market-1501's MATLAB code computes it. It is lower than `map`. */
  readonly mapTrapezoid: number;
  /** The mean inverse negative penalty: a query's number of matches divided by the rank of its last match. */
  readonly minp: number;
  /** The half-width of each metric's 95% confidence interval over people. CMC@K is named `cmcK`. */
  readonly margins: Readonly<Record<string, number>>;
  readonly numValidQueries: number;
  /** The number of queries that are excluded because they have no match from another camera. */
  readonly numSkippedQueries: number;
  readonly numZeroEmbeddings: number;
  /** Sentences by topic that say how the metrics were computed. */
  readonly conventions: Readonly<Record<string, string>>;
}

/**
 * Computes CMC, mAP and mINP under Market-1501's single-query protocol. Each query ignores junk, and gallery entries that share
 * both its identity and its camera.
 *
 * @throws EvaluationInputError if no query has a match from another camera
 * @example
 * const queries = { embeddings: Float32Array.of(1, 0), dimension, labels: [0], cameras: [1] };
 * const gallery = { embeddings, dimension, labels, cameras: [1, 2, 1, 2] };
 * const { cmc, map } = await evaluateReIdentification({ queries, gallery });
 * cmc[1]; // => 1
 */
export async function evaluateReIdentification(options: ReIdentificationOptions): Promise<ReIdentificationScores> {
  const { junkLabel = -1, ks = [1, 5, 10, 20], reRanking, singleShot = false } = options;
  const queries = checkedUnitEmbeddings(options.queries, 'query');
  const gallery = checkedUnitEmbeddings(options.gallery, 'gallery');
  const byLabel = positionsByLabel(options.gallery.labels);
  const junk = byLabel.get(junkLabel) ?? [];
  const scratch = new Uint8Array(gallery.count);
  const tally = queryTally<string>();
  const highestK = Math.max(1, ...ks);
  const imagesOfOtherPeople = (label: number): number[][] =>
    [...byLabel].filter(([other]) => other !== label && other !== junkLabel).map(([, images]) => images);
  let numValid = 0;
  const scoreQuery = (query: number, similarities: Float32Array): void => {
    const label = options.queries.labels[query] ?? NaN;
    const camera = options.queries.cameras[query];
    const samePerson = label === junkLabel ? [] : (byLabel.get(label) ?? []);
    const positives = samePerson.filter((index) => options.gallery.cameras[index] !== camera);
    if (positives.length === 0) return;
    const sameCamera = samePerson.filter((index) => options.gallery.cameras[index] === camera);
    // These are the positives' ascending ranks, from 1, in a gallery without the junk and the same camera's matches.
    const ranks = positiveRanks(similarities, positives, [...junk, ...sameCamera], scratch);
    numValid += 1;
    // In a single-shot gallery the rank is random, and entry r is the probability of rank r + 1.
    const singleShotChances = singleShot
      ? rankChances(similarities, positives, imagesOfOtherPeople(label), highestK)
      : null;
    // This is the probability of a match in the top k. With the full gallery, it is 0 or 1.
    const hitWithin = (k: number): number =>
      singleShotChances?.subarray(0, k).reduce((sum, chance) => sum + chance) ?? Number((ranks[0] as number) <= k);
    const { plain, trapezoid } = averagePrecision(ranks);
    tally.add(label, {
      ...Object.fromEntries(ks.map((k) => [`cmc${k}`, hitWithin(k)])),
      map: plain,
      mapTrapezoid: trapezoid,
      minp: ranks.length / (ranks.at(-1) as number),
    });
  };
  if (reRanking === undefined) await forEachQuery(queries, gallery, options, scoreQuery);
  else await forEachReRankedQuery(queries, gallery, { ...options, reRanking }, scoreQuery);
  if (numValid === 0) {
    throw new EvaluationInputError(
      `re-identification needs a query whose person another camera saw in the gallery, none of ${queries.count} has one`,
    );
  }
  const estimate = (metric: string) => estimateOverClasses(tally.byClass(metric));
  const metrics = [...ks.map((k) => `cmc${k}`), 'map', 'mapTrapezoid', 'minp'];
  return {
    protocol: 're-identification',
    cmc: Object.fromEntries(ks.map((k) => [k, estimate(`cmc${k}`).mean])),
    map: estimate('map').mean,
    mapTrapezoid: estimate('mapTrapezoid').mean,
    minp: estimate('minp').mean,
    margins: Object.fromEntries(metrics.map((metric) => [metric, estimate(metric).margin])),
    numValidQueries: numValid,
    numSkippedQueries: queries.count - numValid,
    numZeroEmbeddings: queries.numZero + gallery.numZero,
    conventions: {
      similarity: 'cosine; zero embeddings have similarity 0 to all',
      reRanking: reRanking === undefined ? 'none' : `k-reciprocal, ${reRankingText(reRanking)}`,
      excluded: `gallery entries of the query's person and camera, and label ${junkLabel}`,
      skippedQueries: 'queries without a correct entry from another camera are in no mean',
      ties: 'by gallery index, lowest first',
      cmc: singleShot ? 'one gallery image of each person, mean over all draws' : 'all gallery images',
      map: 'plain: mean over hits of hits so far / rank; mapTrapezoid: precision averaged with the one just before the hit, 1 before rank 1',
      margins: MARGINS,
    },
  };
}

function reRankingText(reRanking: ReRanking): string {
  const { k1, k2, lambda } = checkedReRanking(reRanking);
  return `k1 ${k1}, k2 ${k2}, λ ${lambda}, of squared Euclidean distances`;
}

function checkedUnitEmbeddings(set: CameraEmbeddings, what: string) {
  const unit = unitEmbeddings(set.embeddings, set.dimension, `${what} embedding`);
  assertOnePerEmbedding(set.labels, unit.count, `${what} labels`);
  assertOnePerEmbedding(set.cameras, unit.count, `${what} cameras`);
  return unit;
}
