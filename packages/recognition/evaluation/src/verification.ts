import { equalErrorRate } from './curve-points.ts';
import { type LabelledEmbeddings, assertOnePerEmbedding, unitEmbeddings } from './embeddings.ts';
import { rocAuc, type RocCurve } from './roc.ts';
import { countScore, emptyHistogram, HISTOGRAM_TIES, rocOfHistograms } from './score-histogram.ts';
import { type BlockOptions, forEachQuery } from './similarity.ts';
import { type FarRule, type TarAtFar, tarAtFar } from './tar-at-far.ts';
import { MARGINS } from './uncertainty.ts';
import { pairsByRow, verificationMargins } from './verification-margins.ts';

export interface VerificationOptions extends LabelledEmbeddings, BlockOptions {
  /** The false accept rates to report. Default: each power of ten from 1e-1 to 1e-6. */
  readonly fars?: readonly number[];
  /** How to read a rate between two points of the curve. Default: `at-most`. */
  readonly rule?: FarRule;
  /** Tells whether two rows of one class count as a genuine pair. Other such pairs are left out. Default: all count. */
  readonly isSamePairValid?: ((first: number, second: number) => boolean) | undefined;
}

export interface VerificationScores {
  readonly protocol: 'verification';
  readonly rocAuc: number;
  readonly equalErrorRate: number;
  /** The true accept rate (TAR) at each requested false accept rate (FAR). */
  readonly tarAtFar: readonly TarAtFar[];
  /**
   * The half-widths of the 95% confidence intervals over classes, named `rocAuc`, `equalErrorRate` and, for example,
   * `tarAtFar0.01`. A metric has none if the classes or pairs are too few.
   */
  readonly margins: Readonly<Record<string, number>>;
  /** Genuine pairs are of one class, and impostor pairs are of two. */
  readonly numGenuine: number;
  readonly numImpostor: number;
  readonly numZeroEmbeddings: number;
  /** Sentences by topic that say how the metrics were computed. They are printed with the results. */
  readonly conventions: Readonly<Record<string, string>>;
  /** The full ROC curve. `curvePoints` thins it for plotting. */
  readonly curve: RocCurve;
}

/**
 * Computes ROC-AUC, the equal error rate and TAR@FAR over all pairs of embeddings. It keeps one block of similarities and at most
 * three arrays of 32 MiB in memory.
 *
 * @throws EvaluationInputError unless there are both genuine and impostor pairs
 * @example
 * const scores = await evaluateVerification({ embeddings, dimension, labels, fars: [1e-1, 1e-3] });
 * scores.rocAuc; // => 1
 */
export async function evaluateVerification(options: VerificationOptions): Promise<VerificationScores> {
  const { fars = [1e-1, 1e-2, 1e-3, 1e-4, 1e-5, 1e-6], rule = 'at-most', isSamePairValid } = options;
  const unit = unitEmbeddings(options.embeddings, options.dimension);
  assertOnePerEmbedding(options.labels, unit.count, 'labels');
  const labels = Float64Array.from(options.labels);
  // The pairs are too many to keep, so the ROC curve comes from histograms of their scores.
  const genuine = emptyHistogram();
  const impostor = emptyHistogram();
  // The confidence intervals need individual pairs, so a sample is drawn here, and the loop fills in its scores.
  const sampledPairsByQuery = pairsByRow(labels).map((pairs, row) =>
    pairs.filter(({ isSame, second }) => !isSame || isSamePairValid?.(row, second) !== false),
  );
  await forEachQuery(unit, unit, options, (query, similarities) => {
    for (const pair of sampledPairsByQuery[query] ?? []) pair.score = similarities[pair.second] as number;
    for (let other = query + 1; other < similarities.length; other += 1) {
      if (labels[other] !== labels[query]) countScore(impostor, similarities[other] as number);
      else if (isSamePairValid?.(query, other) !== false) countScore(genuine, similarities[other] as number);
    }
  });
  const curve = rocOfHistograms(genuine, impostor);
  return {
    protocol: 'verification',
    rocAuc: rocAuc(curve),
    equalErrorRate: equalErrorRate(curve).rate,
    tarAtFar: fars.map((far) => tarAtFar(curve, far, rule)),
    margins: verificationMargins(sampledPairsByQuery.flat(), fars, rule),
    numGenuine: curve.numGenuine,
    numImpostor: curve.numImpostor,
    numZeroEmbeddings: unit.numZero,
    conventions: {
      similarity: 'cosine; zero embeddings have similarity 0 to all',
      pairs: 'all pairs of two different embeddings, each once',
      ...(isSamePairValid && { genuine: 'only pairs of one class that retrieval counts as matches' }),
      accept: 'score at least the threshold',
      tarAtFar: `rule ${rule}`,
      ties: HISTOGRAM_TIES,
      margins: MARGINS,
    },
    curve,
  };
}
