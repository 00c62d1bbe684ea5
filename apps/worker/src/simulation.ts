// The cluster simulation in tools/campaign runs this worker logic without sockets or TensorFlow.
export { controlInbox, type WritableInbox } from './control/control-inbox.ts';
export { LeftBehindError } from './errors.ts';
export { broadcastScalar } from './loop/broadcast-scalar.ts';
export { runMembership, type GenerationWork } from './elastic/run-membership.ts';
export { encodeProgress, type Progress } from './loop/progress.ts';
export {
  dropShard,
  initialRankState,
  recordSkippedBatch,
  type RankState,
  syncRankState,
  trainingPosition,
} from './elastic/rank-state.ts';
export { risksUnsavedSteps, watchFirstStep } from './loop/first-step.ts';
export { train } from './loop/train.ts';
export type { TrainingLoop } from './loop/training-loop.ts';
export { unlessAborted } from '@circlet/common/internal/waiting';
export { untilRecorded } from './control/until-recorded.ts';
export { timedRequests } from './checkpoint/timed-requests.ts';
