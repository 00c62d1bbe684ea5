import type { Cluster } from './cluster.ts';
import type { EventQueue } from './event-queue.ts';

/** One chunk of a collective op, in transit between two ranks. */
export interface Message {
  readonly from: number;
  readonly to: number;
  /** Whether both ranks are on the same host. */
  readonly isLocal: boolean;
  /** The index of the sender's stream that carries it. */
  readonly lane: number;
  /** Whether its op blocks the forward or backward pass, as SyncBatchNorm's does. */
  readonly isUrgent: boolean;
  readonly bytes: number;
  /** The indices of the message's collective op, of the algorithm's step (`move`) and of the chunk. */
  readonly collective: number;
  readonly move: number;
  readonly chunk: number;
}

export interface Network {
  send(message: Message): void;
}

/** One of a rank's connections. It sends its messages in order, one at a time. */
interface Stream {
  readonly waiting: Message[];
  /** The time at which its current message has left. `willWake` says that an event is scheduled for that time. */
  freeAt: number;
  willWake: boolean;
}

export interface NetworkOptions {
  readonly cluster: Cluster;
  readonly numRanks: number;
  /** The number of streams (lanes) of each rank. */
  readonly numLanes: number;
  /** The number of ranks on each host. */
  readonly perHost: number;
  readonly events: EventQueue;
  readonly onArrival: (message: Message) => void;
}

/**
 * Simulates the network: each rank's streams, each host's link, and shared memory within a host. A message occupies its
 * stream, the sender's link and the receiver's link for as long as its bytes take on each, and moves at the speed of
 * the slowest (cut-through). Streams share a link message by message. A small urgent message (one that blocks
 * the pass) does not queue behind a gradient bucket, because their packets interleave, but its bytes still count.
 */
export function network({ cluster, numRanks, numLanes, perHost, events, onArrival }: NetworkOptions): Network {
  const { link, localLink, laneBytesPerSecond } = cluster;
  const streams: Stream[] = Array.from({ length: numRanks * numLanes }, () => ({
    waiting: [],
    freeAt: 0,
    willWake: false,
  }));
  const numHosts = numRanks / perHost;
  // These hold the times at which each host's uplink and downlink, and each rank's shared memory, become free.
  const uplinkFreeAt = new Float64Array(numHosts);
  const downlinkFreeAt = new Float64Array(numHosts);
  const memoryFreeAt = new Float64Array(numRanks);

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

  const transmit = (stream: Stream, message: Message): void => {
    const { isLocal, bytes } = message;
    const end = isLocal
      ? reserveMemory(message)
      : Math.max(reserveLinks(message), events.nowSeconds + bytes / laneBytesPerSecond);
    stream.freeAt = end;
    const { latencySeconds } = isLocal ? localLink : link;
    events.at(end + latencySeconds, () => onArrival(message));
  };

  const wakeWhenFree = (stream: Stream): void => {
    if (stream.willWake) return;
    stream.willWake = true;
    events.at(stream.freeAt, () => {
      stream.willWake = false;
      const next = stream.waiting.shift();
      if (next !== undefined) transmit(stream, next);
      if (stream.waiting.length > 0) wakeWhenFree(stream);
    });
  };

  return {
    send(message) {
      const stream = streams[message.from * numLanes + message.lane] as Stream;
      if (stream.waiting.length === 0 && stream.freeAt <= events.nowSeconds) return transmit(stream, message);
      stream.waiting.push(message);
      wakeWhenFree(stream);
    },
  };
}
