// A channel between two tasks outlives any one connection, in the way of a worker's channel to its coordinator. Each end
// numbers its messages, keeps them in an outbox until they are acknowledged, and sends them again on the next connection.
import type { Socket } from 'node:net';
import { createInterface } from 'node:readline';
import { Readable } from 'node:stream';
import { closeAfterSilence } from '@circlet/common/internal';
import { within } from '@circlet/common/internal/waiting';
import { outbox } from '@circlet/protocol/internal';

/** One line of JSON. A message shares it with the other fields, which a task of an earlier release ignores. */
export interface Line {
  /** The channel itself uses `heard` for an acknowledgement, which also opens a resumed connection, and `bye` for its end. */
  readonly kind: string;
  readonly session?: string;
  readonly sequence?: number;
  /** The number of the last message that the sender has received. */
  readonly heard?: number;
}

/** A peer that has closed its connection or refuses a new one has most likely exited. It has this long to prove otherwise. */
export const EXIT_GRACE_MS = 2_000;
/** A task that resets its connection with unread input may have died. A live one notices a reset within 3 s, and returns. */
const RESET_GRACE_MS = 10_000;
/** A connection has this timeout until the run sets its own. */
const FIRST_TIMEOUT_MS = 600_000;
/** In this time, a peer notices a reset by its keep-alive probes, and comes back for the last messages. */
const CLOSE_TIMEOUT_MS = 5_000;
/**
 * A process that dies with unread input resets its connection instead of closing it, so the leader's acknowledgements are
 * rare. A task acknowledges each message, by which the leader knows whether a reset can mean its death.
 */
const ACKNOWLEDGE_EVERY = 64;

/** Passes each line of a socket to `onLine`. A line that is no JSON object has been cut off, and ends the connection. */
export function readLines(socket: Socket, onLine: (line: Line) => void): void {
  const lines = createInterface({ input: socket }).on('error', () => undefined);
  lines.on('line', (text) => {
    try {
      onLine({ ...(JSON.parse(text) as Line) });
    } catch {
      socket.destroy();
    }
  });
}

export class ResumableChannel<Message extends { readonly kind: string }> implements AsyncIterable<Message> {
  localHost = '';
  remoteHost = '';
  /** The end that has connected sets this callback, and connects again in it. */
  onBreak: (() => void) | null = null;
  readonly #session: string | undefined;
  readonly #ending = new AbortController();
  readonly ended: AbortSignal = this.#ending.signal;
  readonly #received = new Readable({ objectMode: true, read: () => undefined });
  readonly #unacknowledged = outbox();
  #heard = 0;
  #socket: Socket | null = null;
  #timeoutMs = FIRST_TIMEOUT_MS;
  #giveUpTimer: NodeJS.Timeout | undefined;
  #isClosing = false;

  /** @param session - Both ends know the channel by this ID. A task of an earlier release has none, and never comes back. */
  constructor(session: string | undefined) {
    this.#session = session;
  }

  /** Whether the connection has broken, and no other has replaced it yet. */
  get isAway(): boolean {
    return this.#socket === null && !this.ended.aborted;
  }

  /** Continues on a new connection, whose lines the caller passes to `receive`. */
  attach(socket: Socket): void {
    clearTimeout(this.#giveUpTimer);
    this.#socket?.destroy();
    this.#socket = socket;
    this.localHost = withoutIPv6Prefix(socket.localAddress);
    this.remoteHost = withoutIPv6Prefix(socket.remoteAddress);
    closeAfterSilence(socket.setNoDelay(true), this.#timeoutMs);
    let code: string | undefined;
    socket.on('error', (error: NodeJS.ErrnoException) => (code ??= error.code ?? error.message));
    socket.once('close', () => socket === this.#socket && this.#onClosed(code));
    if (this.#giveUpTimer !== undefined || this.#heard > 0) this.#acknowledge();
    this.#unacknowledged.pending.forEach(({ bytes }) => socket.write(bytes));
  }

  receive({ session: _session, sequence = this.#heard + 1, heard = 0, ...message }: Line): void {
    this.#unacknowledged.acknowledge(heard);
    if (message.kind === 'heard' || sequence <= this.#heard || this.ended.aborted) return;
    this.#heard = sequence;
    if (message.kind === 'bye') return this.end();
    this.#received.push(message);
    if (this.onBreak !== null || sequence % ACKNOWLEDGE_EVERY === 0) this.#acknowledge();
  }

  send(message: Message | { readonly kind: 'bye' }): void {
    if (this.ended.aborted) return;
    const { bytes } = this.#unacknowledged.add((sequence) => this.#encode({ ...message, sequence }));
    this.#socket?.write(bytes);
  }

  /** Sets how long the peer may be out of reach before the channel ends. */
  setTimeout(timeoutMs: number): void {
    this.#timeoutMs = timeoutMs;
    if (this.#socket !== null) closeAfterSilence(this.#socket, timeoutMs);
  }

  /** Delivers what is still queued and ends the channel, which then no longer keeps the process alive. */
  async close(): Promise<void> {
    if (this.ended.aborted) return;
    this.#isClosing = true;
    this.send({ kind: 'bye' });
    await within(new Promise((resolve) => this.ended.addEventListener('abort', resolve)), CLOSE_TIMEOUT_MS, null);
    this.end();
  }

  /** Gives up on the peer. The messages that have arrived can still be read. */
  end(): void {
    if (this.ended.aborted) return;
    clearTimeout(this.#giveUpTimer);
    this.#socket?.end().unref();
    this.#socket = null;
    this.#received.push(null);
    this.#ending.abort();
  }

  [Symbol.asyncIterator](): AsyncIterator<Message> {
    return this.#received[Symbol.asyncIterator]() as AsyncIterator<Message>;
  }

  /** @param code - The socket's error. It has none if the peer has closed it, which a proxy may also do. */
  #onClosed(code: string | undefined): void {
    this.#socket = null;
    // TCP reports its timeout with the last error that it has seen on the way.
    const hasTimedOut = /^E(TIMEDOUT|HOSTUNREACH|NETUNREACH)$/.test(code ?? '');
    if (hasTimedOut || this.#session === undefined || (this.#isClosing && code === undefined)) return this.end();
    // The end that connects again needs no such guess, because a dead peer refuses it.
    const mayHaveDied = this.onBreak === null && this.#unacknowledged.pending.length > 0;
    const afterResetMs = mayHaveDied ? RESET_GRACE_MS : this.#timeoutMs;
    this.#giveUpTimer = setTimeout(() => this.end(), code === undefined ? EXIT_GRACE_MS : afterResetMs).unref();
    this.onBreak?.();
  }

  #acknowledge(): void {
    this.#socket?.write(this.#encode({ kind: 'heard' }));
  }

  #encode(line: Line): Buffer {
    return Buffer.from(`${JSON.stringify({ ...line, session: this.#session, heard: this.#heard })}\n`);
  }
}

function withoutIPv6Prefix(address = ''): string {
  return address.replace(/^::ffff:(?=\d+\.)/, '');
}
