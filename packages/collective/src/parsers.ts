// These functions parse input from other processes. They are exported only for the fuzzer in tools/campaign.
export { openRegion } from './shared-memory/region.ts';
export { type PullListeners, readLane, type Senders } from './zeromq/pull-lane.ts';
