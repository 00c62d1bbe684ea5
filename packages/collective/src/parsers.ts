// These functions parse input from other processes, and are exported only for the fuzzer in tools/campaign. index.ts is
// the API.
export { openRegion } from './shared-memory/region.ts';
export { type PullListeners, readLane, type Senders } from './zeromq/pull-lane.ts';
