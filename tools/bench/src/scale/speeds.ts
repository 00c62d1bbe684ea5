import { BUCKETS, GRADIENT_BYTES, PER_NODE } from './face-r100.ts';
import type { Measurement } from './measure.ts';

/** The speeds of one worker's CPU threads, by the flags that set them. Rates are in MB/s of the bytes that it sends. */
export interface HostSpeeds {
  /** An all-reduce in shared memory, on one thread. */
  readonly 'memory-rate': number;
  /** Encrypting, sending, receiving, decrypting and adding, one after the other. */
  readonly 'network-rate': number;
  /** The slowest of those stages, which limits overlapping buckets. */
  readonly 'pipeline-rate': number;
  /** A plain copy. */
  readonly 'copy-rate': number;
  /** The main thread's time for sending one frame to another node and receiving one. */
  readonly 'frame-us': number;
  /** The time for a small op that leaves the graph, passes through shared memory and returns. */
  readonly 'round-trip-us': number;
}

/** `bench:scale --measure` printed these for a Xeon at 2.0 GHz. */
export const XEON: HostSpeeds = {
  'memory-rate': 2239,
  'network-rate': 333,
  'pipeline-rate': 910,
  'copy-rate': 3875,
  'frame-us': 938,
  'round-trip-us': 1749,
};

/** Eight nodes of eight real ranks would not fit on one machine. */
export const RANKS_ON_EIGHT_NODES = 2;

/** The benchmark has no TensorFlow, so this time for leaving the graph and returning to it is assumed. */
const GRAPH_US = 500;
const NUM_HEAD_OPS = 4;

export function speedsOf(oneNode: Measurement, eightNodes: Measurement): HostSpeeds {
  const rate = (bytes: number, ms: number): number => Math.round(bytes / 1000 / ms);
  const memoryBytes = 2 * (1 - 1 / PER_NODE) * GRADIENT_BYTES;
  // Between eight nodes, a rank all-reduces its share of each bucket in six frames.
  const [networkBytes, numFrames] = [(2 * (7 / 8) * GRADIENT_BYTES) / PER_NODE, 6 * BUCKETS.length];
  const { main, sums, cipher, ZeroMQ } = eightNodes.buckets;
  const addingMs = Math.max(0, sums - (oneNode.buckets.sums * RANKS_ON_EIGHT_NODES) / PER_NODE);
  return {
    'memory-rate': rate(memoryBytes, oneNode.buckets.sums),
    'network-rate': rate(networkBytes, cipher + ZeroMQ + addingMs),
    'pipeline-rate': rate(networkBytes, Math.max(cipher, ZeroMQ, addingMs)),
    'copy-rate': rate(GRADIENT_BYTES, oneNode.copy.all),
    'frame-us': Math.round((1000 * main) / numFrames),
    'round-trip-us': Math.round((1000 * (oneNode.head.main + oneNode.head.ZeroMQ)) / NUM_HEAD_OPS) + GRAPH_US,
  };
}
