import type { Group } from '@circlet/collective';
import type { RetrievalScores } from '@circlet/evaluation';
import type { Recipe } from '@circlet/recipe';
import type { ScoreFingerprint } from '@circlet/recipe/internal';
import { broadcastScalar } from './broadcast-scalar.ts';
import { type Progress, scheduleStep } from './progress.ts';

const RECALL_TOLERANCE = 0.01;

export const METRIC_NAMES = { recallAt1: 'Recall@1', map: 'mAP', mapAtR: 'mAP@R' } as const;

/** All ranks throw this when one of them has left its share of a validation because the run is asked to stop or to regroup. */
export class ValidationStopped extends Error {}

export interface Validation {
  isDue(step: number): boolean;
  /**
   * Evaluates the current weights, and only then updates the best score, because an interrupted validation is repeated.
   * @throws ValidationStopped
   */
  run(): Promise<void>;
}

export interface ValidationDependencies {
  readonly settings: Recipe['validation'];
  readonly stepsPerEpoch: number;
  /** The length of the frozen start, whose validations use up no patience. Default: 0. */
  readonly numFrozenSteps?: number;
  readonly group: Group;
  readonly progress: Progress;
  readonly step: () => number;
  /** What this run scores. `progress.best` has the same, because a resume drops a score with another. */
  readonly fingerprint: ScoreFingerprint;
  /** On rank 0, the score before the first step, if it is known. A validation must beat it to count as an improvement. */
  readonly startingScore?: number | undefined;
  /** On rank 0: until a validation beats `startingScore`, scores above this one do not count towards an early stop. */
  readonly promisingScore?: number | undefined;
  /** Returns the metrics on rank 0, and null on other ranks or without validation images. */
  readonly evaluate: () => Promise<RetrievalScores | null>;
}

/** Validates on held-out classes at the recipe's interval, and tracks the best score, as early stopping needs. */
export function periodicValidation(dependencies: ValidationDependencies): Validation {
  const { settings, stepsPerEpoch, group, progress, step, evaluate, startingScore = -Infinity } = dependencies;
  const { fingerprint, promisingScore = Infinity, numFrozenSteps = 0 } = dependencies;
  const interval = validationInterval(settings, stepsPerEpoch);
  return {
    isDue: (at) =>
      (progress.isValidationOwed && interval > 0) ||
      isMultiple(settings.everySteps > 0 ? at : scheduleStep(progress, at), interval),
    async run() {
      const score = await broadcastScalar(group, 'validation', (await evaluate())?.[metricOf(settings)] ?? NaN);
      progress.isValidationOwed = false;
      // An evaluation that was skipped counts neither as the best nor towards an early stop.
      if (Number.isNaN(score)) return;
      const scoreToBeat = progress.best?.score ?? (await broadcastScalar(group, 'starting score', startingScore));
      if (score > scoreToBeat) {
        progress.best = { step: step(), score, fingerprint };
        progress.validationsSinceBest = 0;
        return;
      }
      // `progress.best` is equal on all ranks, so either all of them join the broadcast or none does.
      const countsTowardsStop =
        progress.best !== null || score <= (await broadcastScalar(group, 'promising score', promisingScore));
      if (countsTowardsStop && step() > numFrozenSteps) progress.validationsSinceBest++;
    },
  };
}

/** Tells whether this step has the best score so far, and the recipe keeps the best checkpoint. */
export function isBestAt({ bestCheckpoint }: Recipe['validation'], { best }: Progress, step: number): boolean {
  return bestCheckpoint && best?.step === step;
}

/** Tells whether early stopping has run out of patience. */
export function hasStalled({ earlyStop }: Recipe['validation'], { validationsSinceBest }: Progress): boolean {
  return earlyStop !== null && validationsSinceBest >= earlyStop.patience;
}

/** Returns the number of steps between two validations, or 0 if there are none during training. */
export function validationInterval({ everySteps, everyEpochs }: Recipe['validation'], stepsPerEpoch: number): number {
  return everySteps > 0 ? everySteps : Math.round(everyEpochs * stepsPerEpoch);
}

/** Returns the metric that ranks checkpoints. */
export function metricOf({ metric = 'recallAt1' }: Recipe['validation']): NonNullable<Recipe['validation']['metric']> {
  return metric;
}

/** Tells whether training lowered the recipe's metric, or Recall@1 by more than the tolerance and than one query. */
export function isWorseThan(
  trained: RetrievalScores,
  pretrained: RetrievalScores,
  settings: Recipe['validation'],
): boolean {
  const metric = metricOf(settings);
  const recallLost = pretrained.recallAt1 - trained.recallAt1;
  const numQueriesLost = Math.round(recallLost * trained.numQueries);
  return trained[metric] < pretrained[metric] || (recallLost > RECALL_TOLERANCE && numQueriesLost > 1);
}

/** Returns whether a step is a multiple of the interval. An interval of 0 means never. */
export function isMultiple(step: number, interval: number): boolean {
  return interval > 0 && step % interval === 0;
}
