import { setTimeout as sleep } from 'node:timers/promises';
import { ChannelEnd, type Connection, type EndHandlers } from './channel-end.ts';
import { addressesOf, checkRoute, markReached, refreshAddresses, untilMoved } from './host-addresses.ts';

/** Opens a connection to one address. `connectMs` limits TCP's part of the handshake. */
export type Dial<C> = (address: string, connectMs: number, signal: AbortSignal) => Promise<C>;

export interface DialingHandlers<C extends Connection> extends EndHandlers<C> {
  readonly dial: Dial<C>;
  /** Greets the peer on a new connection. The peer's answer must lead to `resume`. */
  greet(connection: C, localAddress: string): void;
}

const RECONNECT_MS = 100;
/** An attempt to connect starts over after this time, because TCP's own retries soon lie a minute apart. */
const CONNECT_MS = 4_000;
/** The addresses of a name share that time, but each gets this much. A name without any is looked up at this interval. */
const MIN_CONNECT_MS = 1_000;

/** The end of a channel that connects, and connects again whenever its connection breaks or its host moves. */
export class DialingEnd<C extends Connection> extends ChannelEnd<C> {
  readonly #host: string;
  readonly #handlers: DialingHandlers<C>;

  constructor(host: string, handlers: DialingHandlers<C>) {
    super(handlers);
    this.#host = host;
    this.#handlers = handlers;
  }

  /** Makes one attempt to connect. @throws the errors of `dialHost` */
  async connect(signal: AbortSignal): Promise<void> {
    const { connection, local, remote } = await dialHost(this.#host, this.#handlers.dial, signal);
    if (this.ended.aborted) connection.close();
    if (connection.closed.aborted) throw new Error('the connection has closed');
    this.attach(connection);
    markReached(this.#host, remote, local);
    untilMoved(local, remote, connection.closed).then(
      () => connection.close(),
      () => undefined,
    );
    this.#handlers.greet(connection, local);
  }

  /** Tries to connect until that succeeds or the channel ends. */
  async keepDialing(firstPauseMs: number = 0): Promise<void> {
    for (await sleep(firstPauseMs); !this.ended.aborted;) {
      try {
        return await this.connect(this.ended);
      } catch (error) {
        await sleep((error as Error).name === 'AggregateError' ? RECONNECT_MS : MIN_CONNECT_MS);
      }
    }
  }

  /** Takes the place of `resume` if the peer's answer calls for a connection with other options. */
  replaceConnection(): void {
    this.onAnswered();
    this.goAway();
  }

  protected override goAway(): void {
    super.goAway();
    void this.keepDialing(RECONNECT_MS);
  }
}

/**
 * Tries a host's addresses in turn. ZeroMQ would try only one, and Node would give all but the last 250 ms.
 *
 * @throws the name server's error, or an AggregateError with the failure at each address
 */
export async function dialHost<C>(
  host: string,
  dial: Dial<C>,
  signal: AbortSignal,
): Promise<{ connection: C; local: string; remote: string }> {
  const addresses = await addressesOf(host);
  const connectMs = Math.max(MIN_CONNECT_MS, Math.round(CONNECT_MS / addresses.length));
  const failures: unknown[] = [];
  for (const remote of addresses) {
    try {
      const local = await checkRoute(host, remote);
      signal.throwIfAborted();
      return { connection: await dial(remote, connectMs, signal), local, remote };
    } catch (error) {
      failures.push(error);
      refreshAddresses(host);
    }
  }
  throw new AggregateError(failures);
}
