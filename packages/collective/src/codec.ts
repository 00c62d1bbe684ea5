import { copyOf } from './frames.ts';
import type { Reducer } from './reducer.ts';

/** Converts floats to and from a message's bytes, for ops that only copy values, such as an all-gather. */
export interface GatherCodec {
  readonly bytesPerElement: number;
  /**
   * Encodes values that this rank keeps, and rounds them in place so that it holds the same bits as the receivers. The
   * bytes are a view of the values or a pooled buffer. Pass them to `release` when they are no longer read.
   */
  roundAndEncode(values: Float32Array): Uint8Array;
  /** Works like `roundAndEncode`, but returns a fresh copy. */
  roundAndEncodeCopy(values: Float32Array): Uint8Array;
  decodeInto(values: Float32Array, payload: Uint8Array): void;
  /** After `decodeInto`, returns the payload in memory that outlives it: a view of `values`, or a pooled copy. */
  keep(values: Float32Array, payload: Uint8Array): Uint8Array;
  release(buffers: readonly Uint8Array[]): void;
}

/** Also converts the partial sums of an all-reduce. Its `Reducer` does the arithmetic, always in float32. */
export interface Codec extends GatherCodec {
  /** Encodes values that this rank no longer needs, and overwrites them with the result. */
  encodeInPlace(values: Float32Array): Uint8Array;
  addInto(values: Float32Array, payload: Uint8Array): void;
  /** Does `addInto` and then `encodeInPlace` in one pass. */
  addAndEncode(values: Float32Array, payload: Uint8Array): Uint8Array;
}

/** Returns a codec that copies elements of any type unchanged, for collective ops that do not add. */
export function bytesCodec(bytesPerElement: number): GatherCodec {
  return {
    bytesPerElement,
    roundAndEncode: bytesOf,
    roundAndEncodeCopy: (values) => copyOf(bytesOf(values)),
    decodeInto: (values, payload) => bytesOf(values).set(payload),
    keep: bytesOf,
    release: () => undefined,
  };
}

export function float32Codec(reducer: Reducer): Codec {
  const addInto = (values: Float32Array, payload: Uint8Array) => reducer.add(values, floatsOf(payload));
  return {
    ...bytesCodec(Float32Array.BYTES_PER_ELEMENT),
    encodeInPlace: bytesOf,
    addInto,
    addAndEncode(values, payload) {
      addInto(values, payload);
      return bytesOf(values);
    },
  };
}

export function bfloat16Codec(reducer: Reducer): Codec {
  const pool = new BufferPool();
  const asUint16 = ({ buffer, byteOffset, byteLength }: Uint8Array) =>
    new Uint16Array(buffer, byteOffset, byteLength / 2);
  // A bfloat16 takes 2 bytes, so encoded values fit into the first half of their own float32 memory.
  const firstHalf = ({ buffer, byteOffset, length }: Float32Array) => new Uint8Array(buffer, byteOffset, 2 * length);
  const roundInto = (bytes: Uint8Array, values: Float32Array): Uint8Array => {
    reducer.roundAndPack(asUint16(bytes), values);
    return bytes;
  };
  return {
    bytesPerElement: 2,
    roundAndEncode: (values) => roundInto(pool.acquire(2 * values.length), values),
    roundAndEncodeCopy: (values) => roundInto(Buffer.allocUnsafeSlow(2 * values.length), values),
    decodeInto: (values, payload) => reducer.unpack(values, asUint16(payload)),
    keep(_values, payload) {
      const bytes = pool.acquire(payload.length);
      bytes.set(payload);
      return bytes;
    },
    release: (buffers) => pool.release(buffers),
    encodeInPlace(values) {
      const bytes = firstHalf(values);
      reducer.pack(asUint16(bytes), values);
      return bytes;
    },
    addInto: (values, payload) => reducer.addPacked(values, asUint16(payload)),
    addAndEncode(values, payload) {
      const bytes = firstHalf(values);
      reducer.addAndPack(asUint16(bytes), asUint16(payload), values);
      return bytes;
    },
  };
}

/** Returns a payload as floats, without copying. */
export function floatsOf(payload: Uint8Array): Float32Array {
  return new Float32Array(payload.buffer, payload.byteOffset, payload.byteLength / Float32Array.BYTES_PER_ELEMENT);
}

/** Returns floats as bytes, without copying. */
export function bytesOf(values: Float32Array): Uint8Array {
  return new Uint8Array(values.buffer, values.byteOffset, values.byteLength);
}

/**
 * Reuses the buffers of outgoing messages. Fresh memory costs more in page faults than packing values into it does, and
 * makes V8 run a full collection every few dozen megabytes (docs/contribute/design-notes.md#shared-memory-and-frames). For each
 * power of two, the pool keeps as many buffers as were ever in use at once. A buffer that is never released is left to
 * the garbage collector.
 */
class BufferPool {
  readonly #idle = new Map<number, ArrayBufferLike[]>();

  /** Returns a buffer that is aligned for any element type, and not zeroed. */
  acquire(bytes: number): Uint8Array {
    const size = 2 ** Math.ceil(Math.log2(Math.max(1, bytes)));
    const buffer = this.#idle.get(size)?.pop() ?? Buffer.allocUnsafeSlow(size).buffer;
    return new Uint8Array(buffer, 0, bytes);
  }

  release(buffers: readonly Uint8Array[]): void {
    for (const { buffer } of buffers) {
      const idle = this.#idle.get(buffer.byteLength) ?? [];
      idle.push(buffer);
      this.#idle.set(buffer.byteLength, idle);
    }
  }
}
