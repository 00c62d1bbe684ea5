import { MAX_GATHERED_BYTES, MAX_RING_HOSTS, MIN_RING_STEP_BYTES } from '@circlet/collective/internal';
import { type Cluster, hostsOf, isPowerOfTwo, type Strategy } from './cluster.ts';

/** A step in the cost model of a collective op: every rank sends to one peer and receives as much from another. */
export interface Move {
  /** The rank that `rank` sends to. */
  readonly to: (rank: number) => number;
  /** The bytes that each rank sends. */
  readonly bytes: number;
  /** Whether the receiver adds the data (reduce-scatter) or only stores it (all-gather). */
  readonly adds: boolean;
  /** Whether each chunk is forwarded as soon as it has arrived. Otherwise the whole previous step must have ended. */
  readonly isPipelined: boolean;
}

/** Returns the steps of an all-reduce of `bytes` by the given algorithm. An urgent one blocks the passes. */
export function allReduceMoves(
  bytes: number,
  cluster: Cluster,
  algorithm: Strategy['algorithm'],
  isUrgent: boolean = false,
): readonly Move[] {
  const { workers } = cluster;
  const { numHosts, perHost } = hostsOf(cluster);
  switch (algorithm) {
    case 'ring': {
      const around = (rank: number) => (rank + 1) % workers;
      return [
        ...ringPass(around, bytes / workers, workers, 'reduce-scatter'),
        ...ringPass(around, bytes / workers, workers, 'all-gather', { continues: true }),
      ];
    }
    case 'halving-doubling':
      return halvingDoubling(bytes, workers);
    case 'two-level': {
      const withinHost = nextWithinHost(perHost);
      const toNextHost = (rank: number) => (rank + perHost) % workers;
      // Between hosts, each rank all-reduces its own segment of its host's sum.
      const segment = bytes / perHost;
      const share = segment / numHosts;
      const ring = [
        ...ringPass(toNextHost, share, numHosts, 'reduce-scatter'),
        ...ringPass(toNextHost, share, numHosts, 'all-gather', { continues: true }),
      ];
      let betweenHosts = [...reversed(gatherBetweenHosts(share, cluster)), ...gatherBetweenHosts(share, cluster)];
      if (numHosts <= MAX_RING_HOSTS || share >= MIN_RING_STEP_BYTES) betweenHosts = ring;
      if (isUrgent && segment * numHosts <= MAX_GATHERED_BYTES) betweenHosts = gatherBetweenHosts(segment, cluster);
      return [
        ...ringPass(withinHost, segment, perHost, 'reduce-scatter'),
        ...betweenHosts,
        ...ringPass(withinHost, segment, perHost, 'all-gather'),
      ];
    }
  }
}

/**
 * Returns the steps of an all-gather to which each rank contributes `bytes`. Ranks with equal local rank gather between
 * the hosts at doubling distances (Bruck et al., 1997), and then each host's ranks exchange what they have.
 */
export function allGatherMoves(bytes: number, cluster: Cluster): readonly Move[] {
  const { numHosts, perHost } = hostsOf(cluster);
  return [
    ...gatherBetweenHosts(bytes, cluster),
    ...ringPass(nextWithinHost(perHost), bytes * numHosts, perHost, 'all-gather'),
  ];
}

function gatherBetweenHosts(bytes: number, cluster: Cluster): Move[] {
  const { numHosts, perHost } = hostsOf(cluster);
  return Array.from({ length: Math.ceil(Math.log2(numHosts)) }, (_, round): Move => ({
    to: (rank) => (rank + 2 ** round * perHost) % cluster.workers,
    // A rank has the data of 2^round hosts by this round, and sends no more than its peer still lacks.
    bytes: bytes * Math.min(2 ** round, numHosts - 2 ** round),
    adds: false,
    isPipelined: false,
  }));
}

/** Returns the steps of a reduce-scatter of `bytes`, which are those of the all-gather in reverse. */
export function reduceScatterMoves(bytes: number, cluster: Cluster): readonly Move[] {
  const { perHost } = hostsOf(cluster);
  return [
    ...ringPass(nextWithinHost(perHost), bytes / perHost, perHost, 'reduce-scatter'),
    ...reversed(gatherBetweenHosts(bytes / cluster.workers, cluster)),
  ];
}

/** Turns the steps of an all-gather into those of a reduce-scatter. */
function reversed(moves: readonly Move[]): Move[] {
  return moves.map((move) => ({ ...move, adds: true })).reverse();
}

function nextWithinHost(perHost: number): Move['to'] {
  // This is the host's first rank plus the next local rank.
  return (rank) => rank - (rank % perHost) + ((rank + 1) % perHost);
}

/**
 * Returns the steps of one pass around a ring of `size` ranks (Patarasuk and Yuan, 2009).
 * With `continues`, the pass directly follows another over the same segments.
 */
function ringPass(
  to: Move['to'],
  bytes: number,
  size: number,
  phase: 'reduce-scatter' | 'all-gather',
  { continues = false } = {},
): Move[] {
  const adds = phase === 'reduce-scatter';
  return Array.from({ length: size - 1 }, (_, index) => ({ to, bytes, adds, isPipelined: continues || index > 0 }));
}

/**
 * Returns the steps of recursive halving and doubling (Rabenseifner, 2004). Nearest peers come first, so the largest
 * messages stay within a host. If the world size is not a power of two, only the number of hops is modelled correctly,
 * which suffices for small buffers.
 */
function halvingDoubling(bytes: number, workers: number): Move[] {
  const rounds = Math.ceil(Math.log2(workers));
  const isPaired = isPowerOfTwo(workers);
  const halving = Array.from({ length: rounds }, (_, round): Move => ({
    to: (rank) => (isPaired ? rank ^ (1 << round) : (rank + (1 << round)) % workers),
    bytes: bytes / 2 ** (round + 1),
    adds: true,
    isPipelined: false,
  }));
  return [...halving, ...halving.map((move) => ({ ...move, adds: false })).reverse()];
}
