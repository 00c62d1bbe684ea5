import { randomBytes } from 'node:crypto';
import { isIPv6 } from 'node:net';
import { availableParallelism } from 'node:os';
import { assertNode, listenOnFreePort, warnOfUnknownOptions } from '@circlet/common/internal';
import { HAS_ABSTRACT_SOCKETS } from '@circlet/common/system';
import { tcpAddress } from '@circlet/protocol';
import { type ConnectionWatch, heartbeat, watchConnections } from '@circlet/security';
import { surviveOutages } from '@circlet/security/internal';
import { context, Pull } from 'zeromq';
import { MAX_FRAME_BYTES } from '../limits.ts';
import { createRegion, type Region } from '../shared-memory/region.ts';
import { keepFreedMemory } from './frame-memory.ts';
import { type LaneGuard, laneGuard, type LaneSecurity } from './lane-guard.ts';

/** A lane is an ordered stream of collective ops. `bulk` carries gradient buckets, and `urgent` the ops of the forward pass. */
export const LANES: readonly ['bulk', 'urgent'] = ['bulk', 'urgent'];
export type Lane = (typeof LANES)[number];

export const HEARTBEAT_MS = 1_000;
const PEER_TIMEOUT_MS = 5_000;

/** A receiving socket and the monitor of its connections. */
export interface LaneSocket {
  readonly pull: Pull;
  readonly watch: ConnectionWatch;
}

/** A rank's receiving sockets. They are bound before it joins a run, because it must announce their addresses. */
export interface BoundLanes extends Disposable {
  /**
   * This rank's addresses, for the other ranks. The first are those of `sockets` and then of `direct`, each in the
   * order of LANES. REGION_INDEX, KEY_INDEX, LIVENESS_INDEX and STREAMS_FROM are the indices of the remaining entries.
   */
  readonly endpoints: readonly string[];
  /** This rank's shared memory, or null if it has none. */
  readonly region: Region | null;
  /** These sockets receive from the predecessor on the ring. */
  readonly sockets: Readonly<Record<Lane, LaneSocket>>;
  /** These sockets receive from other peers, for all-reduce algorithms that do not use the ring. */
  readonly direct: Readonly<Record<Lane, LaneSocket>>;
  /** These sockets receive the bulk lane's additional parallel connections from the predecessor. */
  readonly streams: readonly LaneSocket[];
  /** This socket receives the peers' proofs that they are alive. It is null unless the security mode is `encrypted`. */
  readonly liveness: Pull | null;
  /** Decides which peers may connect. */
  readonly guard: LaneGuard;
  /** This comes from `BindOptions`. The rank's sending sockets use it too. */
  readonly peerTimeoutMs: number;
}

/** The index of the shared memory's address in a rank's endpoints. The entry is empty without shared memory. */
export const REGION_INDEX: number = 2 * LANES.length;
/** The index of the public key in a rank's endpoints. The entry is empty in the mode `plain`. */
export const KEY_INDEX: number = REGION_INDEX + 1;
/** The index of the `liveness` socket's address in a rank's endpoints. The entry is empty without that socket. */
export const LIVENESS_INDEX: number = KEY_INDEX + 1;
/** The addresses of the bulk lane's additional connections begin at this index of a rank's endpoints. */
export const STREAMS_FROM: number = LIVENESS_INDEX + 1;

export interface BindOptions {
  /** The network interface's address, for ranks on several hosts. Without it, only this host's ranks can connect. */
  readonly host?: string;
  /** With `host`, the TCP ports to choose from, of which a rank takes up to eight. By default, the system chooses. */
  readonly ports?: readonly number[] | undefined;
  /** The size of the largest message from another rank that is accepted. The default is 16 MiB. */
  readonly maxFrameBytes?: number;
  /** Whether ranks of one host reduce through shared memory where they can. Default true. */
  readonly sharedMemory?: boolean;
  /** The maximum number of the bulk lane's parallel connections. The default is one per four cores, from 1 to 4. */
  readonly maxStreams?: number;
  /** All ranks must use the same mode. The default is `plain`, which neither authenticates nor encrypts. */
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
  assertNode('A process group');
  const { host, maxFrameBytes = MAX_FRAME_BYTES, sharedMemory = true, peerTimeoutMs = PEER_TIMEOUT_MS } = options;
  const { maxStreams = Math.min(4, Math.max(1, Math.floor(availableParallelism() / 4))) } = options;
  const { security, ports } = options;
  warnOfUnknownOptions('bindLanes', options, {
    host,
    ports,
    maxFrameBytes,
    sharedMemory,
    maxStreams,
    security,
    peerTimeoutMs,
  });
  if (security) warnOfUnknownOptions('bindLanes', security, { mode: true, onStranger: true }, { prefix: 'security.' });
  keepFreedMemory(); // This makes malloc reuse the memory of freed messages, which avoids page faults.
  // Each connection runs on one of these threads. The setting has no effect once the process has opened a socket.
  if (context.ioThreads < maxStreams) context.ioThreads = maxStreams;
  const guard = await laneGuard(security ?? { mode: 'plain', onStranger: () => undefined });
  const pulls: Pull[] = [];
  const open = async (lane: string, keys: object = guard.pullOptions): Promise<LaneSocket> => {
    const pull = new Pull({
      linger: 0,
      ipv6: isIPv6(host ?? ''),
      maxMessageSize: maxFrameBytes,
      ...heartbeat(HEARTBEAT_MS, peerTimeoutMs),
      ...keys,
    });
    const watch = watchConnections(pull, guard.onStranger);
    surviveOutages(pull);
    pulls.push(pull);
    try {
      if (host === undefined) await pull.bind(localAddress(lane));
      else await listenOnFreePort('a worker', ports, (port) => pull.bind(tcpAddress(host, port || '*')));
    } catch (error) {
      pulls.forEach((each) => each.close());
      guard[Symbol.dispose]();
      throw error;
    }
    return { pull, watch };
  };
  const bulk = await open('bulk');
  const urgent = await open('urgent');
  const direct = { bulk: await open('direct-bulk'), urgent: await open('direct-urgent') };
  const streams: LaneSocket[] = [];
  // `bulk` is connection 1, so the additional ones are named from 2.
  while (streams.length < maxStreams - 1) streams.push(await open(`bulk-${streams.length + 2}`));
  // `guard.curve` has the options of ZeroMQ's own encryption (CURVE), and is set only in the mode `encrypted`.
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
      pulls.forEach((pull) => pull.close());
      guard[Symbol.dispose]();
      region?.[Symbol.dispose]();
    },
  };
}

function localAddress(lane: string): string {
  return HAS_ABSTRACT_SOCKETS
    ? `ipc://@circlet-${process.pid}-${randomBytes(8).toString('hex')}-${lane}`
    : 'tcp://127.0.0.1:*';
}
