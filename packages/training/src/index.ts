export { type AllReduceCheck, allReduceCheck } from './replica/all-reduce-check.ts';
export { broadcastJson } from './replica/broadcast-json.ts';
export { buildNetwork } from './plan/build-network.ts';
export * from '@circlet/checkpoint';
export { copyState } from './replica/copy-state.ts';
export { type FrozenEmbedder, frozenEmbedder } from './frozen-embedder.ts';
export { createTrainer } from './create-trainer.ts';
export { TrainingPlanError } from './errors.ts';
export { initializeHeadFromEmbeddings } from './state/mean-embedding-head.ts';
export { estimateMemory } from './plan/estimate-memory.ts';
export { HEAD, rateFactorOf } from './plan/model.ts';
export { compareReplicas, type ReplicaComparison } from './replica/replica-comparison.ts';
export type { TensorRange } from './replica/replica-slices.ts';
export { scheduleFactor } from './optimizer/schedule.ts';
export { assignMicroBatches } from './plan/micro-batch-plan.ts';
export { modelTensors, mustHaveEqualReplicas } from './state/trainer-state.ts';
export { restoreCheckpoint } from './state/restore-checkpoint.ts';
export { beginCheckpoint, saveCheckpoint, saveModel } from './state/trainer-checkpoint.ts';
export type * from './trainer.ts';
export type { TrainerOptions } from './plan/training-plan.ts';
export {
  type StepCommitFlags,
  createCommitFlags,
  deferredCommitFlags,
  type StepDecisions,
  type StepRequests,
} from './step/commit-flags.ts';
export { projectionWeights, readWeightsOf, type Weights } from './state/model-weights.ts';
