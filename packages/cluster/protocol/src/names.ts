// Workers send these names, which become metric labels. The lists are fixed, because each value makes a time series.

/** The phases of a step's time. `apply` is the optimizer step, and `replica audit` compares the ranks' weights. */
export const STEP_PHASES = [
  'waiting for data',
  'gradients',
  'apply',
  'validation',
  'replica audit',
  'checkpoint',
] as const;
export type StepPhase = (typeof STEP_PHASES)[number];

/** The retrieval metrics on held-out classes, as @circlet/evaluation computes them. Some need cameras. */
export const SCORE_NAMES = [
  'recallAt1',
  'recallAt2',
  'recallAt4',
  'recallAt5',
  'recallAt8',
  'recallAt10',
  'map',
  'minp',
  'mapAtR',
  'rPrecision',
] as const;

/**
 * Each evaluation comes with notes of the form `name: value` on how it was scored. A note with this name warns that
 * some evaluated classes were also trained, so the scores are not those of held-out classes.
 */
export const TRAINED_CLASSES = 'trainedClasses';

export function hasTrainedClasses(conventions: readonly string[]): boolean {
  return noteOf(conventions, TRAINED_CLASSES) !== undefined;
}

export function noteOf(conventions: readonly string[], name: string): string | undefined {
  return conventions.find((line) => line.startsWith(`${name}: `))?.slice(`${name}: `.length);
}

/** A note with this name says which images chose the model. */
export const SELECTION = 'selection';

/** A note with this name says which copies of images were left out of the scores. */
export const COPIES = 'copies';

/** A note with this name begins with the number of queries that the scores leave out. */
export const LEFT_OUT = 'leftOut';

export function numLeftOut(conventions: readonly string[]): number {
  return Number.parseInt(noteOf(conventions, LEFT_OUT) ?? '0');
}

/** This convention says that only a sample of the images was scored. */
export const SAMPLE = 'sample';

/** Workers report the similarities of pairs at these quantiles. */
export const SIMILARITY_QUANTILES: readonly number[] = [0.05, 0.25, 0.5, 0.75, 0.95];
