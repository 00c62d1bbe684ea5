import type { PairScores } from '@circlet/common/internal';
import {
  curvePoints,
  evaluateRetrieval,
  evaluateVerification,
  scoreBins,
  type SimilarityBlock,
} from '@circlet/evaluation';

/** The CMC curve has this many ranks. */
const RANKS = 50;
const BINS = 100;
const ROC_POINTS_PER_FAR_DECADE = 20;
/** Fractions are rounded to this many digits, which is more than a plot shows. */
const DIGITS = 6;

/** Scores all pairs of the embeddings. `similarityBlock` computes one block of their cosine matrix, A · Bᵀ. */
export async function pairScores(
  embeddings: Float32Array,
  dimension: number,
  labels: Int32Array,
  similarityBlock: SimilarityBlock,
): Promise<PairScores> {
  const labelled = { embeddings, dimension, labels, similarityBlock };
  const verified = await evaluateVerification(labelled);
  const ks = Array.from({ length: Math.min(RANKS, labels.length - 1) }, (_, index) => index + 1);
  const retrieved = await evaluateRetrieval({ ...labelled, ks });
  const points = curvePoints(verified.curve, ROC_POINTS_PER_FAR_DECADE);
  const bins = scoreBins(verified.curve, BINS);
  return {
    rocAuc: verified.rocAuc,
    equalErrorRate: verified.equalErrorRate,
    roc: {
      falseAccept: points.map(({ falseAccept }) => roundForPlot(falseAccept)),
      trueAccept: points.map(({ trueAccept }) => roundForPlot(trueAccept)),
    },
    tarAtFar: verified.tarAtFar.map(({ far, tar, resolvable }) => ({ far, tar, resolvable })),
    cmc: ks.map((k) => roundForPlot(retrieved.recallAt[k] as number)),
    bins: { positive: bins.genuine.map(roundForPlot), negative: bins.impostor.map(roundForPlot) },
    numPositive: verified.numGenuine,
    numNegative: verified.numImpostor,
    conventions: Object.entries({ ...retrieved.conventions, ...verified.conventions }).map(
      ([name, text]) => `${name}: ${text}`,
    ),
  };
}

function roundForPlot(share: number): number {
  return Number(share.toPrecision(DIGITS));
}
