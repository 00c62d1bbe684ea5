import { EvaluationInputError } from './errors.ts';
import { type RocCurve } from './roc.ts';

/** A point of a ROC or detection error tradeoff (DET) curve. A pair is genuine if of one class, else an impostor. */
export interface CurvePoint {
  /** Pairs with at least this score are accepted. */
  readonly threshold: number;
  /** The fraction of impostor pairs that are accepted. */
  readonly falseAccept: number;
  /** The fraction of genuine pairs that are accepted. */
  readonly trueAccept: number;
  /** The fraction of genuine pairs that are rejected. */
  readonly falseReject: number;
}

/**
 * Thins a ROC curve for plotting, starting from the strictest threshold. Both ends are always kept.
 *
 * @param perDecade - The most points per decade of the false accept rate. A curve with few corners keeps them all.
 * @example
 * const points = curvePoints(curve).map(({ falseAccept, trueAccept }) => [falseAccept, trueAccept]);
 */
export function curvePoints(curve: RocCurve, perDecade = 50): CurvePoint[] {
  if (!(perDecade >= 1)) throw new EvaluationInputError(`perDecade must be at least 1, got ${perDecade}`);
  const { thresholds, impostorAccepted, numImpostor } = curve;
  const logBin = (k: number): number =>
    Math.floor(Math.log10((impostorAccepted[k] as number) / numImpostor) * perDecade);
  const points: CurvePoint[] = [];
  for (let k = 0; k < thresholds.length; k += 1) {
    const isLast = k === thresholds.length - 1;
    if (k === 0 || isLast || logBin(k) !== logBin(k + 1)) points.push(pointAt(curve, k));
  }
  return points;
}

export interface EqualErrorRate {
  /** The rate at which false accepts equal false rejects, interpolated linearly. */
  readonly rate: number;
  readonly threshold: number;
}

/**
 * Returns the equal error rate (EER) of a ROC curve, and its threshold.
 *
 * @example
 * equalErrorRate(curve).rate; // => 0
 */
export function equalErrorRate(curve: RocCurve): EqualErrorRate {
  let before: CurvePoint = { threshold: NaN, falseAccept: 0, trueAccept: 0, falseReject: 1 };
  for (let k = 0; k < curve.thresholds.length; k += 1) {
    const at = pointAt(curve, k);
    if (at.falseAccept < at.falseReject) {
      before = at;
      continue;
    }
    const [gapBefore, gapAt] = [before.falseReject - before.falseAccept, at.falseAccept - at.falseReject];
    const fraction = gapBefore / (gapBefore + gapAt);
    const between = (a: number, b: number): number => a + fraction * (b - a);
    return {
      rate: between(before.falseAccept, at.falseAccept),
      threshold: k === 0 ? at.threshold : between(before.threshold, at.threshold),
    };
  }
  throw new EvaluationInputError('a curve must end where everything is accepted, this one has no point at all');
}

function pointAt(curve: RocCurve, k: number): CurvePoint {
  const trueAccept = (curve.genuineAccepted[k] as number) / curve.numGenuine;
  return {
    threshold: curve.thresholds[k] as number,
    falseAccept: (curve.impostorAccepted[k] as number) / curve.numImpostor,
    trueAccept,
    falseReject: 1 - trueAccept,
  };
}
