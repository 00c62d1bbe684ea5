// One encrypted connection between two tasks that know the job's secret.
import { hkdfSync } from 'node:crypto';
import { once } from 'node:events';
import type { Socket } from 'node:net';
import { createInterface } from 'node:readline';
import { connect, createServer } from 'node:tls';
import { PortInUseError } from '@circlet/common';
import type { Connection, Dial } from '@circlet/protocol/internal';
import { LOOPBACK } from './task.ts';

/** One line of JSON. A message shares it with the other fields, which a task of an earlier release ignores. */
export interface Line {
  /** The channel itself uses `heard` for an acknowledgement, which also opens a resumed connection, and `bye` for its end. */
  readonly kind: string;
  readonly session?: string | undefined;
  readonly sequence?: number;
  /** The number of the last message that the sender has received. */
  readonly heard?: number;
}

export interface TaskConnection extends Connection {
  readonly socket: Socket;
  readonly localHost: string;
  readonly remoteHost: string;
}

/** The reason of a connection's signal. `closed` means that the peer has closed it, which a proxy may also do. */
export type Ending = 'closed' | 'timeout' | 'broken';

/** This cipher suite has no certificates, so a peer can finish the handshake only with the pre-shared key. */
const TLS = { ciphers: 'ECDHE-PSK-CHACHA20-POLY1305', minVersion: 'TLSv1.2', maxVersion: 'TLSv1.2' } as const;
const HANDSHAKE_TIMEOUT_MS = 30_000;

/** Passes each line to `onLine` until this end hangs up. It does so at a line that is no JSON, which has been cut off. */
export function taskConnection(socket: Socket, onLine: (line: Line) => void): TaskConnection {
  const closing = new AbortController();
  const end = (ending: Ending): void => {
    socket.end().unref();
    closing.abort(ending);
  };
  socket.once('close', () => end('closed'));
  // TCP reports its timeout with the last error that it has seen on the way.
  socket.on('error', ({ code = '' }: NodeJS.ErrnoException) =>
    end(/^E(TIMEDOUT|HOSTUNREACH|NETUNREACH)$/.test(code) ? 'timeout' : 'broken'),
  );
  const lines = createInterface({ input: socket }).on('error', () => undefined);
  lines.on('line', (text) => {
    try {
      if (!socket.writableEnded) onLine({ ...(JSON.parse(text) as Line) });
    } catch {
      socket.destroy();
    }
  });
  return {
    socket: socket.setNoDelay(true),
    localHost: withoutIPv6Prefix(socket.localAddress),
    remoteHost: withoutIPv6Prefix(socket.remoteAddress),
    closed: closing.signal,
    send: (bytes) => void socket.write(bytes),
    close: () => end('broken'),
  };
}

/** Accepts connections at a port. Returns a function that stops it. @throws PortInUseError */
export async function listenAt(
  host: string,
  port: number,
  secret: string,
  onSocket: (socket: Socket) => void,
): Promise<() => void> {
  const psk = keyOf(secret, port);
  const server = createServer({ ...TLS, pskCallback: () => psk, handshakeTimeout: HANDSHAKE_TIMEOUT_MS }, onSocket);
  server.on('tlsClientError', (_error, socket) => socket.destroy());
  // A peer that never finishes its handshake must not delay this process's exit.
  server.on('connection', (socket: Socket) => socket.unref());
  try {
    await once(server.listen({ port, ...(host === LOOPBACK && { host }) }), 'listening');
  } catch (cause) {
    throw new PortInUseError('the rendezvous (--rendezvous=HOST:PORT)', `port ${port}`, { cause });
  }
  return () => void server.close();
}

/** Returns the function that connects to this port of an address. It fails if the peer has another secret. */
export function taskDialer(port: number, secret: string): Dial<Socket> {
  const pskCallback = () => ({ psk: keyOf(secret, port), identity: 'circlet' });
  return async (host, connectMs, signal) => {
    const socket = connect({ ...TLS, host, port, pskCallback, checkServerIdentity: () => undefined });
    socket.setTimeout(connectMs, () => socket.destroy(new Error('the connection timed out')));
    socket.once('connect', () => socket.setTimeout(HANDSHAKE_TIMEOUT_MS));
    try {
      await once(socket, 'secureConnect', { signal });
    } catch (error) {
      socket.on('error', () => undefined).destroy();
      throw error;
    }
    return socket.setTimeout(0);
  };
}

/** A handshake fails in this way if the peer has another secret. Other failures mean that it is another program. */
export function isWrongSecret({ code = '' }: NodeJS.ErrnoException): boolean {
  return /^ERR_SSL_.*(?:BAD_RECORD_MAC|DECRYPT)/.test(code);
}

function keyOf(secret: string, port: number): Buffer {
  return Buffer.from(hkdfSync('sha256', secret, '', `circlet rendezvous ${port}`, 32));
}

function withoutIPv6Prefix(address = ''): string {
  return address.replace(/^::ffff:(?=\d+\.)/, '');
}
