import type { PairScores } from '@circlet/common/internal';
import type { ImageDataset } from '@circlet/data';
import {
  curvePoints,
  evaluateRetrieval,
  evaluateVerification,
  scoreBins,
  type SimilarityBlock,
} from '@circlet/evaluation';
import { type Embedded, labelled } from '../embed/embed-items.ts';
import { matchRules, retrievalInput } from '../evaluate/match-rules.ts';

const BINS = 100;
const ROC_POINTS_PER_FAR_DECADE = 20;
/** Fractions are rounded to this many digits, which is more than a plot shows. */
const DIGITS = 6;

/** Scores the embeddings by their data set's match rules. `similarityBlock` computes one block of their cosine matrix, A · Bᵀ. */
export async function pairScores(
  dataset: ImageDataset,
  embedded: Embedded,
  dimension: number,
  similarityBlock: SimilarityBlock,
): Promise<PairScores> {
  const rules = matchRules(dataset, embedded.items_N);
  const { isSamePairValid } = rules;
  const verified = await evaluateVerification({
    ...labelled(dataset, embedded, dimension),
    similarityBlock,
    isSamePairValid,
  });
  const retrieved = await evaluateRetrieval({
    ...retrievalInput(dataset, embedded, dimension, rules),
    similarityBlock,
  });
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
    cmc: retrieved.cmcCurve.map(roundForPlot),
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
