// The two ends of the channel between a follower and its leader. Each message is one line of JSON.
import { randomUUID } from 'node:crypto';
import { once } from 'node:events';
import type { Socket } from 'node:net';
import { Readable } from 'node:stream';
import { closeAfterSilence, listenOnFreePort } from '@circlet/common/internal';
import { within } from '@circlet/common/internal/waiting';
import { ChannelEnd, type Dial, DialingEnd } from '@circlet/protocol/internal';
import {
  type Ending,
  isWrongSecret,
  type Line,
  listenAt,
  type TaskConnection,
  taskConnection,
} from './task-connection.ts';
import type { TaskMessage } from './task-messages.ts';
import type { Task } from './task.ts';

/** A peer that has closed its connection or refuses a new one has most likely exited. It has this long to prove otherwise. */
const EXIT_GRACE_MS = 2_000;
/** A task whose connection was reset may have died. A live one notices a reset within 3 s, and is back within this time. */
const RESET_GRACE_MS = 10_000;
/** A connection has this timeout until the run sets its own. */
const FIRST_TIMEOUT_MS = 600_000;
/** In this time, a peer notices a reset by its keep-alive probes, and comes back for the last messages. */
const CLOSE_TIMEOUT_MS = 5_000;

/** What the two ends have in common. */
abstract class TaskChannel implements AsyncIterable<TaskMessage> {
  localHost = '';
  remoteHost = '';
  protected abstract readonly channel: ChannelEnd<TaskConnection>;
  /** Both ends know the channel by this ID. A task of an earlier release has none, and never comes back. */
  protected abstract readonly session: string | undefined;
  protected abstract readonly acknowledgeEvery: number;
  readonly #received = new Readable({ objectMode: true, read: () => undefined });
  #heard = 0;
  #timeoutMs = FIRST_TIMEOUT_MS;
  #isClosing = false;

  get ended(): AbortSignal {
    return this.channel.ended;
  }

  /** Whether so much is unacknowledged that the caller should send only what it must. */
  get hasBacklog(): boolean {
    return this.channel.hasBacklog;
  }

