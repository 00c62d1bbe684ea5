// Helpers for Circlet's other packages. Nothing here is promised to users.
export { withPathsOfRun } from './checkpoint-recipe.ts';
export { type ResumeChange, resumeChanges } from './resume-changes.ts';
export { dryRunWarnings, lossWarnings, runLengthWarnings } from './run-warnings.ts';
export { howToTrainFurther } from './training-length.ts';
export { recipeFingerprint, type ScoreFingerprint, whyIncomparable } from './score-fingerprint.ts';
export { isPermanentCheckpoint } from './permanent-checkpoints.ts';
export {
  type BatchDivision,
  canShrink,
  dividesAnew,
  largestMicroBatch,
  microBatchesAt,
  type Shares,
  unevenDealCost,
} from './shares.ts';
export type { UpdateContext } from './optimizers/optimizer.ts';
export { optimizerOf, OPTIMIZERS } from './optimizers/table.ts';
export { largeHeadNote } from './head-sharding.ts';
export { howToLoad, RANDOM_START } from './missing-weights.ts';
export { needsValidationImages } from './validation-schema.ts';
export { needsPlugin } from './plugins.ts';
export { networkSettings } from './network-settings.ts';
