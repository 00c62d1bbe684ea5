import { WorkerUsageError } from '@circlet/common';
import { isIPv6Address, MAX_CONTROL_BYTES } from '@circlet/protocol';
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
  /** The handshake has succeeded. */
  opened(): void;
  /** The peer has refused the handshake, and ZeroMQ will retry. `wasAnswered` means that a coordinator rejected the token. */
  rejected(wasAnswered: boolean): void;
  message(bytes: Buffer): void;
  /** A connection that was open has closed. */
  closed(): void;
  failed(error: unknown): void;
}

/** A peer that refuses a handshake does so at once. One that fails later than this has timed out. */
const MAX_REFUSAL_MS = 5_000;
/** An attempt to connect starts over after this time, because TCP's own retries soon lie a minute apart. */
const CONNECT_MS = 4_000;

/**
 * Connects to the coordinator, and retries until it answers.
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
  const limits = { linger: 1_000, immediate: true, maxMessageSize: MAX_CONTROL_BYTES, connectTimeout: CONNECT_MS };
  // ZeroMQ's own heartbeats are answered by its I/O thread, however busy the coordinator is.
  const socket = new Dealer({ routingId: id, ...limits, ...heartbeat(1_000, peerTimeoutMs), ...joinKeys(token) });
  surviveOutages(socket);
  let isOpen = false;
  let isClosed = false;
  let connectedMs = Infinity;
  /** ZeroMQ allows one send at a time, so each is chained to the previous one. */
  let lastSend: Promise<void> = Promise.resolve();
  const closeSocket = (): void => {
    isClosed = true;
    socket.close();
  };
  const on = (event: EventType, handler: () => void): void => {
    socket.events.on(event, () => {
      if (!isClosed) handler();
    });
  };
  on('connect', () => (connectedMs = performance.now()));
  on('handshake', () => {
    isOpen = true;
    handlers.opened();
  });
  on('handshake:error:auth', () => handlers.rejected(true));
  on('handshake:error:protocol', () => handlers.rejected(false));
  // ZeroMQ reports a timeout like a peer that hangs up. An overloaded coordinator may still answer the next attempt.
  on('handshake:error:other', () => {
    if (performance.now() - connectedMs < Math.min(MAX_REFUSAL_MS, peerTimeoutMs)) handlers.rejected(false);
  });
  on('disconnect', () => isOpen && handlers.closed());
  const listen = async (): Promise<void> => {
    for await (const [bytes] of socket) if (!isClosed) handlers.message(bytes as Buffer);
  };
  try {
    connect(socket, address);
  } catch (error) {
    closeSocket();
    throw error;
  }
  listen().catch((error: unknown) => {
    if (!isClosed) handlers.failed(error);
  });
  return {
    // A send fails only when the coordinator is gone, which `closed` already reports.
    send(bytes) {
      lastSend = lastSend.then(() => socket.send(bytes)).catch(() => undefined);
    },
    close() {
      if (isClosed) return;
      socket.linger = 0;
      closeSocket();
    },
    async [Symbol.asyncDispose]() {
      await lastSend;
      if (!isClosed) closeSocket();
    },
  };
}

function connect(socket: Dealer, address: string): void {
  const badAddress = (cause?: unknown): Error =>
    new WorkerUsageError(`--coordinator: expected an address as tcp://10.0.0.1:7000, got '${address}'`, { cause });
  // ZeroMQ would wrap port 99999 around to 34463.
  const [, port] = /^tcp:\/\/.+:(\d+)$/.exec(address) ?? [];
  if (port === undefined || Number(port) > 65_535) throw badAddress();
  try {
    socket.ipv6 = isIPv6Address(address);
    socket.connect(address);
  } catch (cause) {
    throw badAddress(cause);
  }
}
