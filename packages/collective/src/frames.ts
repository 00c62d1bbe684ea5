import { FRAME, type FrameHeader } from '@circlet/protocol';
import type { Edge, Frame } from './edge.ts';
import { CollectiveMismatchError } from './errors.ts';
import { type Segment, wrap } from './segments.ts';

/** The state that an algorithm needs to run one collective op on this rank. A frame is one message between ranks. */
export interface RingContext {
  /** Sends to the successor on the ring, and receives from the predecessor. */
  readonly edge: Edge;
  /** This rank's position on the ring, and the ring's size. The ring is the whole group or a `subRing` of it. */
  readonly rank: number;
  readonly size: number;
  /** The global rank, which frames and errors use. On the sub-ring [4, 5, 6], `self` 5 has `rank` 1. */
  readonly self: number;
  /** Returns the two-way connection to another rank, for algorithms that need more than the ring's neighbors. */
  readonly direct: (peer: number) => Edge;
  /** The number of the process group, which increases whenever workers join or leave. `sequence` numbers its ops. */
  readonly generation: number;
  readonly sequence: number;
  /** The code of the op's kind, such as all-gather. Frames carry it and the op's `name`, to detect a mismatch. */
  readonly operation: number;
  readonly name: string;
  /** The number of elements in the whole buffer, over all ranks. */
  readonly total: number;
  /** The maximum number of elements in a frame. */
  readonly chunkLength: number;
  /** Whether a payload may be overwritten once it is sent. It is the same on all ranks. */
  readonly copiesPayloads: boolean;
  /** Records the algorithm's current phase, for errors and metrics. */
  setPhase(phase: string): void;
  /** Records the ring step and chunk offset that this rank waits for. A later step gets a longer timeout. */
  readonly setPosition: (step: number, chunk: number) => void;
  /** Aborts when the group fails, with the failure as its reason. */
  readonly signal: AbortSignal;
  /** Wraps a shared-memory op for the metrics. `run` returns how many ms it waited for this host's other ranks. */
  readonly trackLocalWait: (run: () => Promise<number>) => Promise<void>;
}

/**
 * Returns the context of the same op on a ring of `members`, which must include this rank.
 *
 * @param stepsBefore - The number of steps of the whole algorithm that precede this ring's.
 */
export function subRing(context: RingContext, members: readonly number[], stepsBefore: number): RingContext {
  const rank = members.indexOf(context.self);
  const size = members.length;
  // A ring of the whole group has its own connections.
  if (size === context.size) return context;
  const successor = context.direct(members[wrap(rank + 1, size)] as number);
  const predecessor = context.direct(members[wrap(rank - 1, size)] as number);
  const edge: Edge = {
    send: (header, payload) => successor.send(header, payload),
    receive: () => predecessor.receive(),
  };
  return { ...context, rank, size, edge, setPosition: (step, chunk) => context.setPosition(stepsBefore + step, chunk) };
}

/** Returns the context of an op whose direct connections also carry the frames of other ops. */
export function interleaved(context: RingContext): RingContext {
  const direct = (peer: number): Edge => {
    const edge = context.direct(peer);
    return { send: (header, payload) => edge.send(header, payload), receive: () => edge.receive(context.sequence) };
  };
  return { ...context, direct };
}

/** A chunk to send. Its payload is computed when its turn comes. */
interface Outgoing {
  readonly step: number;
  readonly chunk: Segment;
  readonly payload: () => Uint8Array;
}

/** Sends frames in order while the algorithm continues to receive. A ZeroMQ socket allows only one pending send. */
export class Sender {
  readonly #context: RingContext;
  #last: Promise<void> = Promise.resolve();

  constructor(context: RingContext) {
    this.#context = context;
  }

  push({ step, chunk, payload }: Outgoing): void {
    const { edge, self, generation, sequence, operation, name, total, signal } = this.#context;
    const header: FrameHeader = {
      kind: FRAME.DATA,
      generation,
      rank: self,
      sequence,
      operation,
      step,
      offset: chunk.begin,
      total,
      name,
    };
    this.#last = this.#last.then(() => {
      // `payload` may write to the caller's buffer, which the op has given back if the group has failed.
      signal.throwIfAborted();
      return edge.send(header, payload());
    });
    // The failure surfaces in drained(); until then it must not count as unhandled.
    this.#last.catch(() => undefined);
  }

  async drained(): Promise<void> {
    await this.#last;
  }
}

/** Receives the next frame, which must be the expected one. Any other means that the neighbor is in another op. */
export async function expectFrame(
  context: RingContext,
  step: number,
  chunk: Segment,
  bytesPerElement: number,
): Promise<Frame> {
  context.setPosition(step, chunk.begin);
  const frame = await context.edge.receive();
  const { header, payload } = frame;
  const bytes = (chunk.end - chunk.begin) * bytesPerElement;
  const isExpected =
    header.sequence === context.sequence &&
    header.operation === context.operation &&
    header.name === context.name &&
    header.total === context.total &&
    header.step === step &&
    header.offset === chunk.begin &&
    payload.byteLength === bytes;
  if (!isExpected) {
    const expected = `collective ${context.sequence}, '${context.name}' (kind ${context.operation}, ${context.total} elements, step ${step}, ${bytes} bytes at ${chunk.begin})`;
    const actual = `collective ${header.sequence}, '${header.name}' (kind ${header.operation}, ${header.total} elements, step ${header.step}, ${payload.byteLength} bytes at ${header.offset})`;
    throw new CollectiveMismatchError(context.self, expected, header.rank, actual);
  }
  return frame;
}

/** Copies bytes into memory that is not zeroed first, unlike that of `slice`. */
export function copyOf(bytes: Uint8Array): Uint8Array {
  const copy = Buffer.allocUnsafeSlow(bytes.length);
  copy.set(bytes);
  return copy;
}
