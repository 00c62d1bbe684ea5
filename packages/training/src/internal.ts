// Helpers for Circlet's other packages. Nothing here is promised to users.
export { type StepClock, UNSHIFTED_CLOCK } from './optimizer/step-clock.ts';
export { restoreEvaluatedModel } from './state/restore-checkpoint.ts';
export { usesXla } from './plan/fusion.ts';
export { countRows, microBatchRows, type Rows } from './plan/micro-batch-plan.ts';
export { type PendingGradients, readGradients } from './step/read-gradients.ts';
