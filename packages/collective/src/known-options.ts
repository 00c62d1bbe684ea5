// These lists let the package warn of unknown options. The type checker fails if one lacks an option of its type.
import type { AllReduceOptions, CollectiveOptions, TreeOptions } from './group.ts';
import type { RingGroupOptions } from './ring-group.ts';
import type { ConnectGroupOptions } from './zeromq/connect.ts';

type Known<Options> = Readonly<Record<keyof Options, true>>;

export const OP_OPTIONS: Known<CollectiveOptions> = { name: true, lane: true, signal: true };
export const TREE_OPTIONS: Known<TreeOptions> = { ...OP_OPTIONS, leaves: true };
export const ALL_REDUCE_OPTIONS: Known<AllReduceOptions> = {
  ...OP_OPTIONS,
  operation: true,
  wire: true,
  bf16Pairs: true,
};

const GROUP_OPTIONS: Known<RingGroupOptions | ConnectGroupOptions> = {
  generation: true,
  algorithm: true,
  chunkBytes: true,
  streams: true,
  reducer: true,
  silenceMs: true,
  deadlockWarningMs: true,
  sharedMemoryFromBytes: true,
  onCollective: true,
  onWait: true,
  onBegin: true,
};

export const RING_GROUP_OPTIONS: Known<RingGroupOptions> = {
  ...GROUP_OPTIONS,
  hosts: true,
  plan: true,
  sharedMemory: true,
};

export const CONNECT_OPTIONS: Known<ConnectGroupOptions> = {
  job: true,
  rank: true,
  endpoints: true,
  connectTimeoutMs: true,
  sharedMemoryThreads: true,
  ...GROUP_OPTIONS,
};
