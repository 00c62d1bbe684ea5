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
  /** These checkpoints are never deleted: former best ones that failed their verification, and stand-ins for permanent ones. */
  sparedSteps: readonly number[];
  /** The recipe's `initialWeights` when they were read, and the hash of their tensors. */
  pretrained: { readonly source: string; readonly sha256: string } | null;
  firstModel: FirstModel | null;
  /** The last step whose validation is done, or was not due. A checkpoint stores whether that is its own. */
  validatedStep: number;
  /** Whether a validation is due at once, because the checkpoint of the best one was lost. */
  isValidationOwed: boolean;
  /** The kind of checkpoint that has given way or was lost. Neither it nor the next three fields are stored. */
  owedCheckpoint: 'ordinary' | 'permanent' | null;
  /** The latest checkpoint, unless it is known to be lost. `formerBest` is the best validation of the one before it. */
  begunCheckpoint: {
    readonly step: number;
    readonly isPermanent: boolean;
    readonly formerBest: Progress['best'];
  } | null;
  /** The best validation that the latest checkpoint names. */
  checkpointedBest: Progress['best'];
  /** The step of the checkpoint that was last begun or restored, unless it is lost or must be written again. */
  checkpointedStep: number | null;
  /** Only a run that was resumed with another batch size or optimizer has this. */
  clock?: StepClock;
}

/** The best model without training, which was saved before step 1. It is the run's model until a validation beats it. */
export interface FirstModel {
  /** The SHA-256 of its file. */
  readonly sha256: string;
  readonly score: number;
  /** The mean of `score` and the untouched pretrained model's score. A lower score counts towards an early stop. */
  readonly promisingScore: number;
  readonly fingerprint: ScoreFingerprint;
}

export function initialProgress(): Progress {
  return {
    position: 0,
    skippedInRow: 0,
    best: null,
    validationsSinceBest: 0,
    sparedSteps: [],
    pretrained: null,
    firstModel: null,
    validatedStep: 0,
    isValidationOwed: false,
    owedCheckpoint: null,
    begunCheckpoint: null,
    checkpointedBest: null,
    checkpointedStep: null,
  };
}

export function encodeProgress(progress: Progress, step: number): JsonValue {
  const { position, best, validationsSinceBest, sparedSteps, pretrained, firstModel, clock } = progress;
  return {
    position,
    validationsSinceBest,
    best: best === null ? null : { ...best },
    ...(sparedSteps.length > 0 && { sparedSteps }),
    ...(pretrained && { pretrained }),
    ...(firstModel && { firstModel: { ...firstModel } }),
    ...(progress.validatedStep < step && { isValidationPostponed: true }),
    ...(progress.isValidationOwed && { isValidationOwed: true }),
    ...(clock && { clock }),
  };
}

/**
 * Reads the progress from a checkpoint's metadata. A missing or malformed field gets its initial value.
 *
 * @param step - The checkpoint's step, whose validation counts as done unless a stop has put it off.
 */
export function decodeProgress(value: JsonValue | undefined, step: number): Progress {
  const { position, best, validationsSinceBest, sparedSteps, pretrained, firstModel, clock } = fieldsOf(value);
  const isValidationPostponed = fieldsOf(value)['isValidationPostponed'] === true;
  const isValidationOwed = fieldsOf(value)['isValidationOwed'] === true;
  return {
    ...initialProgress(),
    position: isCount(position) ? position : 0,
    best: decodeBest(best),
    validationsSinceBest: isCount(validationsSinceBest) ? validationsSinceBest : 0,
    sparedSteps: Array.isArray(sparedSteps) ? sparedSteps.filter(isCount) : [],
    pretrained: decodePretrained(pretrained),
    firstModel: decodeFirstModel(firstModel),
    validatedStep: isValidationPostponed || isValidationOwed ? step - 1 : step,
    isValidationOwed,
    checkpointedBest: decodeBest(best),
    checkpointedStep: step,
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

function decodePretrained(value: JsonValue | undefined): Progress['pretrained'] {
  const { source, sha256 } = fieldsOf(value);
  return typeof source === 'string' && typeof sha256 === 'string' ? { source, sha256 } : null;
}

function decodeFirstModel(value: JsonValue | undefined): FirstModel | null {
  const { sha256, score, promisingScore, fingerprint } = fieldsOf(value);
  if (typeof sha256 !== 'string' || typeof score !== 'number' || typeof promisingScore !== 'number') return null;
  return { sha256, score, promisingScore, fingerprint: fieldsOf(fingerprint) as ScoreFingerprint };
}

function fieldsOf(value: JsonValue | undefined): Readonly<Record<string, JsonValue>> {
  return typeof value === 'object' && value !== null && !Array.isArray(value)
    ? (value as Readonly<Record<string, JsonValue>>)
    : {};
}
