import type { Cluster } from './cluster.ts';
import type { EventQueue } from './event-queue.ts';

/** One chunk of a collective op, in transit between two ranks. */
export interface Message {
  readonly from: number;
  readonly to: number;
  /** Whether both ranks are on the same host. */
  readonly isLocal: boolean;
  /** The index of the sender's connection ({@link Lane}) that carries it. */
  readonly lane: number;
  /** Whether its op blocks the forward or backward pass, as SyncBatchNorm's does. */
  readonly isUrgent: boolean;
  readonly bytes: number;
  /** The indices of the collective op, of its `move` (one send-and-receive round, as in a ring) and of the chunk. */
  readonly collective: number;
  readonly move: number;
  readonly chunk: number;
}

export interface Network {
  send(message: Message): void;
}

/** One of a rank's connections. It sends its messages in order, one at a time. */
interface Lane {
  readonly waiting: Message[];
  /** The time at which its current message has left. `willWake` says that an event is scheduled for that time. */
  freeAt: number;
  willWake: boolean;
}

export interface NetworkOptions {
  readonly cluster: Cluster;
  readonly numRanks: number;
  /** The number of lanes of each rank. */
  readonly numLanes: number;
  /** The number of ranks on each host. */
  readonly perHost: number;
  readonly events: EventQueue;
  readonly onArrival: (message: Message) => void;
}

/**
 * Simulates the network: each rank's lanes, each host's link, and shared memory within a host. A message occupies its
 * lane, the sender's link and the receiver's link for as long as its bytes take on each, and moves at the speed of
 * the slowest (cut-through). Lanes share a link message by message. A small urgent message (one that blocks
 * the pass) does not queue behind a gradient bucket, because their packets interleave, but its bytes still count.
 */
export function network({ cluster, numRanks, numLanes, perHost, events, onArrival }: NetworkOptions): Network {
  const { link, localLink, laneBytesPerSecond, secondsPerFrame = 0 } = cluster;
  const lanes: Lane[] = Array.from({ length: numRanks * numLanes }, () => ({
    waiting: [],
    freeAt: 0,
    willWake: false,
  }));
  const numHosts = numRanks / perHost;
  // These hold the times at which each host's uplink and downlink, and each rank's shared memory, become free.
  const uplinkFreeAt = new Float64Array(numHosts);
  const downlinkFreeAt = new Float64Array(numHosts);
  const memoryFreeAt = new Float64Array(numRanks);
  const mainThreadFreeAt = new Float64Array(numRanks);

  /** Reserves both hosts' links for a message, and returns when its last byte has passed them, without the latency. */
  const reserveLinks = ({ from, to, bytes, isUrgent }: Message): number => {
    const seconds = bytes / link.bytesPerSecond;
    const fromHost = Math.floor(from / perHost);
    const toHost = Math.floor(to / perHost);
    const now = events.nowSeconds;
    if (isUrgent) {
      uplinkFreeAt[fromHost] = Math.max(now, uplinkFreeAt[fromHost] as number) + seconds;
      downlinkFreeAt[toHost] = Math.max(now, downlinkFreeAt[toHost] as number) + seconds;
      return now + seconds;
    }
    const begin = Math.max(now, uplinkFreeAt[fromHost] as number);
    uplinkFreeAt[fromHost] = begin + seconds;
    const end = Math.max(begin, downlinkFreeAt[toHost] as number) + seconds;
    downlinkFreeAt[toHost] = end;
    return end;
  };

  const reserveMemory = ({ from, bytes }: Message): number => {
    const end = Math.max(events.nowSeconds, memoryFreeAt[from] as number) + bytes / localLink.bytesPerSecond;
    memoryFreeAt[from] = end;
    return end;
  };

  const reserveMainThread = ({ from }: Message): number =>
    (mainThreadFreeAt[from] = Math.max(events.nowSeconds, mainThreadFreeAt[from] as number) + secondsPerFrame);

  const transmit = (lane: Lane, message: Message): void => {
    const { isLocal, bytes } = message;
    const end = isLocal
      ? reserveMemory(message)
      : Math.max(reserveLinks(message), reserveMainThread(message) + bytes / laneBytesPerSecond);
    lane.freeAt = end;
    const { latencySeconds } = isLocal ? localLink : link;
    events.at(end + latencySeconds, () => onArrival(message));
  };

  const wakeWhenFree = (lane: Lane): void => {
    if (lane.willWake) return;
    lane.willWake = true;
    events.at(lane.freeAt, () => {
      lane.willWake = false;
      const next = lane.waiting.shift();
      if (next !== undefined) transmit(lane, next);
      if (lane.waiting.length > 0) wakeWhenFree(lane);
    });
  };

  return {
    send(message) {
      const lane = lanes[message.from * numLanes + message.lane] as Lane;
      if (lane.waiting.length === 0 && lane.freeAt <= events.nowSeconds) return transmit(lane, message);
      lane.waiting.push(message);
      wakeWhenFree(lane);
    },
  };
}
