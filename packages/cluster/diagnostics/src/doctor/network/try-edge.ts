import { connect } from 'node:net';
import { within } from '@circlet/common/internal/waiting';
import { timestampMs } from '@circlet/common/internal/clocks';
import { clockReading, hostAndPort, isIPv6Address, tcpAddress } from '@circlet/protocol';
import { Dealer } from 'zeromq';
import { MAX_ECHO_BYTES, MAX_GUEST_BYTES } from '../limits.ts';
import { ASK, DATA } from './echo.ts';

/** The result of testing the connection to another host's echo server, which answers each message with its time. */
export type Attempt =
  | { readonly outcome: 'unreachable'; readonly why: Obstacle }
  /** The connection opened, but messages (frames) were lost: even small ones, or only the large ones. */
  | { readonly outcome: 'lost'; readonly what: 'small frames' | 'large frames' }
  | Measured;

/** Why a connection failed: a timeout (`silent`), a failed DNS lookup (`no name`), or another program (`stranger`). */
export type Obstacle = 'silent' | 'refused' | 'no route' | 'no name' | 'stranger';

export interface Measured {
  readonly outcome: 'measured';
  /** The shortest of several round trips between the two processes. */
  readonly roundTripMs: number;
  /** How far the other host's wall clock is ahead of this one's, within ± `uncertaintyMs`. */
  readonly aheadMs: number;
  readonly uncertaintyMs: number;
  readonly bytesPerSecond: number;
  /** Those of the host's further ports that accept no connection. */
  readonly closedPorts?: readonly number[] | undefined;
}

const CONNECT_MS = 5_000;
const ANSWER_MS = 5_000;
const NUM_CLOCK_QUERIES = 20;
/** The clock queries end after this time, even if a distant host has answered only a few. */
const CLOCK_QUERIES_MS = 3_000;
/** This size exceeds every MTU, and takes half a second at 1 Mbit/s. */
const LARGE_BYTES = 65_536;
const MAX_FRAME_BYTES = MAX_ECHO_BYTES / 2;
/** Messages are sized to take this long, so that the test also ends in time on a slow link. */
const FRAME_SECONDS = 0.05;
const KEEP_SENDING_MS = 500;
/** The messages in flight must arrive within this time. */
const MAX_MEASURE_MS = 5_000;
/** The test keeps as many messages in flight as the gradient all-reduce does. */
const IN_FLIGHT = 8;

/** Tests one network link: connects to an echo server, and measures latency, clock offset and bandwidth. */
export async function tryEdge(address: string, furtherPorts: readonly number[] = []): Promise<Attempt> {
  // Like a worker's socket, this one queues nothing for a peer that is not connected. Replies have the same size limit
  // as the messages of a host that joins the doctor.
  const socket = new Dealer({
    ipv6: isIPv6Address(address),
    ...{ linger: 0, immediate: true, sendHighWaterMark: IN_FLIGHT, maxMessageSize: MAX_GUEST_BYTES },
    ...{ sendTimeout: ANSWER_MS, receiveTimeout: ANSWER_MS },
  });
  try {
    const connected = new Promise<true>((resolve) => socket.events.on('handshake', () => resolve(true)));
    socket.connect(address);
    if (!(await within(connected, CONNECT_MS, false))) return { outcome: 'unreachable', why: await reasonOf(address) };
    const { host } = hostAndPort(address);
    const probing = Promise.all(furtherPorts.map((port) => reasonOf(tcpAddress(host, port))));
    const [attempt, answers] = await Promise.all([measure(socket), probing]);
    // The listeners on those ports speak no protocol, so a connection that opens has found a `stranger`.
    const closedPorts = furtherPorts.filter((_port, at) => answers[at] !== 'stranger');
    return attempt.outcome === 'measured' && closedPorts.length > 0 ? { ...attempt, closedPorts } : attempt;
  } catch (error) {
    // A send times out if the connection has closed again.
    if (isTimeout(error)) return { outcome: 'lost', what: 'small frames' };
    throw error;
  } finally {
    socket.close();
  }
}

/**
 * Measures in three stages. The fastest of several clock queries gives the latency and the clock offset. One large
 * message then tests the path's MTU, and its speed sets the message size of the bandwidth test.
 */
