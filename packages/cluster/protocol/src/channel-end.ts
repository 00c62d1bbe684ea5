// A channel outlives any one connection. It joins a worker to its coordinator, or a task to its leader. An end numbers
// its messages, and keeps them until the peer acknowledges them. It is in one of three stages:
//
//   away        It has no connection that it can use.
//   returning   It has a new connection, on which the peer has yet to answer. Messages queue.
//   open        Messages are sent at once.
//
// If messages 7 to 9 are unacknowledged and the peer's answer acknowledges 7, the end resends 8 and 9, and is open again.

/** One connection of a channel, over any transport. */
export interface Connection {
  send(bytes: Uint8Array): void;
  close(): void;
  /** It aborts when the connection closes, whichever end closes it. */
  readonly closed: AbortSignal;
}

export interface EndHandlers<C extends Connection> {
  /** Returns how long the peer has to come back, now that this connection has broken. */
  patienceMs(broken: C): number;
  /** The channel has ended, because the peer has not answered for this long. */
  gaveUp?(waitedMs: number): void;
}

interface Outgoing {
  /** It counts from 1, and is null for a message that is never sent twice. */
  readonly sequence: number | null;
  readonly bytes: Uint8Array;
}

/** With more than this in the outbox, messages that may be lost are no longer queued. */
const BACKLOG_BYTES = 4 * 2 ** 20;
/** A peer that leaves more than this unacknowledged is given up. */
const MAX_OUTBOX_BYTES = 64 * 2 ** 20;

/** The end that accepts connections is just this. `DialingEnd` adds the reconnecting. */
export class ChannelEnd<C extends Connection> {
  readonly #ending = new AbortController();
  readonly ended: AbortSignal = this.#ending.signal;
  readonly #handlers: EndHandlers<C>;
  #stage: 'away' | 'returning' | 'open' = 'away';
  /** The last one is in use. The others stay open until the peer has answered on it. */
  #connections: C[] = [];
  #outbox: Outgoing[] = [];
  #outboxBytes = 0;
  #lastSequence = 0;
  #acknowledgedAtMs = performance.now();
  #giveUpTimer: NodeJS.Timeout | undefined;

  constructor(handlers: EndHandlers<C>) {
    this.#handlers = handlers;
  }

  get stage(): 'away' | 'returning' | 'open' {
    return this.#stage;
  }

  get connection(): C | undefined {
    return this.#connections.at(-1);
  }

  get hasBacklog(): boolean {
    return this.#outboxBytes > BACKLOG_BYTES;
  }

  /** Sends a message that must arrive. `encode` gets its sequence number. */
  sendReliably(encode: (sequence: number) => Uint8Array): void {
    if (this.ended.aborted) return;
    const sequence = ++this.#lastSequence;
    const bytes = encode(sequence);
    this.#enqueue({ sequence, bytes });
    if (this.#outboxBytes > MAX_OUTBOX_BYTES) this.#giveUp(performance.now() - this.#acknowledgedAtMs);
    else if (this.#stage === 'open') this.connection?.send(bytes);
  }

  /** Sends a message that may be lost. */
  sendOnce(bytes: Uint8Array): void {
    if (this.#stage === 'open') this.connection?.send(bytes);
    else if (this.#stage === 'returning' && !this.hasBacklog) this.#enqueue({ sequence: null, bytes });
  }

  /** Drops the messages up to this sequence number. */
  acknowledge(last: number): void {
    this.#acknowledgedAtMs = performance.now();
    this.#keep(({ sequence }) => sequence === null || sequence > last);
  }

  get hasUnacknowledged(): boolean {
    return this.#outbox.length > 0;
  }

  /** Takes a new connection. The give-up timer keeps running, because a peer may finish the handshake and never answer. */
  attach(connection: C): void {
    this.#connections.push(connection);
    this.#stage = 'returning';
    connection.closed.addEventListener('abort', () => this.#onClosed(connection));
  }

  /** The peer has answered on the new connection, so the queued messages follow. */
  resume(): void {
    if (this.#stage !== 'returning') return;
    this.onAnswered();
    this.#stage = 'open';
    this.#outbox.forEach(({ bytes }) => this.connection?.send(bytes));
    this.#keep(({ sequence }) => sequence !== null);
  }

  /** Gives up unless the peer answers in time. If connections open and close repeatedly, the first call counts. */
  awaitAnswer(timeoutMs: number): void {
    if (this.#giveUpTimer !== undefined) return;
    if (timeoutMs === 0) this.#giveUp(0);
    else this.#giveUpTimer = setTimeout(() => this.#giveUp(timeoutMs), timeoutMs).unref();
  }

  /** Closes the channel for good. */
  end(): void {
    clearTimeout(this.#giveUpTimer);
    this.#stage = 'away';
    this.#connections.splice(0).forEach((connection) => connection.close());
    this.#ending.abort();
  }

  protected onAnswered(): void {
    clearTimeout(this.#giveUpTimer);
    this.#giveUpTimer = undefined;
    this.#connections.splice(0, this.#connections.length - 1).forEach((former) => former.close());
  }

  protected goAway(): void {
    this.#stage = 'away';
    this.#keep(({ sequence }) => sequence !== null);
  }

  #onClosed(connection: C): void {
    if (!this.#connections.includes(connection)) return;
    if (connection === this.connection && this.#stage !== 'away') this.goAway();
    this.#connections = this.#connections.filter((other) => other !== connection);
    this.awaitAnswer(this.#handlers.patienceMs(connection));
  }

  #giveUp(waitedMs: number): void {
    this.end();
    this.#handlers.gaveUp?.(waitedMs);
  }

  #enqueue(message: Outgoing): void {
    this.#outbox.push(message);
    this.#outboxBytes += message.bytes.length;
  }

  #keep(isKept: (message: Outgoing) => boolean): void {
    this.#outbox = this.#outbox.filter(isKept);
    this.#outboxBytes = this.#outbox.reduce((sum, { bytes }) => sum + bytes.length, 0);
  }
}
