import { hkdfSync, randomUUID } from 'node:crypto';
import type { LookupAddress } from 'node:dns';
import { once } from 'node:events';
import { isIP, type LookupFunction, type Socket } from 'node:net';
import { setTimeout as sleep } from 'node:timers/promises';
import { connect, createServer } from 'node:tls';
import { PortInUseError } from '@circlet/common';
import { listenOnFreePort } from '@circlet/common/internal';
import type { ControlBodies } from '@circlet/protocol';
import { addressesOf, markReached, RECONNECT_MS, refreshAddresses, untilMoved } from '@circlet/protocol/internal';
import type { WorkerProcessesOptions } from '../processes/worker-processes.ts';
import type { Offer } from '../job/offer.ts';
import { EXIT_GRACE_MS, readLines, ResumableChannel } from './resumable-channel.ts';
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
      /** The leader's end of the connection. Behind NAT, the follower has dialed another address. */
      readonly leaderHost?: string;
    }
  | { readonly kind: 'timeout'; readonly timeoutMs: number }
  | { readonly kind: 'warning'; readonly text: string }
  | { readonly kind: 'restart'; readonly slot: number }
  | { readonly kind: 'end'; readonly code: number; readonly error: string | null; readonly report: object | null };

export type RemoteWorkers = Omit<WorkerProcessesOptions, 'environment' | 'joinToken' | 'tree' | 'adopted'>;

/** An encrypted channel between two tasks that know the job's secret. */
export type Channel = ResumableChannel<TaskMessage>;

type OnChannel = (channel: Channel) => void;

/** This cipher suite has no certificates, so a peer can finish the handshake only with the pre-shared key. */
const TLS = { ciphers: 'ECDHE-PSK-CHACHA20-POLY1305', minVersion: 'TLSv1.2', maxVersion: 'TLSv1.2' } as const;
const HANDSHAKE_TIMEOUT_MS = 30_000;
const CONNECT_TIMEOUT_MS = 10_000;

/** Accepts a job's tasks at the first of its ports that is free. Returns a function that stops it. @throws PortInUseError */
export function listenForTasks(task: Task, secret: string, onChannel: OnChannel): Promise<() => void> {
  const { host, ports } = task;
  const listen = (port: number): Promise<() => void> => listenAt(host, port, keyOf(secret, port), onChannel);
  return ports.length === 1 ? listen(ports[0] as number) : listenOnFreePort('the rendezvous', ports, listen);
}

async function listenAt(host: string, port: number, psk: Buffer, onChannel: OnChannel): Promise<() => void> {
  const server = createServer({ ...TLS, pskCallback: () => psk, handshakeTimeout: HANDSHAKE_TIMEOUT_MS });
  const sessions = new Map<string | undefined, Channel>();
  server.on('secureConnection', (socket) => {
    let channel: Channel | undefined;
    socket.on('error', () => undefined);
    readLines(socket, (line) => {
      if (channel !== undefined) return channel.receive(line);
      const { session } = line;
      channel = sessions.get(session) ?? new ResumableChannel(session);
      channel.attach(socket);
      if (sessions.has(session)) return channel.receive(line);
      // The peer wants to resume a channel that this process has given up, or has never had.
      if (line.kind === 'heard') return void socket.end(`${JSON.stringify({ kind: 'bye' })}\n`, () => channel?.end());
      if (session !== undefined) sessions.set(session, channel);
      channel.ended.addEventListener('abort', () => sessions.delete(session));
      channel.receive(line);
      onChannel(channel);
    });
  });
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

/** Makes one attempt to open a channel, which then reconnects by itself. It fails if the peer has another secret. */
export async function connectToTask(host: string, port: number, secret: string, signal: AbortSignal): Promise<Channel> {
  const channel: Channel = new ResumableChannel(randomUUID());
  const attach = (socket: Socket): void => {
    channel.attach(socket);
    readLines(socket, (line) => channel.receive(line));
    void markReached(host, channel.remoteHost);
    const closing = new AbortController();
    socket.once('close', () => closing.abort());
    untilMoved(channel.localHost, channel.remoteHost, closing.signal).then(
      () => socket.destroy(new Error('this host has a new address')),
      () => undefined,
    );
  };
  const reconnect = async (): Promise<void> => {
    const startMs = performance.now();
    for (; channel.isAway; await sleep(RECONNECT_MS)) {
      try {
        return attach(await dial(host, port, secret, channel.ended));
      } catch (error) {
        const isRefused = (error as NodeJS.ErrnoException).code === 'ECONNREFUSED' || isWrongSecret(error as Error);
        if (isRefused && performance.now() - startMs > EXIT_GRACE_MS) channel.end();
      }
    }
  };
  channel.onBreak = () => void reconnect();
  attach(await dial(host, port, secret, signal));
  return channel;
}

/** Node tries all the addresses that this function returns. */
const lookup: LookupFunction = (host, _options, done) => {
  const withFamily = (address: string): LookupAddress => ({ address, family: isIP(address) });
  addressesOf(host).then(
    (all) => done(null, all.map(withFamily)),
    (error: Error) => done(error, []),
  );
};

/** Makes one attempt to open an encrypted connection to a task. */
export async function dial(host: string, port: number, secret: string, signal: AbortSignal): Promise<Socket> {
  const psk = keyOf(secret, port);
  const pskCallback = () => ({ psk, identity: 'circlet' });
  const target = { host, port, lookup, autoSelectFamily: true };
  const socket = connect({ ...TLS, ...target, pskCallback, checkServerIdentity: () => undefined });
  socket.setTimeout(CONNECT_TIMEOUT_MS, () => socket.destroy(new Error('the connection timed out')));
  socket.once('connect', () => socket.setTimeout(HANDSHAKE_TIMEOUT_MS));
  try {
    await once(socket, 'secureConnect', { signal });
  } catch (error) {
    socket.on('error', () => undefined).destroy();
    refreshAddresses(host);
    throw error;
  }
  return socket.setTimeout(0);
}

/** A handshake fails in this way if the peer has another secret. Other failures mean that it is another program. */
export function isWrongSecret({ code = '' }: NodeJS.ErrnoException): boolean {
  return /^ERR_SSL_.*(?:BAD_RECORD_MAC|DECRYPT)/.test(code);
}

function keyOf(secret: string, port: number): Buffer {
  return Buffer.from(hkdfSync('sha256', secret, '', `circlet rendezvous ${port}`, 32));
}
