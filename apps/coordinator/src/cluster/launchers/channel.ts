import { hkdfSync } from 'node:crypto';
import { once } from 'node:events';
import type { Socket } from 'node:net';
import { createInterface } from 'node:readline';
import { connect, createServer } from 'node:tls';
import { PortInUseError } from '@circlet/common';
import { closeAfterSilence, listenOnFreePort } from '@circlet/common/internal';
import type { ControlBodies } from '@circlet/protocol';
import type { WorkerProcessesOptions } from '../processes/worker-processes.ts';
import type { Offer } from '../job/offer.ts';
import { LOOPBACK, type Task } from './task.ts';

/**
 * The messages between the tasks of a multi-node job, which are the processes that a launcher such as Slurm started.
 * The leader is the task that coordinates training. A slot is a worker's index, which it keeps across restarts.
 */
export type TaskMessage =
  // A follower sends its GPUs and cores, stop requests, and its workers' output lines, crashes and exits.
  | { readonly kind: 'offer'; readonly offer: Offer }
  | { readonly kind: 'stop'; readonly reason: string; readonly isAsked?: boolean }
  // On `--hosts`, a task whose host is preempted asks to leave. The leader answers `left` once its workers have.
  | { readonly kind: 'leave'; readonly rank: number; readonly reason: string }
  | { readonly kind: 'left' }
  | { readonly kind: 'line'; readonly slot: number; readonly text: string }
  | { readonly kind: 'crashed'; readonly crash: ControlBodies['crashed'] }
  | {
      readonly kind: 'exited';
      readonly slot: number;
      readonly how: string;
      readonly bySignal: boolean;
      readonly lastLines: readonly string[];
    }
  // The leader starts and restarts workers, and ends the job. `redirect` tells a task where the leader is.
  | { readonly kind: 'redirect'; readonly rank: number; readonly host: string }
  // A task that is refused tries the other ports, and then this one again.
  | { readonly kind: 'refused'; readonly reason: string }
  // A task whose GPUs are uncounted sends a second offer once its driver answers, and then gets a second `start`.
  | {
      readonly kind: 'start';
      readonly workers: RemoteWorkers;
      readonly token: string | null;
      readonly isUncounted?: boolean;
    }
  | { readonly kind: 'timeout'; readonly timeoutMs: number }
  | { readonly kind: 'warning'; readonly text: string }
  | { readonly kind: 'restart'; readonly slot: number }
  | { readonly kind: 'end'; readonly code: number; readonly error: string | null; readonly report: object | null };

export type RemoteWorkers = Omit<WorkerProcessesOptions, 'environment' | 'joinToken' | 'tree' | 'adopted'>;

/** An encrypted connection between two tasks that know the job's secret. It carries one JSON object in each line. */
export interface Channel extends AsyncIterable<TaskMessage> {
  readonly localHost: string;
  readonly remoteHost: string;
  send(message: TaskMessage): void;
  /** Sets how long the peer's host may be out of reach before the connection ends. */
  setTimeout(timeoutMs: number): void;
  /** Sends what is still queued and closes the connection, which then no longer keeps the process alive. */
  close(): Promise<void>;
}

type OnChannel = (channel: Channel) => void;

/** This cipher suite has no certificates, so a peer can finish the handshake only with the pre-shared key. */
const TLS = { ciphers: 'ECDHE-PSK-CHACHA20-POLY1305', minVersion: 'TLSv1.2', maxVersion: 'TLSv1.2' } as const;
const HANDSHAKE_TIMEOUT_MS = 30_000;
const CONNECT_TIMEOUT_MS = 10_000;
/** A connection has this timeout until the run sets its own. */
const FIRST_TIMEOUT_MS = 600_000;
const CLOSE_TIMEOUT_MS = 2_000;

/** Accepts a job's tasks at the first of its ports that is free. Returns a function that stops it. @throws PortInUseError */
export function listenForTasks(task: Task, secret: string, onChannel: OnChannel): Promise<() => void> {
  const { host, ports } = task;
  const listen = (port: number): Promise<() => void> => listenAt(host, port, keyOf(secret, port), onChannel);
  return ports.length === 1 ? listen(ports[0] as number) : listenOnFreePort('the rendezvous', ports, listen);
}

async function listenAt(host: string, port: number, psk: Buffer, onChannel: OnChannel): Promise<() => void> {
  const server = createServer({ ...TLS, pskCallback: () => psk, handshakeTimeout: HANDSHAKE_TIMEOUT_MS });
  server.on('secureConnection', (socket) => onChannel(channelOf(socket)));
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

/** Makes one attempt to connect. The handshake fails when the peer does not have the same secret. */
export async function connectToTask(host: string, port: number, secret: string, signal: AbortSignal): Promise<Channel> {
  const psk = keyOf(secret, port);
  const pskCallback = () => ({ psk, identity: 'circlet' });
  const socket = connect({ ...TLS, host, port, pskCallback, checkServerIdentity: () => undefined });
  socket.setTimeout(CONNECT_TIMEOUT_MS, () => socket.destroy(new Error('the connection timed out')));
  socket.once('connect', () => socket.setTimeout(HANDSHAKE_TIMEOUT_MS));
  try {
    await once(socket, 'secureConnect', { signal });
  } catch (error) {
    socket.on('error', () => undefined).destroy();
    throw error;
  }
  return channelOf(socket.setTimeout(0));
}

/** A handshake fails in this way if the peer has another secret. Other failures mean that it is another program. */
export function isWrongSecret({ code = '' }: NodeJS.ErrnoException): boolean {
  return /^ERR_SSL_.*(?:BAD_RECORD_MAC|DECRYPT)/.test(code);
}

function withoutIPv6Prefix(address = ''): string {
  return address.replace(/^::ffff:(?=\d+\.)/, '');
}

function keyOf(secret: string, port: number): Buffer {
  return Buffer.from(hkdfSync('sha256', secret, '', `circlet rendezvous ${port}`, 32));
}

function channelOf(socket: Socket): Channel {
  closeAfterSilence(socket.setNoDelay(true), FIRST_TIMEOUT_MS);
  const lines = createInterface({ input: socket });
  // The iterator is created at once, so that it buffers the lines that arrive before anyone reads.
  const received = lines[Symbol.asyncIterator]();
  const closed = new Promise<void>((resolve) => socket.once('close', () => resolve()));
  void closed.then(() => lines.close());
  // Any connection error ends the iteration, and readers need no more detail.
  [socket, lines].forEach((emitter) => emitter.on('error', () => undefined));
  return {
    localHost: withoutIPv6Prefix(socket.localAddress),
    remoteHost: withoutIPv6Prefix(socket.remoteAddress),
    send: (message) => void (socket.writable && socket.write(`${JSON.stringify(message)}\n`)),
    setTimeout: (timeoutMs) => closeAfterSilence(socket, timeoutMs),
    async close() {
      const timer = setTimeout(() => socket.destroy(), CLOSE_TIMEOUT_MS);
      // The socket closes only after its remaining input has been read.
      socket.end().resume();
      await closed;
      clearTimeout(timer);
    },
    async *[Symbol.asyncIterator]() {
      try {
        for await (const line of received) yield JSON.parse(line) as TaskMessage;
      } catch {
        socket.destroy();
      }
    },
  };
}
