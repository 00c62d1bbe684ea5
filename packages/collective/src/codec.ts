import { BufferPool } from './buffer-pool.ts';
import { copyOf } from './frames.ts';
import { bfloat16PairReducer, maxReducer, type Reducer } from './reducer.ts';
import { ON_THREAD_FROM_BYTES } from './thresholds.ts';
import type { SumKernel } from './wasm-module.ts';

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
  /** Runs one of this codec's methods on another thread, if the rank has one for it. */
  readonly onThread?: (method: Merge, values: Float32Array, payload: Uint8Array) => Promise<unknown>;
}

/** A codec's method that writes a received payload into the values. */
export type Merge = 'decodeInto' | 'addInto' | 'addAndEncode';

/** Also converts the partial sums of an all-reduce. Its `Reducer` does the arithmetic, always in float32. */
export interface Codec extends GatherCodec {
  /** Encodes values that this rank no longer needs, and overwrites them with the result. */
  encodeInPlace(values: Float32Array): Uint8Array;
  addInto(values: Float32Array, payload: Uint8Array): void;
  /** Does `addInto` and then `encodeInPlace` in one pass. The encoded sums are the first bytes of `values`. */
  addAndEncode(values: Float32Array, payload: Uint8Array): void;
}

/** `bf16` sends float32 values as bfloat16. The others send words unchanged, and combine them like that kernel. */
export type CodecName = SumKernel | 'bf16';

export function codecsOf(reducer: Reducer): Record<CodecName, Codec> {
  return {
    sumFloats: float32Codec(reducer),
    sumPairs: float32Codec(bfloat16PairReducer(reducer)),
    maxFloats: float32Codec(maxReducer(reducer)),
    bf16: bfloat16Codec(reducer),
  };
}

/** Adds or stores a received payload. Neither array may be changed or freed until the promise settles. */
export async function merge<M extends Merge>(
  codec: GatherCodec & Record<M, Codec['addInto']>,
  method: M,
  values: Float32Array,
  payload: Uint8Array,
): Promise<void> {
  if (codec.onThread === undefined || payload.length < ON_THREAD_FROM_BYTES) codec[method](values, payload);
  else await codec.onThread(method, values, payload);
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

function float32Codec(reducer: Reducer): Codec {
  const addInto = (values: Float32Array, payload: Uint8Array) => reducer.add(values, floatsOf(payload));
  return {
    ...bytesCodec(Float32Array.BYTES_PER_ELEMENT),
    encodeInPlace: bytesOf,
    addInto,
    addAndEncode: addInto,
  };
}

function bfloat16Codec(reducer: Reducer): Codec {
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
    addAndEncode: (values, payload) => reducer.addAndPack(asUint16(firstHalf(values)), asUint16(payload), values),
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
