import { setTimeout as sleep } from 'node:timers/promises';
import { WorkerUsageError } from '@circlet/common';
import { hostAndPort, isIPv6Address, MAX_CONTROL_BYTES, tcpAddress } from '@circlet/protocol';
import { addressesOf, markReached, RECONNECT_MS, refreshAddresses, untilMoved } from '@circlet/protocol/internal';
import { heartbeat, type JoinToken } from '@circlet/security';
import { surviveOutages } from '@circlet/security/internal';
import { Dealer, type EventType } from 'zeromq';
import { joinKeys } from './join-keys.ts';

/** One ZeroMQ connection to a coordinator. Disposing of it sends the queued messages first. */
export interface ControlConnection extends AsyncDisposable {
  send(bytes: Uint8Array): void;
  /** Closes the connection and drops the queued messages. */
  close(): void;
}

export interface ConnectionHandlers {
  /** The handshake has succeeded, on a connection from this local address. */
  opened(localAddress: string): void;
  /** The peer has refused the handshake, and it will be tried again. `wasAnswered` means that a coordinator rejected the token. */
  rejected(wasAnswered: boolean): void;
  message(bytes: Buffer): void;
  /** A connection that was open has closed, or this host no longer has its address. */
  closed(): void;
  failed(error: unknown): void;
}

/** A peer that refuses a handshake does so at once. One that fails later than this has timed out. */
const MAX_REFUSAL_MS = 5_000;
/** An attempt to connect starts over after this time, because TCP's own retries soon lie a minute apart. */
const CONNECT_MS = 4_000;
/** The addresses of a name share that time, but each gets this much. A name without any is looked up at this interval. */
const MIN_CONNECT_MS = 1_000;
/** ZeroMQ reports a failed attempt only if it plans another. That must never come, because `dialNext` makes it. */
const DAY_MS = 86_400_000;

/**
 * Connects to the coordinator, and tries its addresses in turn until it answers.
 *
 * @param id - The routing ID, by which the coordinator recognizes this worker after a reconnection.
 * @param peerTimeoutMs - The connection is closed when the coordinator's host answers no heartbeat for this long.
 * @throws WorkerUsageError if the address is malformed.
 */
export function connectToCoordinator(
  address: string,
  id: string,
  token: JoinToken | null,
  peerTimeoutMs: number,
  handlers: ConnectionHandlers,
): ControlConnection {
  const { host, port } = parseAddress(address);
  const limits = { linger: 1_000, immediate: true, maxMessageSize: MAX_CONTROL_BYTES, reconnectInterval: DAY_MS };
  // ZeroMQ's own heartbeats are answered by its I/O thread, however busy the coordinator is.
  const socket = new Dealer({ routingId: id, ...limits, ...heartbeat(1_000, peerTimeoutMs), ...joinKeys(token) });
  surviveOutages(socket);
  let isOpen = false;
  const closing = new AbortController();
  const { signal: closed } = closing;
  let connectedMs = Infinity;
  /** The address that ZeroMQ dials. */
  let remote = '';
  /** ZeroMQ allows one send at a time, so each is chained to the previous one. */
  let lastSend: Promise<void> = Promise.resolve();
  const closeSocket = (): void => {
    closing.abort();
    socket.close();
  };
  const on = (event: EventType, handler: () => void): void => {
    socket.events.on(event, () => {
      if (!closed.aborted) handler();
    });
  };
  const fail = (error: unknown): void => {
    if (!closed.aborted) handlers.failed(error);
  };
  // ZeroMQ would try only the first address of one family, and would need the name server for each attempt.
  const dialNext = async (): Promise<void> => {
    const addresses = await addressesOf(host).catch(() => sleep<string[]>(MIN_CONNECT_MS, []));
    const next = addresses[(addresses.indexOf(remote) + 1) % addresses.length];
    if (closed.aborted || isOpen) return;
    if (next === undefined) return await dialNext();
    if (remote !== '') socket.disconnect(tcpAddress(remote, port));
    remote = next;
    socket.ipv6 = isIPv6Address(tcpAddress(remote, port));
    socket.connectTimeout = Math.max(MIN_CONNECT_MS, Math.round(CONNECT_MS / addresses.length));
    socket.connect(tcpAddress(remote, port));
  };
  const open = async (): Promise<void> => {
    isOpen = true;
    const local = await markReached(host, remote);
    if (closed.aborted) return;
    handlers.opened(local);
    await untilMoved(local, remote, closed);
    handlers.closed();
  };
  on('connect:retry', () => {
    refreshAddresses(host);
    sleep(RECONNECT_MS).then(dialNext).catch(fail);
  });
  on('connect', () => (connectedMs = performance.now()));
  on('handshake', () => void open().catch(fail));
  on('handshake:error:auth', () => handlers.rejected(true));
  on('handshake:error:protocol', () => handlers.rejected(false));
  // ZeroMQ reports a timeout like a peer that hangs up. An overloaded coordinator may still answer the next attempt.
  on('handshake:error:other', () => {
    if (performance.now() - connectedMs < Math.min(MAX_REFUSAL_MS, peerTimeoutMs)) handlers.rejected(false);
  });
  on('disconnect', () => isOpen && handlers.closed());
  const listen = async (): Promise<void> => {
    for await (const [bytes] of socket) if (!closed.aborted) handlers.message(bytes as Buffer);
  };
  dialNext().catch(fail);
  listen().catch(fail);
  return {
    // A send fails only when the coordinator is gone, which `closed` already reports.
    send(bytes) {
      lastSend = lastSend.then(() => socket.send(bytes)).catch(() => undefined);
    },
    close() {
      if (closed.aborted) return;
      socket.linger = 0;
      closeSocket();
    },
    async [Symbol.asyncDispose]() {
      await lastSend;
      if (!closed.aborted) closeSocket();
    },
  };
}

function parseAddress(address: string): ReturnType<typeof hostAndPort> {
  const { host, port } = hostAndPort(address);
  // ZeroMQ would wrap port 99999 around to 34463.
  if (/^[\w.:%-]+$/.test(host) && port <= 65_535) return { host, port };
  throw new WorkerUsageError(`--coordinator: expected an address as tcp://10.0.0.1:7000, got '${address}'`);
}
