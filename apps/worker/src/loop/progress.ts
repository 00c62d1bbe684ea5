import { isCount } from '@circlet/common';
import type { ScoreFingerprint } from '@circlet/recipe/internal';
import type { JsonValue } from '@circlet/training';
import { type StepClock, UNSHIFTED_CLOCK } from '@circlet/training/internal';

/** The training loop's counters. They are equal on all ranks, and every checkpoint stores them. */
export interface Progress {
  /** The number of batches drawn since training began, whether they were applied or skipped. */
  position: number;
  /** The number of batches skipped since the last applied step, because their loss or gradient was not finite. */
  skippedInRow: number;
  /** The best validation so far. A checkpoint of an earlier release has it without a fingerprint. */
  best: { readonly step: number; readonly score: number; readonly fingerprint?: ScoreFingerprint } | null;
  /** The number of validations since the best one, for early stopping. */
  validationsSinceBest: number;
  lastValidatedStep: number;
  /** The last step whose follow-up (any due validation and checkpoint) is done. An interrupted one is repeated. */
  lastFollowedUpStep: number;
  /** Only a run that was resumed with another batch size or optimizer has this. */
  clock?: StepClock;
}

export function initialProgress(): Progress {
  return {
    position: 0,
    skippedInRow: 0,
    best: null,
    validationsSinceBest: 0,
    lastValidatedStep: 0,
    lastFollowedUpStep: 0,
  };
}

export function encodeProgress({ position, best, validationsSinceBest, clock }: Progress): JsonValue {
  return { position, validationsSinceBest, best: best === null ? null : { ...best }, ...(clock && { clock }) };
}

/**
 * Reads the progress from a checkpoint's metadata. A missing or malformed field gets its initial value.
 *
 * @param step - The checkpoint's step, whose validation and checkpoint count as done.
 */
export function decodeProgress(value: JsonValue | undefined, step: number): Progress {
  const { position, best, validationsSinceBest, clock } = fieldsOf(value);
  return {
    ...initialProgress(),
    position: isCount(position) ? position : 0,
    best: decodeBest(best),
    validationsSinceBest: isCount(validationsSinceBest) ? validationsSinceBest : 0,
    lastValidatedStep: step,
    lastFollowedUpStep: step,
    ...decodeClock(clock),
  };
}

/** Returns a step's position in the epochs, counted in steps of the present batch size. */
export function scheduleStep({ clock }: Pick<Progress, 'clock'>, step: number): number {
  return step + (clock?.stepOffset ?? 0);
}

function decodeClock(value: JsonValue | undefined): Pick<Progress, 'clock'> {
  const fields = fieldsOf(value);
  const isClock = Object.keys(UNSHIFTED_CLOCK).every((key) => Number.isFinite(fields[key]));
  return isClock ? { clock: fields as StepClock } : {};
}

function decodeBest(value: JsonValue | undefined): Progress['best'] {
  const { step, score, fingerprint } = fieldsOf(value);
  if (!isCount(step) || typeof score !== 'number') return null;
  return { step, score, ...(fingerprint !== undefined && { fingerprint: fieldsOf(fingerprint) as ScoreFingerprint }) };
}

function fieldsOf(value: JsonValue | undefined): Readonly<Record<string, JsonValue>> {
  return typeof value === 'object' && value !== null && !Array.isArray(value)
    ? (value as Readonly<Record<string, JsonValue>>)
    : {};
}
