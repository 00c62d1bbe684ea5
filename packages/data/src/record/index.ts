// This entry point records what a model is trained on, and compares data with that record.
export { pickEvenly } from '../core/pick-evenly.ts';
export { datasetsAsOf } from './as-of.ts';
export { findOverlap, findTrainedImages, type Overlap, overlapOf } from './find-overlap.ts';
export type { Sighting } from './sightings.ts';
export {
  mergeRecords,
  parseTrainingRecord,
  recordTraining,
  type TrainingRecord,
  UNKNOWN_TRAINING,
  withoutThumbnails,
} from './training-record.ts';
