import type { RocCurve } from './roc.ts';

/** Histograms of cosine similarities, over equal bins of [−1, 1]. Each sums to 1. */
export interface ScoreBins {
  readonly numBins: number;
  /** The histogram of the same-class pairs, whose similarity Circle loss calls s_p. */
  readonly genuine: readonly number[];
  /** The histogram of the different-class pairs, whose similarity Circle loss calls s_n. */
  readonly impostor: readonly number[];
}

/**
 * Turns a ROC curve of cosine similarities into histograms of the genuine and impostor scores.
 *
 * @example
 * const { genuine, impostor } = scoreBins(curve, 40);
 */
export function scoreBins(curve: RocCurve, numBins: number): ScoreBins {
  const { thresholds, genuineAccepted, impostorAccepted, numGenuine, numImpostor } = curve;
  const [genuine, impostor] = [new Array<number>(numBins).fill(0), new Array<number>(numBins).fill(0)];
  thresholds.forEach((threshold, index) => {
    const bin = Math.min(numBins - 1, Math.max(0, Math.floor(((threshold + 1) / 2) * numBins)));
    const countAtThreshold = (counts: Float64Array): number =>
      (counts[index] as number) - (index === 0 ? 0 : (counts[index - 1] as number));
    genuine[bin] = (genuine[bin] as number) + countAtThreshold(genuineAccepted) / numGenuine;
    impostor[bin] = (impostor[bin] as number) + countAtThreshold(impostorAccepted) / numImpostor;
  });
  return { numBins, genuine, impostor };
}
