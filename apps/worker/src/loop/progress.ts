import { isCount } from '@circlet/common';
import type { JsonValue } from '@circlet/training';
import { TrainedFurtherError } from '../errors.ts';

/** The training loop's counters. They are equal on all ranks, and every checkpoint stores them. */
export interface Progress {
  /** The number of batches drawn since training began, whether they were applied or skipped. */
  position: number;
  /** The number of batches skipped since the last applied step, because their loss or gradient was not finite. */
  skippedInRow: number;
  /** The best validation so far, with the path of its checkpoint. */
  best: { readonly step: number; readonly score: number; path: string } | null;
  /** The number of validations since the best one, for early stopping. */
  validationsSinceBest: number;
  lastValidatedStep: number;
  /** The last step whose follow-up (any due validation and checkpoint) is done. An interrupted one is repeated. */
  lastFollowedUpStep: number;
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

export function encodeProgress({ position, best, validationsSinceBest }: Progress): JsonValue {
  return { position, validationsSinceBest, best: best === null ? null : { ...best } };
}

/**
 * Reads the progress from a checkpoint's metadata. A missing or malformed field gets its initial value.
 *
 * @param step - The checkpoint's step, whose validation and checkpoint count as done.
 */
export function decodeProgress(value: JsonValue | undefined, step: number): Progress {
  const { position, best, validationsSinceBest } = fieldsOf(value);
  return {
    ...initialProgress(),
    position: isCount(position) ? position : 0,
    best: decodeBest(best),
    validationsSinceBest: isCount(validationsSinceBest) ? validationsSinceBest : 0,
    lastValidatedStep: step,
    lastFollowedUpStep: step,
  };
}

/**
 * Checks that a resumed checkpoint is not past the run's last step, and logs a note if nothing is left to train.
 *
 * @throws TrainedFurtherError
 */
export function checkStepsRemain(step: number, totalSteps: number, note: (text: string) => void): void {
  if (step > totalSteps) throw new TrainedFurtherError(step, totalSteps);
  if (step < totalSteps) return;
  note(
    `The checkpoint has all ${totalSteps} steps, so nothing is left to train. ` +
      'Its model is evaluated and saved. To train further, raise --epochs or --steps.',
  );
}

function decodeBest(value: JsonValue | undefined): Progress['best'] {
  const { step, score, path } = fieldsOf(value);
  return isCount(step) && typeof score === 'number' && typeof path === 'string' ? { step, score, path } : null;
}

function fieldsOf(value: JsonValue | undefined): Readonly<Record<string, JsonValue>> {
  return typeof value === 'object' && value !== null && !Array.isArray(value)
    ? (value as Readonly<Record<string, JsonValue>>)
    : {};
}
