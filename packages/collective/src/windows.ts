// One-sided communication, like MPI's windows. A rank exposes an array under a name, and any other rank reads or writes
// parts of it over a direct connection. No third rank takes part, and the transfers have no place in the order of the
// collective ops, so they can go on while the ranks train.
import { FRAME, type FrameHeader } from '@circlet/protocol';
import type { Frame, Transport } from './edge.ts';
import { CollectiveArgumentError } from './errors.ts';
import type { Group } from './group.ts';
import { OPERATION } from './ring.ts';

/** An array that other ranks can reach. `begin` is the index of the first value. */
export interface Window {
  read?(begin: number, into: Float32Array): void;
  /** `values` are valid only during the call. */
  write?(begin: number, values: Float32Array): void;
}

/** Values that have arrived. */
export interface Piece {
  readonly values: Float32Array;
  /** Releases their memory without waiting for the garbage collector. */
  free(): void;
}

/**
 * A rank's access to the windows of the other ranks. A transfer is one message of at most
 * `MAX_WINDOW_VALUES`, so start several to keep a link busy. All transfers reject when the group fails.
 */
export interface Windows {
  /** Exposes a window until the result is disposed of. A barrier must precede the first access from another rank. */
  expose(name: string, window: Window): Disposable;
  get(rank: number, name: string, begin: number, length: number): Promise<Piece>;
  /** Resolves when the rank has written the values. They must stay unchanged until then. */
  put(rank: number, name: string, begin: number, values: Float32Array): Promise<void>;
  /** This signal is aborted when the group fails or is closed. */
  readonly signal: AbortSignal;
}

/** A message of 1 MiB has little overhead, and delays a gradient bucket on the same connection only briefly. */
export const MAX_WINDOW_VALUES: number = 2 ** 18;

/** A rank that visits all others in turn keeps at most this many idle connections. */
const MAX_IDLE_PEERS = 16;
/** A frame's `offset` has 32 bits, so its `step` carries the higher ones. */
const WORD = 2 ** 32;
const EMPTY = new Uint8Array(0);

/** The key of a group's windows. They are not part of its public interface. */
export const WINDOWS: unique symbol = Symbol.for('circlet.windows');

/** Returns the windows of a group that this package has formed. */
export function windowsOf(group: Group): Windows {
  const { [WINDOWS]: windows } = group as { [WINDOWS]?: Windows };
  if (windows !== undefined) return windows;
  throw new CollectiveArgumentError('expected a process group from connectGroup, forkGroup or memoryGroups');
}

/** Tells whether a frame belongs to a window's transfer, and not to a collective op. */
export function isPosted({ operation }: FrameHeader): boolean {
  return operation >= OPERATION.GET && operation <= OPERATION.REFUSAL;
}

interface Request {
  readonly peer: number;
  readonly resolve: (answer: Frame) => void;
  readonly reject: (error: Error) => void;
}

export function createWindows(transport: Transport, generation: number): Windows {
  const { rank, signal } = transport;
  const windows = new Map<string, Window>();
  const pending = new Map<number, Request>();
  const asked = new Set<number>();
  /** Nothing proves that these peers have received their answers, so their connections stay open. */
  const answered = new Set<number>();
  /** New memory for each answer would keep V8 collecting. A peer reuses a request's number only once it has the answer. */
  const answerBuffers = new Map<string, Buffer>();

  /** Carries out a request to this rank, and returns the answer's payload. */
  function access(header: FrameHeader, payload: Uint8Array): Uint8Array {
    const { operation, name, step, offset, total } = header;
    const window = windows.get(name);
    const begin = step * WORD + offset;
    if (operation === OPERATION.PUT && window?.write !== undefined) {
      window.write(begin, floatsOf(payload));
      return EMPTY;
    }
    if (operation !== OPERATION.GET || window?.read === undefined) throw new Error('there is no such window');
    if (total > MAX_WINDOW_VALUES) throw new Error(`${total} values do not fit into one message`);
    const size = Float32Array.BYTES_PER_ELEMENT * total;
    const key = `${header.rank} ${header.sequence}`;
    if ((answerBuffers.get(key)?.length ?? -1) < size) answerBuffers.set(key, Buffer.allocUnsafeSlow(size));
    const bytes = (answerBuffers.get(key) as Buffer).subarray(0, size);
    window.read(begin, floatsOf(bytes));
    return bytes;
  }

  function answer({ header, payload, free }: Frame): Pick<Frame, 'header' | 'payload'> {
    try {
      return { header: { ...header, rank, operation: OPERATION.ANSWER }, payload: access(header, payload) };
    } catch (error) {
      const name = `rank ${rank} cannot serve '${header.name}': ${(error as Error).message}`;
      return { header: { ...header, rank, operation: OPERATION.REFUSAL, name }, payload: EMPTY };
    } finally {
      free();
    }
  }

  function receive(frame: Frame): void {
    const { operation, rank: peer, sequence } = frame.header;
    if (operation === OPERATION.GET || operation === OPERATION.PUT) {
      const { header, payload } = answer(frame);
      answered.add(peer);
      transport.post(peer, header, payload).catch((error: Error) => transport.fail(error));
    } else if (pending.get(sequence)?.peer === peer) {
      pending.get(sequence)?.resolve(frame);
    }
  }

  function closeIdleConnections(): void {
    const busy = new Set([...pending.values()].map(({ peer }) => peer));
    for (const peer of asked) {
      if (busy.has(peer)) continue;
      asked.delete(peer);
      if (!answered.has(peer)) transport.hangUp(peer);
    }
  }

  async function send(peer: number, header: FrameHeader, payload: Uint8Array): Promise<Frame> {
    if (!asked.has(peer) && asked.size >= MAX_IDLE_PEERS) closeIdleConnections();
    asked.add(peer);
    try {
      return await new Promise<Frame>((resolve, reject) => {
        pending.set(header.sequence, { peer, resolve, reject });
        transport.post(peer, header, payload).catch(reject);
      });
    } finally {
      pending.delete(header.sequence);
    }
  }

  async function request(peer: number, name: string, begin: number, what: number | Float32Array): Promise<Frame> {
    signal.throwIfAborted();
    const [operation, total, payload] =
      typeof what === 'number'
        ? [OPERATION.GET, what, EMPTY]
        : [OPERATION.PUT, what.length, new Uint8Array(what.buffer, what.byteOffset, what.byteLength)];
    let sequence = 0;
    while (pending.has(sequence)) sequence++;
    const step = Math.floor(begin / WORD);
    const offset = begin % WORD;
    const header = { kind: FRAME.DATA, generation, rank, sequence, operation, step, offset, total, name };
    const reply = await send(peer, header, payload);
    if (reply.header.operation === OPERATION.REFUSAL) throw new CollectiveArgumentError(reply.header.name);
    return reply;
  }

  transport.onPost(receive);
  signal.addEventListener('abort', () => pending.forEach(({ reject }) => reject(signal.reason as Error)));
  return {
    signal,
    expose(name, window) {
      windows.set(name, window);
      const withdraw = (): void => {
        if (windows.get(name) === window) windows.delete(name);
        answerBuffers.clear();
      };
      return { [Symbol.dispose]: withdraw };
    },
    async get(peer, name, begin, length) {
      const { payload, free } = await request(peer, name, begin, length);
      return { values: floatsOf(payload), free };
    },
    put: async (peer, name, begin, values) => void (await request(peer, name, begin, values)),
  };
}

function floatsOf({ buffer, byteOffset, byteLength }: Uint8Array): Float32Array {
  return new Float32Array(buffer, byteOffset, byteLength / Float32Array.BYTES_PER_ELEMENT);
}
