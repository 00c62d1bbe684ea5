import { randomBytes } from 'node:crypto';
import { WorkerUsageError } from '@circlet/common';
import { hostAndPort, isIPv6Address, MAX_CONTROL_BYTES, tcpAddress } from '@circlet/protocol';
import { type Connection, type Dial, routingId } from '@circlet/protocol/internal';
import { heartbeat, type JoinToken } from '@circlet/security';
import { surviveOutages } from '@circlet/security/internal';
import { Dealer, type EventType } from 'zeromq';
import { joinKeys } from './join-keys.ts';

/** One ZeroMQ connection to a coordinator. Closing it drops the queued messages, unless they were flushed. */
export interface ControlConnection extends Connection {
  flush(): Promise<void>;
}

export interface ConnectionHandlers {
  token(): JoinToken | null;
  /** A connection is closed when the coordinator's host answers no heartbeat for this long. */
  peerTimeoutMs(): number;
  /** The peer has refused the handshake. `wasAnswered` means that a coordinator rejected the token. */
  rejected(wasAnswered: boolean): void;
  message(bytes: Buffer): void;
  failed(error: unknown): void;
}

/** A peer that refuses a handshake does so at once. One that fails later than this has timed out. */
const MAX_REFUSAL_MS = 5_000;
/** ZeroMQ reports a failed attempt only if it plans another. That must never come, because a socket has one connection. */
const DAY_MS = 86_400_000;
/** A closed socket keeps sending flushed messages for this long. */
const LINGER_MS = 1_000;

/**
 * Returns the coordinator's host, and the function that connects one worker to an address of it.
 *
 * @throws WorkerUsageError if the address is malformed.
 */
export function controlDialer(
  address: string,
  handlers: ConnectionHandlers,
): { host: string; dial: Dial<ControlConnection> } {
  const { host, port } = hostAndPort(address);
  // ZeroMQ would wrap port 99999 around to 34463.
  if (!(/^[\w.:%-]+$/.test(host) && port <= 65_535))
    throw new WorkerUsageError(`--coordinator: expected an address as tcp://10.0.0.1:7000, got '${address}'`);
  const workerId = randomBytes(15).toString('base64url');
  let numAttempts = 0;
  const dial: Dial<ControlConnection> = (remote, connectMs, signal) =>
    connect(tcpAddress(remote, port), routingId(workerId, ++numAttempts), connectMs, handlers, signal);
  return { host, dial };
}

function connect(
  endpoint: string,
  id: string,
  connectMs: number,
  handlers: ConnectionHandlers,
  signal: AbortSignal,
): Promise<ControlConnection> {
  const peerTimeoutMs = handlers.peerTimeoutMs();
  const dialing = { ipv6: isIPv6Address(endpoint), connectTimeout: connectMs, reconnectInterval: DAY_MS };
  const limits = { linger: 0, immediate: true, maxMessageSize: MAX_CONTROL_BYTES };
  // ZeroMQ's own heartbeats are answered by its I/O thread, however busy the coordinator is.
  const liveness = heartbeat(1_000, peerTimeoutMs);
  const socket = new Dealer({ routingId: id, ...dialing, ...limits, ...liveness, ...joinKeys(handlers.token()) });
  surviveOutages(socket);
  const closing = new AbortController();
  const { signal: closed } = closing;
  const close = (): void => closing.abort();
  signal.addEventListener('abort', close);
  closed.addEventListener('abort', () => {
    signal.removeEventListener('abort', close);
    socket.close();
  });
  const on = (event: EventType, handler: () => void): void => {
    socket.events.on(event, () => {
      if (!closed.aborted) handler();
    });
  };
  let connectedMs = Infinity;
  on('connect', () => (connectedMs = performance.now()));
  on('connect:retry', close);
  on('disconnect', close);
  on('handshake:error:auth', () => handlers.rejected(true));
  on('handshake:error:protocol', () => handlers.rejected(false));
  // ZeroMQ reports a timeout like a peer that hangs up. An overloaded coordinator may still answer the next attempt.
  on('handshake:error:other', () => {
    if (performance.now() - connectedMs < Math.min(MAX_REFUSAL_MS, peerTimeoutMs)) handlers.rejected(false);
  });
  const listen = async (): Promise<void> => {
    socket.connect(endpoint);
    for await (const [bytes] of socket) if (!closed.aborted) handlers.message(bytes as Buffer);
  };
  listen().catch((error: unknown) => closed.aborted || handlers.failed(error));
  /** ZeroMQ allows one send at a time, so each is chained to the previous one. */
  let lastSend: Promise<void> = Promise.resolve();
  const connection: ControlConnection = {
    closed,
    close,
    // A send fails only when the coordinator is gone, which `closed` already reports.
    send(bytes) {
      lastSend = lastSend.then(() => socket.send(bytes)).catch(() => undefined);
    },
    async flush() {
      await lastSend;
      if (!closed.aborted) socket.linger = LINGER_MS;
    },
  };
  return new Promise((resolve, reject) => {
    on('handshake', () => resolve(connection));
    closed.addEventListener('abort', () => reject(new Error(`${endpoint} does not answer`)));
  });
}