async function measure(socket: Dealer): Promise<Attempt> {
  // A request is [kind, tag, payload], and its reply is [tag, the server's time]. The tag is unused here.
  const ask = async (kind: string, payload: Uint8Array): Promise<number | null> => {
    await socket.send([kind, '', payload]);
    return receiveTime(socket);
  };
  // `clockReading` names its fields for training. Here `workerMs` is the local time and `coordinatorMs` the remote one.
  let best = { uncertaintyMs: Infinity, workerMs: 0, coordinatorMs: 0 };
  const queriesBeginMs = performance.now();
  for (let query = 0; query < NUM_CLOCK_QUERIES && performance.now() - queriesBeginMs < CLOCK_QUERIES_MS; query++) {
    const [askedMs, begin] = [timestampMs(), performance.now()];
    const remoteMs = await ask(ASK, new Uint8Array(0));
    if (remoteMs === null) return { outcome: 'lost', what: 'small frames' };
    const reading = clockReading(askedMs, remoteMs, askedMs + performance.now() - begin);
    if (reading.uncertaintyMs < best.uncertaintyMs) best = reading;
  }
  const begin = performance.now();
  if ((await ask(DATA, new Uint8Array(LARGE_BYTES))) === null) return { outcome: 'lost', what: 'large frames' };
  const firstRate = LARGE_BYTES / ((performance.now() - begin) / 1000);
  const frameBytes = Math.round(Math.min(MAX_FRAME_BYTES, Math.max(LARGE_BYTES, firstRate * FRAME_SECONDS)));
  const bytesPerSecond = await measureBandwidth(socket, new Uint8Array(frameBytes));
  if (bytesPerSecond === null) return { outcome: 'lost', what: 'large frames' };
  return {
    outcome: 'measured',
    roundTripMs: 2 * best.uncertaintyMs, // A reading's uncertainty is half its round trip.
    aheadMs: best.coordinatorMs - best.workerMs,
    uncertaintyMs: best.uncertaintyMs,
    bytesPerSecond,
  };
}

/** Measures the bytes per second that arrive while several messages are always in flight. */
async function measureBandwidth(socket: Dealer, frame: Uint8Array): Promise<number | null> {
  const begin = performance.now();
  const send = (): Promise<void> => socket.send([DATA, '', frame]);
  for (let sent = 0; sent < IN_FLIGHT; sent++) await send();
  let numArrived = 0;
  let numInFlight = IN_FLIGHT;
  while (numInFlight > 0 && performance.now() - begin < MAX_MEASURE_MS) {
    if ((await receiveTime(socket)) === null) return null;
    numArrived++;
    numInFlight--;
    if (performance.now() - begin < KEEP_SENDING_MS) {
      await send();
      numInFlight++;
    }
  }
  return (numArrived * frame.length) / ((performance.now() - begin) / 1000);
}

/** Receives the other host's wall clock time, or returns null on a timeout. */
async function receiveTime(socket: Dealer): Promise<number | null> {
  try {
    const parts = await socket.receive();
    return Number(parts[1]?.toString());
  } catch (error) {
    if (isTimeout(error)) return null;
    throw error;
  }
}

function isTimeout(error: unknown): boolean {
  return (error as NodeJS.ErrnoException).code === 'EAGAIN';
}

/** Finds out why a connection fails with a plain TCP socket, because ZeroMQ only retries silently. */
export function reasonOf(address: string): Promise<Obstacle> {
  const socket = connect({ ...hostAndPort(address), timeout: TCP_PROBE_TIMEOUT_MS });
  return new Promise<Obstacle>((resolve) => {
    socket.on('connect', () => resolve('stranger'));
    socket.on('timeout', () => resolve('silent'));
    socket.on('error', ({ code = '' }: NodeJS.ErrnoException) => resolve(OBSTACLES[code] ?? 'no route'));
  }).finally(() => socket.destroy());
}

const TCP_PROBE_TIMEOUT_MS = 2_000;

const OBSTACLES: Readonly<Record<string, Obstacle>> = {
  ECONNREFUSED: 'refused',
  ETIMEDOUT: 'silent',
  ENOTFOUND: 'no name',
  EAI_AGAIN: 'no name',
};

/** The test of one direction between two hosts, which are given by their indices. */
export interface Edge {
  readonly from: number;
  readonly to: number;
  /** This is null if the host `from` stopped answering during the test. */
  readonly attempt: Attempt | null;
}
