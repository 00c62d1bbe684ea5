// These functions parse input from other processes. They are exported only for the fuzzer in tools/campaign.
export { openRegion } from './shared-memory/region.ts';
export { readLane } from './zeromq/pull-lane.ts';
