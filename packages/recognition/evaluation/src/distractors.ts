import { type LabelledEmbeddings } from './embeddings.ts';
import { EvaluationInputError } from './errors.ts';
import { type DistractorCounts, type DistractorRange, probesOf } from './distractor-counts.ts';
import { type RocCurve } from './roc.ts';
import { countScore, emptyHistogram, HISTOGRAM_TIES, rocOfHistograms } from './score-histogram.ts';
import { type FarRule, type TarAtFar, tarAtFar } from './tar-at-far.ts';

// A probe is a query image, its mates are the other probes of its class, and distractors are images of other classes.
// `ahead_MS` counts the distractors that outrank the mate, for M (probe, mate) pairs and S gallery sizes.

export interface DistractorOptions {
  readonly probes: LabelledEmbeddings;
  /** How many distractors outrank each mate, and the histogram of their scores, from `countDistractors`. */
  readonly counts: DistractorCounts;
  /** The false accept rates (FAR) at which to report the true accept rate (TAR). Default: 1e-6, as in MegaFace. */
  readonly fars?: readonly number[];
  /** How to read the ROC curve between its points. The default, `at-most`, never exceeds the requested FAR. */
  readonly rule?: FarRule;
  /** The values of K for rank-K identification rates. Default: 1 and 10. */
  readonly ks?: readonly number[];
}

export interface DistractorScores {
  readonly protocol: 'megaface';
  /** The fraction of ordered (probe, mate) pairs in which the mate ranks before all distractors. */
  readonly rank1: number;
  /** The rank-K rate for each gallery size, as `rates[size][k]`. */
  readonly rates: Readonly<Record<number, Readonly<Record<number, number>>>>;
  readonly tarAtFar: readonly TarAtFar[];
  readonly numProbes: number;
  readonly numDistractors: number;
  /** The number of ordered (probe, mate) pairs. */
  readonly numSearches: number;
  /** The number of (probe, distractor) pairs, which are the negatives of the verification. */
  readonly numImpostor: number;
  readonly numZeroEmbeddings: number;
  /** Sentences by topic that say how the metrics were computed. They are printed with the results. */
  readonly conventions: Readonly<Record<string, string>>;
  /** The full ROC curve. `curvePoints` thins it for plotting. */
  readonly curve: RocCurve;
}

/**
 * Computes the metrics of MegaFace challenge 1: identification among distractors, and verification of probe pairs against (probe,
 * distractor) pairs.
 *
 * @throws EvaluationInputError unless the counts belong to these probes and cover every distractor once
 * @example
 * const probes = { embeddings, dimension, labels };
 * const counts = await countDistractors({ probes, distractors: [{ embeddings: Float32Array.of(0, -1) }], sizes: [1] });
 * evaluateDistractors({ probes, counts }).rank1; // => 1
 */
export function evaluateDistractors(options: DistractorOptions): DistractorScores {
  const { counts, fars = [1e-6], rule = 'at-most', ks = [1, 10] } = options;
  const probes = probesOf(options.probes);
  const { sizes, ahead_MS, ranges } = counts;
  if (ahead_MS.length !== probes.numPairs * sizes.length) {
    throw new EvaluationInputError(
      `the counts are of other probes: expected ${probes.numPairs} pairs of ${sizes.length} sizes, got ${ahead_MS.length} numbers`,
    );
  }
  mustCountAll(ranges, sizes.at(-1) as number);
  const rankKRate = (sizeIndex: number, k: number): number => {
    let found = 0;
    for (let pair = 0; pair < probes.numPairs; pair += 1) {
      if ((ahead_MS[pair * sizes.length + sizeIndex] as number) < k) found += 1;
    }
    return found / probes.numPairs;
  };
  const rates = Object.fromEntries(
    sizes.map((size, index) => [size, Object.fromEntries(ks.map((k) => [k, rankKRate(index, k)]))]),
  );
  const mateHistogram = emptyHistogram();
  // Probe p has the pairs from `starts[p]` up to `starts[p + 1]`. `unit` holds the probes' unit-length embeddings.
  for (let probe = 0; probe < probes.unit.count; probe += 1) {
    for (let pair = probes.starts[probe] as number; pair < (probes.starts[probe + 1] as number); pair += 1) {
      // Each pair is listed in both orders, and verification counts it once.
      if ((probes.mates[pair] as number) > probe) countScore(mateHistogram, probes.similarities[pair] as number);
    }
  }
  // The caller's histogram is copied, because the curve is computed in place.
  const curve = rocOfHistograms(mateHistogram, counts.impostors.slice());
  return {
    protocol: 'megaface',
    rank1: rankKRate(sizes.length - 1, 1),
    rates,
    tarAtFar: fars.map((far) => tarAtFar(curve, far, rule)),
    numProbes: probes.unit.count,
    // Corrupt distractors are part of a range, but were not compared, so the number comes from the compared pairs.
    numDistractors: curve.numImpostor / probes.unit.count,
    numSearches: probes.numPairs,
    numImpostor: curve.numImpostor,
    numZeroEmbeddings: probes.unit.numZero + counts.numZero,
    conventions: {
      similarity: 'cosine; zero embeddings have similarity 0 to all',
      identification: 'each ordered pair of probes of one class: the mate among the distractors, other mates left out',
      galleries: 'the first so many distractors, less broken ones',
      ties: `a distractor as similar as the mate counts as before it; for verification ${HISTOGRAM_TIES}`,
      verification: 'pairs of probes of one class, each once, against every probe with every distractor',
      tarAtFar: `rule ${rule}`,
    },
    curve,
  };
}

/**
 * Checks that disjoint ranges cover all distractors.
 *
 * @throws EvaluationInputError if a distractor is not covered
 * @example
 * mustCountAll([{ first: 0, count: 600 }, { first: 600, count: 400 }], 1000);
 */
export function mustCountAll(ranges: readonly DistractorRange[], numDistractors: number): void {
  let next = 0;
  // The empty range at the end reveals a gap after the last real range.
  for (const { first, count } of [...ranges, { first: numDistractors, count: 0 }].sort((a, b) => a.first - b.first)) {
    if (first !== next) {
      throw new EvaluationInputError(
        `distractors ${next} to ${first - 1} of ${numDistractors} were not counted; merge the counts of all ranges`,
      );
    }
    next = first + count;
  }
}
