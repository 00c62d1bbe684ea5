import { randomBytes } from 'node:crypto';
import { availableParallelism } from 'node:os';
import { isIPv6Address, tcpAddress } from '@circlet/protocol';
import { type ConnectionWatch, heartbeat, watchConnections } from '@circlet/security';
import { context, Pull } from 'zeromq';
import { MAX_FRAME_BYTES } from '../limits.ts';
import { createRegion, type Region } from '../shared-memory/region.ts';
import { keepFreedMemory } from './frame-memory.ts';
import { type LaneGuard, laneGuard, type LaneSecurity } from './lane-guard.ts';

export const LANES: readonly ['bulk', 'urgent'] = ['bulk', 'urgent'];
export type Lane = (typeof LANES)[number];

export const HEARTBEAT_MS = 1_000;
const PEER_TIMEOUT_MS = 5_000;

/** A receiving socket, and what is known of its connections. */
export interface LaneSocket {
  readonly pull: Pull;
  readonly watch: ConnectionWatch;
}

/** The receiving sockets of a rank, bound before it joins: their addresses go into the Join message. */
export interface BoundLanes extends Disposable {
  /**
   * The list begins with the addresses of the ring's sockets and then of the direct links', each in the order of LANES. REGION_AT, KEY_AT,
   * LIVENESS_AT and STREAMS_FROM are the indices of the remaining entries.
   */
  readonly endpoints: readonly string[];
  /** For the ranks of this host; null where there is none. */
  readonly region: Region | null;
  /** For the predecessor. */
  readonly sockets: Readonly<Record<Lane, LaneSocket>>;
  /** For ranks that need not be neighbours. */
  readonly direct: Readonly<Record<Lane, LaneSocket>>;
  /** For the predecessor too, beside that of `bulk`. */
  readonly streams: readonly LaneSocket[];
  /** For the reports of liveness.ts. Null unless the mode is `encrypted`. */
  readonly liveness: Pull | null;
  /** Who is let in. */
  readonly guard: LaneGuard;
  /** As in `BindOptions`. The rank's sending sockets use it too. */
  readonly peerTimeoutMs: number;
}

/** Among a rank's endpoints: where its shared memory is, or nothing. */
export const REGION_AT: number = 2 * LANES.length;
/** Among a rank's endpoints: its public key, or nothing where everybody is let in. */
export const KEY_AT: number = REGION_AT + 1;
/** Among a rank's endpoints: the address of its `liveness` socket, or nothing. */
export const LIVENESS_AT: number = KEY_AT + 1;
/** Among a rank's endpoints: the further connections of `bulk`. */
export const STREAMS_FROM: number = LIVENESS_AT + 1;

export interface BindOptions {
  /** Address of the network interface for ranks on several hosts. Absent: this host only. */
  readonly host?: string;
  /** Largest frame that is accepted, in bytes. Default 16 MiB. */
  readonly maxFrameBytes?: number;
  /** Whether ranks of one host reduce through shared memory where they can. Default true. */
  readonly sharedMemory?: boolean;
  /** How many connections of `bulk` may be used side by side. Default: one per four cores, at most 4, at least 1. */
  readonly maxStreams?: number;
  /** The same mode on all ranks. Default: plain, and nobody counts strangers. */
  readonly security?: LaneSecurity;
  /** A peer that answers no heartbeat for this long is lost. Default 5 s. */
  readonly peerTimeoutMs?: number;
}

/**
 * Binds this rank's receiving sockets to fresh addresses. Send the `endpoints` of the result to the other ranks, then call {@link
 * connectGroup}.
 *
 * @example
 * const { endpoints } = await bindLanes();
 */
export async function bindLanes(options: BindOptions = {}): Promise<BoundLanes> {
  const { host, maxFrameBytes = MAX_FRAME_BYTES, sharedMemory = true, peerTimeoutMs = PEER_TIMEOUT_MS } = options;
  const { maxStreams = Math.min(4, Math.max(1, Math.floor(availableParallelism() / 4))) } = options;
  keepFreedMemory();
  // Only before the first socket of the process: a connection lives on one of these threads.
  if (context.ioThreads < maxStreams) context.ioThreads = maxStreams;
  const guard = await laneGuard(options.security ?? { mode: 'plain', onStranger: () => undefined });
  const open = async (lane: string, keys: object = guard.pullOptions): Promise<LaneSocket> => {
    const bind = address(lane, host);
    const pull = new Pull({
      linger: 0,
      ipv6: isIPv6Address(bind),
      maxMessageSize: maxFrameBytes,
      ...heartbeat(HEARTBEAT_MS, peerTimeoutMs),
      ...keys,
    });
    const watch = watchConnections(pull, guard.onStranger);
    await pull.bind(bind);
    return { pull, watch };
  };
  const bulk = await open('bulk');
  const urgent = await open('urgent');
  const direct = { bulk: await open('direct-bulk'), urgent: await open('direct-urgent') };
  const streams: LaneSocket[] = [];
  while (streams.length < maxStreams - 1) streams.push(await open(`bulk-${streams.length + 2}`));
  const liveness = guard.curve === null ? null : (await open('liveness', guard.curve.pullOptions)).pull;
  const region = sharedMemory ? createRegion() : null;
  const addressOf = ({ pull }: LaneSocket): string => pull.lastEndpoint ?? '';
  return {
    endpoints: [
      ...[bulk, urgent, direct.bulk, direct.urgent].map(addressOf),
      region?.endpoint ?? '',
      guard.publicKey,
      liveness?.lastEndpoint ?? '',
      ...streams.map(addressOf),
    ],
    sockets: { bulk, urgent },
    direct,
    streams,
    liveness,
    guard,
    peerTimeoutMs,
    region,
    [Symbol.dispose]() {
      [bulk, urgent, direct.bulk, direct.urgent, ...streams].forEach(({ pull }) => pull.close());
      liveness?.close();
      guard[Symbol.dispose]();
      region?.[Symbol.dispose]();
    },
  };
}

function address(lane: string, host: string | undefined): string {
  if (host !== undefined) {
    return tcpAddress(host, '*');
  }
  // Linux has socket names without a file, so that nothing is left behind whatever happens to the process.
  return process.platform === 'linux'
    ? `ipc://@circlet-${process.pid}-${randomBytes(8).toString('hex')}-${lane}`
    : 'tcp://127.0.0.1:*';
}
