import type { Algorithm } from '../all-reduce/algorithm.ts';
import { isRingAcross } from '../all-reduce/two-level.ts';
import { distancesOf } from '../bruck.ts';
import type { Hosts } from '../topology.ts';

/** A group's measurements of its network and CPUs. All ranks hold those of the slowest rank. */
export interface Calibration {
  /** The time that a small message (frame) takes from one rank to the next. */
  readonly latencySeconds: number;
  /** The time per byte from a rank to its successor, while all ranks send. */
  readonly secondsPerByte: number;
  /** The fixed cost of a frame. */
  readonly secondsPerFrame: number;
  /** The time to add one byte. */
  readonly secondsPerSummedByte: number;
  /** The time per byte of the reduce-scatter and all-gather within a host, or 0 if no host has several ranks. */
  readonly localSecondsPerByte: number;
  /** The number of parallel connections with which `secondsPerByte` was measured. */
  readonly streams: number;
  /** The hops of a phase within a host, which are 1 in shared memory. The default is one for each of its ranks. */
  readonly localHops?: number;
}

/**
 * Predicts the time of an all-reduce of `bytes` on the wire (docs/contribute/design-notes.md#choosing-an-all-reduce-algorithm).
 * `hosts` lists the ranks of each host. The benchmark `bench:links` shows how well the model fits.
 */
export function predictSeconds(
  algorithm: Algorithm,
  bytes: number,
  chunkBytes: number,
  calibration: Calibration,
  hosts: Hosts,
): number {
  const size = hosts.reduce((sum, ranks) => sum + ranks.length, 0);
  if (size === 1) return 0;
  switch (algorithm) {
    case 'ring':
      return ringSeconds(size, bytes, chunkBytes, calibration);
    case 'halving-doubling':
      return halvingDoublingSeconds(size, bytes, chunkBytes, calibration, hosts);
    case 'two-level':
      return twoLevelSeconds(bytes, chunkBytes, calibration, hosts);
  }
}

/**
 * A ring of N ranks takes 2(N − 1) steps, each of which sends 1/N of the bytes in pipelined chunks. A step lasts until
 * its bytes are transferred or its first chunk can be forwarded, whichever is longer. The last chunk's latency and
 * addition overlap with nothing, so they count once more.
 */
function ringSeconds(size: number, bytes: number, chunkBytes: number, calibration: Calibration): number {
  const { latencySeconds, secondsPerByte, secondsPerFrame, secondsPerSummedByte } = calibration;
  const segmentBytes = bytes / size;
  const firstChunkBytes = Math.min(chunkBytes, segmentBytes);
  const transferSeconds = segmentBytes * secondsPerByte + numFrames(segmentBytes, firstChunkBytes) * secondsPerFrame;
  const firstChunkSeconds = latencySeconds + secondsPerFrame + firstChunkBytes * secondsPerByte;
  const addChunkSeconds = firstChunkBytes * secondsPerSummedByte;
  const reduceScatter = (size - 1) * Math.max(transferSeconds, firstChunkSeconds + addChunkSeconds);
  const allGather = (size - 1) * Math.max(transferSeconds, firstChunkSeconds);
  return reduceScatter + allGather + latencySeconds + addChunkSeconds;
}

/** Ranks at distances 1, 2, 4, … exchange 1/2, 1/4, 1/8, … of the bytes, once to reduce and once to gather. */
function halvingDoublingSeconds(
  size: number,
  bytes: number,
  chunkBytes: number,
  calibration: Calibration,
  hosts: Hosts,
): number {
  const { latencySeconds, secondsPerByte, secondsPerFrame, secondsPerSummedByte } = calibration;
  const transfer = (stepBytes: number, contention: number): number =>
    latencySeconds + stepBytes * secondsPerByte * contention + numFrames(stepBytes, chunkBytes) * secondsPerFrame;
  const addChunkSeconds = (stepBytes: number): number => Math.min(stepBytes, chunkBytes) * secondsPerSummedByte;
  const numActive = 2 ** Math.floor(Math.log2(size));
  const perHost = Math.max(...hosts.map((ranks) => ranks.length));
  let seconds = 0;
  for (let distance = 1, stepBytes = bytes / 2; distance < numActive; distance *= 2, stepBytes /= 2) {
    // At this distance all ranks of a host exchange with another host at once, over the link that they share.
    const contention = hosts.length > 1 && distance >= perHost ? perHost : 1;
    seconds += 2 * transfer(stepBytes, contention) + addChunkSeconds(stepBytes);
  }
  // A rank beyond the power of two sends its whole buffer to a peer, and receives the whole result.
  return size === numActive ? seconds : seconds + 2 * transfer(bytes, 1) + addChunkSeconds(bytes);
}

/** Each host reduces locally. The hosts then all-reduce by a ring, or by Bruck's algorithm for many small steps. */
function twoLevelSeconds(bytes: number, chunkBytes: number, calibration: Calibration, hosts: Hosts): number {
  const perHost = Math.max(...hosts.map((ranks) => ranks.length));
  const numSegments = Math.min(...hosts.map((ranks) => ranks.length));
  // On each host, `numSegments` ranks all-reduce one segment each, and share the host's bandwidth.
  const sharedLink = { ...calibration, secondsPerByte: calibration.secondsPerByte * numSegments };
  const allReduceSeconds = isRingAcross(hosts.length, bytes / numSegments) ? ringSeconds : bruckSeconds;
  const acrossHosts = allReduceSeconds(hosts.length, bytes / numSegments, chunkBytes, sharedLink);
  const { localHops = perHost } = calibration;
  return acrossHosts + 2 * localHops * calibration.latencySeconds + bytes * calibration.localSecondsPerByte;
}

/** Bruck's reduce-scatter and all-gather each take one step at each of the distances 1, 2, 4, … between ranks. */
function bruckSeconds(size: number, bytes: number, chunkBytes: number, calibration: Calibration): number {
  const { latencySeconds, secondsPerByte, secondsPerFrame, secondsPerSummedByte } = calibration;
  return distancesOf(size).reduce((seconds, distance) => {
    // An all-gather step sends the `distance` segments that a rank has, or the fewer that its peer still lacks.
    const stepBytes = (bytes / size) * Math.min(distance, size - distance);
    const transfer = latencySeconds + stepBytes * secondsPerByte + numFrames(stepBytes, chunkBytes) * secondsPerFrame;
    return seconds + 2 * transfer + Math.min(stepBytes, chunkBytes) * secondsPerSummedByte;
  }, 0);
}

function numFrames(bytes: number, chunkBytes: number): number {
  return Math.max(1, Math.ceil(bytes / chunkBytes));
}
