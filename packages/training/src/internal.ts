// Helpers for Circlet's other packages. Nothing here is promised to users.
export { backboneUpdates, type StepClock, UNSHIFTED_CLOCK } from './optimizer/step-clock.ts';
export { Gathering } from './state/gather-rows.ts';
export { type Move, moveRows } from './state/move-rows.ts';
export { restoreEvaluatedModel, restoreTensors } from './state/restore-checkpoint.ts';
export { shardedHead } from './state/shard.ts';
export { startCheckpoint } from './state/trainer-checkpoint.ts';
export { usesXla, wantsNccl } from './plan/fusion.ts';
export { checkDeviceGroup } from './replica/device-group-check.ts';
export { fewestTensorShards } from './plan/head-plan.ts';
export { countRows, microBatchRows, type Rows } from './plan/micro-batch-plan.ts';
export { type PendingGradients, readGradients } from './step/read-gradients.ts';
