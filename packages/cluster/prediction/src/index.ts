export { ALGORITHMS, type Algorithm, type Cluster, type Link, type Strategy } from './cluster.ts';
export { PredictionError } from './errors.ts';
export { MAX_PROFILE_BYTES } from './limits.ts';
export { canCompress, gradientMatrices } from './power-sgd.ts';
export { type Help, predict, type Prediction } from './predict.ts';
export { type Exchange, parseProfile, type StepProfile } from './profile.ts';
export type { Scenario } from './scenario.ts';
export { secondsWaited, stepRecorder } from './record.ts';
export { timedQueue } from './timed-queue.ts';