  send(message: TaskMessage | { readonly kind: 'bye' }): void {
    this.channel.sendReliably((sequence) => this.#encode({ ...message, sequence }));
  }

  receive({ session: _session, sequence = this.#heard + 1, heard = 0, ...message }: Line): void {
    this.channel.acknowledge(heard);
    this.channel.resume();
    if (message.kind === 'heard' || sequence <= this.#heard || this.ended.aborted) return;
    this.#heard = sequence;
    if (message.kind === 'bye') return this.end();
    this.#received.push(message);
    if (sequence % this.acknowledgeEvery === 0) this.sendHeard();
  }

  /** Sets how long the peer may be out of reach before the channel ends. */
  setTimeout(timeoutMs: number): void {
    this.#timeoutMs = timeoutMs;
    if (this.channel.connection !== undefined) closeAfterSilence(this.channel.connection.socket, timeoutMs);
  }

  /** Delivers what is still queued and ends the channel, which then no longer keeps the process alive. */
  async close(): Promise<void> {
    this.#isClosing = true;
    this.send({ kind: 'bye' });
    if (!this.ended.aborted) await within(once(this.ended, 'abort'), CLOSE_TIMEOUT_MS, null);
    this.end();
  }

  /** Gives up on the peer. The messages that have arrived can still be read. */
  end(): void {
    this.channel.end();
  }

  [Symbol.asyncIterator](): AsyncIterator<TaskMessage> {
    if (this.ended.aborted) this.#received.push(null);
    else this.ended.addEventListener('abort', () => this.#received.push(null));
    return this.#received[Symbol.asyncIterator]() as AsyncIterator<TaskMessage>;
  }

  protected onAttached({ localHost, remoteHost }: TaskConnection): void {
    this.localHost = localHost;
    this.remoteHost = remoteHost;
    this.setTimeout(this.#timeoutMs);
  }

  protected sendHeard(): void {
    this.channel.connection?.send(this.#encode({ kind: 'heard' }));
  }

  protected patienceMs({ closed }: TaskConnection): number {
    const ending = closed.reason as Ending;
    if (ending === 'timeout' || this.session === undefined) return 0;
    if (ending === 'closed') return this.#isClosing ? 0 : EXIT_GRACE_MS;
    return this.#timeoutMs;
  }

  #encode(line: Line): Buffer {
    return Buffer.from(`${JSON.stringify({ ...line, session: this.session, heard: this.#heard })}\n`);
  }
}

/** The leader's end, which waits for its follower to connect again. */
export class LeaderEnd extends TaskChannel {
  protected readonly channel: ChannelEnd<TaskConnection> = new ChannelEnd({
    patienceMs: (broken) => this.#onBroken(broken),
  });
  protected readonly session: string | undefined;
  /** A process that dies with unread input resets its connection instead of closing it, so a follower gets little input. */
  protected readonly acknowledgeEvery = 64;
  #brokenAtMs = 0;

  constructor(session: string | undefined) {
    super();
    this.session = session;
  }

  /** Whether the follower has been away for so long that another task may take its place. */
  get isOverdue(): boolean {
    return this.channel.stage === 'away' && performance.now() - this.#brokenAtMs > RESET_GRACE_MS;
  }

  /** Continues on a new connection, whose further lines the caller passes to `receive`. */
  accept(connection: TaskConnection, first: Line): void {
    this.channel.attach(connection);
    this.onAttached(connection);
    this.receive(first);
    if (first.kind === 'heard') this.sendHeard();
  }

  #onBroken(broken: TaskConnection): number {
    this.#brokenAtMs = performance.now();
    // A follower that has read everything would have closed its connection when it died, and not reset it.
    return Math.min(this.patienceMs(broken), this.channel.hasUnacknowledged ? RESET_GRACE_MS : Infinity);
  }
}

/** A follower's end, which connects again until its leader refuses it or the timeout is over. */
export class FollowerEnd extends TaskChannel {
  protected readonly channel: DialingEnd<TaskConnection>;
  protected readonly session: string = randomUUID();
  /** The leader thereby knows whether a reset can mean this task's death. */
  protected readonly acknowledgeEvery = 1;
  #brokenAtMs = Infinity;

  constructor(host: string, dial: Dial<Socket>) {
    super();
    this.channel = new DialingEnd(host, {
      dial: (address, ...limits) =>
        dial(address, ...limits).then(
          (socket) => taskConnection(socket, (line) => this.receive(line)),
          (error: Error) => this.#onFailedAttempt(address, error),
        ),
      greet: (connection) => {
        const isFirst = this.remoteHost === '';
        this.onAttached(connection);
        if (isFirst) this.channel.resume();
        else this.sendHeard();
      },
      patienceMs: (broken) => {
        this.#brokenAtMs = performance.now();
        return this.patienceMs(broken);
      },
    });
  }

  /** Makes one attempt to open the channel. It fails if the peer has another secret. */
  async open(signal: AbortSignal): Promise<this> {
    await this.channel.connect(signal).catch((error: Error & { errors?: Error[] }) => {
      throw error.errors?.find(isWrongSecret) ?? error.errors?.[0] ?? error;
    });
    return this;
  }

  #onFailedAttempt(address: string, error: NodeJS.ErrnoException): never {
    const isRefused = address === this.remoteHost && (error.code === 'ECONNREFUSED' || isWrongSecret(error));
    if (isRefused && performance.now() - this.#brokenAtMs > EXIT_GRACE_MS) this.end();
    throw error;
  }
}

/** Accepts a job's tasks at the first of its ports that is free. Returns a function that stops it. @throws PortInUseError */
export function listenForTasks(
  task: Task,
  secret: string,
  onChannel: (channel: LeaderEnd) => void,
): Promise<() => void> {
  const { host, ports } = task;
  const sessions = new Map<string | undefined, LeaderEnd>();
  const accept = (connection: TaskConnection, first: Line): LeaderEnd | undefined => {
    const { session } = first;
    const known = sessions.get(session);
    // The peer wants to resume a channel that this process has given up, or has never had.
    if (known === undefined && first.kind === 'heard') return void connection.socket.end('{"kind":"bye"}\n');
    const channel = known ?? new LeaderEnd(session);
    channel.accept(connection, first);
    if (known !== undefined) return channel;
    if (session !== undefined) sessions.set(session, channel);
    channel.ended.addEventListener('abort', () => sessions.delete(session));
    onChannel(channel);
    return channel;
  };
  const onSocket = (socket: Socket): void => {
    let channel: LeaderEnd | undefined;
    const connection = taskConnection(socket, (line) => {
      if (channel === undefined) channel = accept(connection, line);
      else channel.receive(line);
    });
  };
  const listen = (port: number): Promise<() => void> => listenAt(host, port, secret, onSocket);
  return ports.length === 1 ? listen(ports[0] as number) : listenOnFreePort('the rendezvous', ports, listen);
}
