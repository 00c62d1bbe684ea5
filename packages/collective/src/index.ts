/**
 * Process groups and collective ops, like `torch.distributed`, over ZeroMQ sockets and shared memory.
 *
 * @module @circlet/collective
 */

export {
  CollectiveArgumentError,
  CollectiveError,
  CollectiveMismatchError,
  ConnectError,
  FramesLostError,
  GroupAbortedError,
  PeerLostError,
  PeerSilentError,
} from './errors.ts';
export type { CollectiveActivity, Wait } from './activity.ts';
export { forkGroup } from './fork-group.ts';
export type { AllGatherOptions, AllReduceOptions, CollectiveOptions, Group, TreeOptions } from './group.ts';
export { memoryGroups } from './memory-transport.ts';
export { type Reducer, scalarReducer } from './reducer.ts';
export type { CollectiveAlgorithm, CollectiveReport } from './scheduler.ts';
export type { Algorithm } from './all-reduce/algorithm.ts';
export { type Calibration, predictSeconds } from './plan/cost-model.ts';
export { describePlan, planTable } from './plan/describe-plan.ts';
export { choiceFor, choosePlan, type CollectivePlan, type PlanOverrides } from './plan/plan.ts';
export type { RingGroupOptions } from './ring-group.ts';
export { countTraffic, type Traffic } from './traffic.ts';
export { addUp, type Leaves, type Subtree, type SubtreeSum, subtreesOf } from './tree/subtree.ts';
export { defaultReducer } from './wasm-reducer.ts';
export { connectGroup, type ConnectGroupOptions } from './zeromq/connect.ts';
export type { LaneSecurity } from './zeromq/lane-guard.ts';
export { bindLanes, type BindOptions, type BoundLanes } from './zeromq/lane-sockets.ts';
