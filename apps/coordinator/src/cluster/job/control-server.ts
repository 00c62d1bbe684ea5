import { setImmediate as nextTurn } from 'node:timers/promises';
import { PortInUseError } from '@circlet/common';
import {
  type ControlBodies,
  type ControlKind,
  type ControlMessage,
  type ControlHead,
  decodeEnvelope,
  encodeControl,
  isIPv6Address,
  MAX_CONTROL_BYTES,
  ProtocolMessageError,
} from '@circlet/protocol';
import { parseRoutingId } from '@circlet/protocol/internal';
import { heartbeat, type OnStranger, watchConnections } from '@circlet/security';
import { surviveOutages } from '@circlet/security/internal';
import { Router } from 'zeromq';
import { DEFAULT_TIMEOUTS, pingIntervalMs } from '../membership/timeouts.ts';

/** The coordinator's end of the control connections. */
export interface ControlServer extends AsyncDisposable {
  /** The address that workers connect to. */
  readonly address: string;
  send<K extends ControlKind>(to: string, kind: K, body: ControlBodies[K]): void;
}

export interface ControlHandlers {
  message(from: string, message: ControlMessage, head: ControlHead): void;
  /** Reports a message of another protocol version. The sender has already been refused. */
  versionMismatch(error: Error): void;
  /** Reports a connection or message from an unauthorized peer. */
  readonly unauthorized: OnStranger;
  /** Reports that a send failed because the worker's connection is closed. */
  unreachable(id: string): void;
  /** Reports that a connection has closed. ZeroMQ does not name the peer, so the caller sends to each to find it. */
  disconnected(): void;
}

/**
 * Binds the ZeroMQ socket on which the coordinator exchanges control messages with its workers.
 *
 * @param bind - `tcp://host:port`, with port `*` for a free one.
 * @param keys - The socket options that authenticate peers.
 * @param incarnation - This coordinator's number, which rises with each failover and is sent in every message.
 * @param heartbeatTimeoutMs - A connection that answers no heartbeat for this long is closed. A worker's ZeroMQ thread
 * answers even while its event loop is busy, so silence means a stopped process, a hung host or a dead link.
 * @param pingMs - The time between two heartbeats.
 * @throws PortInUseError
 */
export async function controlServer(
  bind: string,
  keys: object,
  handlers: ControlHandlers,
  incarnation = 1,
  heartbeatTimeoutMs: number = DEFAULT_TIMEOUTS.heartbeatTimeoutMs,
  pingMs: number = pingIntervalMs(1),
): Promise<ControlServer> {
  // All workers of a run may connect at once, for which ZeroMQ's backlog of 100 is too short.
  const limits = { maxMessageSize: MAX_CONTROL_BYTES, sendTimeout: 0, backlog: 4_096 };
  const socket = new Router({
    // A closed socket keeps sending its queued messages for this many ms.
    linger: 500,
    // A send to a disconnected worker fails instead of being dropped.
    mandatory: true,
    ipv6: isIPv6Address(bind),
    ...limits,
    ...heartbeat(pingMs, heartbeatTimeoutMs),
    ...keys,
  });
  surviveOutages(socket);
  watchConnections(socket, handlers.unauthorized);
  try {
    await socket.bind(bind);
  } catch (cause) {
    socket.close();
    throw new PortInUseError('the coordinator', bind, { cause });
  }
  /** Each worker's newest connection. An older one may look open for a while, and even deliver messages. */
  const routes = new Map<string, { readonly identity: Buffer; readonly number: number }>();
  const sendNow = async <K extends ControlKind>(to: string, kind: K, body: ControlBodies[K]): Promise<void> => {
    const route = routes.get(to);
    try {
      await socket.send([
        route?.identity ?? Buffer.from(to, 'hex'),
        encodeControl(kind, body, { incarnation, sequence: 0 }),
      ]);
    } catch (error) {
      if ((error as NodeJS.ErrnoException).code === 'EHOSTUNREACH' && routes.get(to) === route)
        handlers.unreachable(to);
    }
  };
  // ZeroMQ allows one send at a time on a socket. Sequence 0 marks a message that needs no acknowledgement.
  let lastSend: Promise<void> = Promise.resolve();
  const send: ControlServer['send'] = (to, kind, body) => {
    lastSend = lastSend.then(() => sendNow(to, kind, body));
  };
  const decodeOrRefuse = (from: string, bytes: Buffer): ReturnType<typeof decodeEnvelope> | null => {
    try {
      return decodeEnvelope(bytes);
    } catch (error) {
      const { message, code = '' } = error as Error & { code?: string };
      send(from, 'refused', { code, message });
      if (error instanceof ProtocolMessageError) handlers.unauthorized('junk');
      else handlers.versionMismatch(error as Error);
      return null;
    }
  };
  const receive = async (): Promise<void> => {
    // A waiting worker's message may be there at once, but the caller needs the rest of this turn to set up its job.
    await nextTurn();
    for await (const [identity = EMPTY, bytes] of socket) {
      const { workerId: from, number } = parseRoutingId(identity);
      const newest = routes.get(from)?.number ?? 0;
      if (number < newest) continue;
      if (number > newest) routes.set(from, { identity, number });
      const envelope = decodeOrRefuse(from, bytes ?? EMPTY);
      if (envelope !== null) handlers.message(from, envelope.message, envelope.head);
    }
  };
  let isClosed = false;
  socket.events.on('disconnect', () => handlers.disconnected());
  receive().catch((error: unknown) => {
    // Closing the socket rejects the pending receive, which is expected. Any other error is a bug.
    if (!isClosed) throw error;
  });
  return {
    address: socket.lastEndpoint ?? bind,
    send,
    async [Symbol.asyncDispose]() {
      await lastSend;
      isClosed = true;
      socket.close();
    },
  };
}

const EMPTY = Buffer.alloc(0);
