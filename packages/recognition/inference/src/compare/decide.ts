import { WorkerUsageError } from '@circlet/common';
import { formatRate, MIN_FALSE_ACCEPTS, type OperatingPoint, type Threshold } from '@circlet/common/threshold';

/**
 * The user's choice of the cosine similarity from which two images count as the same. Numbers may be given as text. The
 * default is the model's balanced threshold, at which false accepts and false rejects are equally likely.
 */
export interface ThresholdChoice {
  /** A cosine similarity. */
  readonly threshold?: number | string | undefined;
  /** The target false accept rate of one of the model's stricter thresholds. */
  readonly far?: number | string | undefined;
}

/** The threshold that decides. Its error rates are null unless it is one of the model's calibrated thresholds. */
export interface DecisionRule {
  readonly threshold: number | null;
  readonly falseAcceptRate: number | null;
  readonly falseRejectRate: number | null;
  readonly warnings: readonly string[];
}

export interface Comparison extends DecisionRule {
  /** Null if there is no threshold. */
  readonly same: boolean | null;
  readonly similarity: number;
}

const PUBLISHED_WARNING =
  "This threshold is the one that the model's makers recommend. Measure its error rates on your own images.";

/**
 * Chooses the threshold. `stored` is the model's calibration. Without one, the threshold that its makers have
 * `published` decides, or else `hint` is shown. @throws WorkerUsageError
 */
export function decisionRule(
  stored: Threshold | null,
  { threshold, far }: ThresholdChoice,
  hint: string,
  published?: number,
): DecisionRule {
  const calibrated = ({ value, falseAcceptRate, falseRejectRate }: OperatingPoint): DecisionRule => {
    return { threshold: value, falseAcceptRate, falseRejectRate, warnings: stored?.warnings ?? [] };
  };
  const unknownRates = { falseAcceptRate: null, falseRejectRate: null };
  if (threshold !== undefined) {
    if (far !== undefined) throw new WorkerUsageError('Both threshold and far choose the threshold. Give one of them.');
    const value = String(threshold).trim() === '' ? NaN : Number(threshold);
    const storedPoint =
      stored === null ? undefined : [stored, ...stored.stricter].find((point) => point.value === value);
    if (storedPoint !== undefined) return calibrated(storedPoint);
    if (Math.abs(value) <= 1) return { threshold: value, ...unknownRates, warnings: [] };
    throw new WorkerUsageError(`Expected a threshold from -1 to 1, got '${String(threshold).slice(0, 40)}'.`);
  }
  if (stored === null) {
    if (far !== undefined) throw new WorkerUsageError(hint);
    return {
      threshold: published ?? null,
      ...unknownRates,
      warnings: [published === undefined ? hint : PUBLISHED_WARNING],
    };
  }
  if (far === undefined) return calibrated(stored);
  const point = stored.stricter.find(({ targetFalseAcceptRate }) => targetFalseAcceptRate === Number(far));
  if (point !== undefined) return calibrated(point);
  // A good model's balanced threshold is stricter than some targets, which then have no threshold of their own.
  const target = Number(far);
  // A rate is measurable if it allows enough false accepts among the calibration's negative (different-class) pairs.
  const isMeasurable = target < 1 && target * stored.differentPairs >= MIN_FALSE_ACCEPTS;
  if (isMeasurable && stored.falseAcceptRate <= target) return calibrated(stored);
  const targets = stored.stricter.map(({ targetFalseAcceptRate }) => targetFalseAcceptRate);
  const hasTooFewPairs = target > 0 && target < 1 && !isMeasurable;
  const cause = hasTooFewPairs
    ? `, because its ${stored.differentPairs} negative pairs are too few to measure that`
    : '';
  throw new WorkerUsageError(
    `The model has no threshold for a false accept rate of '${String(far).slice(0, 40)}'${cause}. ` +
      (targets.length === 0 ? 'Omit the rate' : `Choose ${targets.join(' or ')}, or omit the rate`) +
      ` to use the default threshold, which has ${formatRate(stored.falseAcceptRate)} false accepts.`,
  );
}

/** Compares two L2-normalised embeddings by their cosine similarity. */
export function decide(first: Float32Array, second: Float32Array, rule: DecisionRule): Comparison {
  const product = first.reduce((sum, value, at) => sum + value * (second[at] as number), 0);
  // An image compared with itself must pass a threshold of 1, even if its dot product rounds to less.
  const isIdentical = product > 0 && first.every((value, at) => value === second[at]);
  const similarity = isIdentical ? 1 : Math.max(-1, Math.min(1, product));
  return { same: rule.threshold === null ? null : similarity >= rule.threshold, similarity, ...rule };
}
