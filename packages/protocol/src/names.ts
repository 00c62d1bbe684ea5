// Workers send these names, which become metric labels. The lists are fixed, because each value makes a time series.

/** The phases into which a step's time is divided. */
export const STEP_PHASES = [
  'waiting for data',
  'gradients',
  'apply',
  'validation',
  'replica audit',
  'checkpoint',
] as const;
export type StepPhase = (typeof STEP_PHASES)[number];

/** The retrieval metrics on held-out classes, as @circlet/evaluation computes them. */
export const SCORE_NAMES = ['recallAt1', 'recallAt2', 'recallAt4', 'recallAt8', 'map', 'mapAtR', 'rPrecision'] as const;

/**
 * An evaluation lists its conventions, which are notes of the form `name: value`. It has one of this name if some of
 * its classes were also trained, so that its scores are not held-out scores.
 */
export const TRAINED_CLASSES = 'trainedClasses';

export function hasTrainedClasses(conventions: readonly string[]): boolean {
  return conventions.some((line) => line.startsWith(`${TRAINED_CLASSES}:`));
}

/** The final evaluation has a convention of this name if its images helped to choose the weights. */
export const SELECTION = 'selection';

/** Workers report the similarities of pairs at these quantiles. */
export const SIMILARITY_QUANTILES: readonly number[] = [0.05, 0.25, 0.5, 0.75, 0.95];
