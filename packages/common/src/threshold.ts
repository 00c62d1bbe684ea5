import { isCount, isRecord } from './values.ts';

/** A cosine threshold with its error rates, as fractions. Two images count as the same if their similarity is at least `value`. */
export interface OperatingPoint {
  readonly value: number;
  /** The fraction of different-class pairs that are accepted (FAR). */
  readonly falseAcceptRate: number;
  /** The fraction of same-class pairs that are rejected (FRR). */
  readonly falseRejectRate: number;
}

/** A model's decision threshold, which is chosen so that both error rates are equal on held-out pairs. */
export interface Threshold extends OperatingPoint {
  /** The number of same-class pairs that it was calibrated on. */
  readonly samePairs: number;
  readonly differentPairs: number;
  /** Whether each pair was judged by a threshold that was chosen without it. If not, the error rates are optimistic. */
  readonly crossValidated: boolean;
  /** A sentence that says how the error rates were measured. */
  readonly method: string;
  /** Higher thresholds, each chosen for a target false accept rate. There are none if the pairs are too few. */
  readonly stricter: readonly (OperatingPoint & { readonly targetFalseAcceptRate: number })[];
  /** It is true if the model was trained on some of the classes that the threshold was calibrated on. */
  readonly hasTrainedClasses?: boolean;
  /** The reasons to distrust the error rates. */
  readonly warnings: readonly string[];
}

/** A `stricter` threshold needs a target rate that allows this many false accepts. With fewer, it is mostly noise. */
export const MIN_FALSE_ACCEPTS = 10;

const CALIBRATION_KEY = 'circlet.calibration';

/** Returns the metadata entries that carry a threshold in a model file or an export: its bare value, and all of it as JSON. */
export function thresholdMetadata(threshold: Threshold | null): Record<string, string> {
  if (threshold === null) return {};
  return { 'circlet.threshold': String(threshold.value), [CALIBRATION_KEY]: JSON.stringify(threshold) };
}

/** Reads what {@link thresholdMetadata} wrote, or returns null if it is absent. @throws SyntaxError if it is damaged */
export function thresholdFromMetadata(metadata: Readonly<Record<string, unknown>> = {}): Threshold | null {
  const json = metadata[CALIBRATION_KEY];
  // An entry that is not a string is damaged, and parsing '' throws the SyntaxError for it.
  return json === undefined ? null : parseThreshold(typeof json === 'string' ? json : '');
}

/** @throws SyntaxError unless the text is a threshold as JSON */
export function parseThreshold(json: string): Threshold {
  const value: unknown = JSON.parse(json);
  if (!isThreshold(value)) throw new SyntaxError('it lacks a value, error rates or numbers of pairs');
  const hasTrainedClasses = value.hasTrainedClasses ?? value.warnings.includes(STORED_TRAINED_WARNING);
  return withUnfitWarning(hasTrainedClasses ? { ...value, hasTrainedClasses } : value);
}

/** Models that lack the field `hasTrainedClasses` store this sentence in its place, so it must not change. */
const STORED_TRAINED_WARNING = 'The model was trained on some of these classes, so expect more errors on new classes.';

/** From this error rate on, a model cannot decide whether two images show the same thing. */
const UNFIT_ERROR_RATE = 0.25;
/**
 * Only this prefix shows whether a stored threshold already has the warning of {@link unfitWarning}, so it must not
 * change.
 */
const STORED_UNFIT_PREFIX = 'This model is not fit for use';
export const UNFIT_ADVICE =
  ' Look for wrong labels with circlet inspect --model, crop the images to the object, add classes and images, or train longer or from a larger pretrained model.';

/** Returns a warning, with what to try, if either error rate is too high for decisions. Otherwise it returns null. */
export function unfitWarning(rates: Omit<OperatingPoint, 'value'>): string | null {
  if (Math.max(rates.falseAcceptRate, rates.falseRejectRate) < UNFIT_ERROR_RATE) return null;
  return `${STORED_UNFIT_PREFIX} in deciding whether two images match (${formatErrorRates(rates)}); at best it ranks candidates for a person to check.${UNFIT_ADVICE}`;
}

/** Puts {@link unfitWarning} first among a threshold's warnings, if it applies and is missing. */
export function withUnfitWarning(threshold: Threshold): Threshold {
  const warning = unfitWarning(threshold);
  if (warning === null || threshold.warnings.some((text) => text.startsWith(STORED_UNFIT_PREFIX))) return threshold;
  return { ...threshold, warnings: [warning, ...threshold.warnings] };
}

export function isThreshold(value: unknown): value is Threshold {
  if (!isOperatingPoint(value)) return false;
  const { samePairs, differentPairs, crossValidated, method, stricter, warnings } = value;
  return (
    isCount(samePairs) &&
    isCount(differentPairs) &&
    typeof crossValidated === 'boolean' &&
    typeof method === 'string' &&
    Array.isArray(stricter) &&
    stricter.every((point) => isOperatingPoint(point) && Number.isFinite(point['targetFalseAcceptRate'])) &&
    Array.isArray(warnings) &&
    warnings.every((text) => typeof text === 'string')
  );
}

function isOperatingPoint(point: unknown): point is Record<string, unknown> {
  return isRecord(point) && ['value', 'falseAcceptRate', 'falseRejectRate'].every((key) => Number.isFinite(point[key]));
}

/** Formats an error rate to two significant digits: `0.0123` becomes `1.2%`. */
export function formatRate(rate: number): string {
  return `${Number((100 * rate).toPrecision(2))}%`;
}

/** Returns text such as `false accepts 1.2%, false rejects 3.4%`. */
export function formatErrorRates({ falseAcceptRate, falseRejectRate }: Omit<OperatingPoint, 'value'>): string {
  return `false accepts ${formatRate(falseAcceptRate)}, false rejects ${formatRate(falseRejectRate)}`;
}

/** Returns text such as `450 same and 4,500 different pairs`. */
export function formatPairCounts(pairs: Pick<Threshold, 'samePairs' | 'differentPairs'>): string {
  return `${pairs.samePairs.toLocaleString('en')} same and ${pairs.differentPairs.toLocaleString('en')} different pairs`;
}

/** Describes a threshold for the terminal, with its warnings. */
export function thresholdLines(threshold: Threshold): string[] {
  return [
    `Two images count as the same at a similarity of ${threshold.value} or more`,
    `  ${formatErrorRates(threshold)}, on ${formatPairCounts(threshold)}`,
    ...threshold.stricter.map((point) => `  stricter, at ${point.value}: ${formatErrorRates(point)}`),
    ...threshold.warnings.map((text) => `  ${text}`),
  ];
}
