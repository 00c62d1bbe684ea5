/**
 * The arithmetic of an all-reduce: it adds received values to local ones, and converts between float32 and bfloat16.
 * `packed` holds one bfloat16 for each value. All implementations give the same bits, except for the payload of a NaN
 * that a sum produces.
 */
export interface Reducer {
  readonly name: string;
  /** target ← ((sources[0] + sources[1]) + …) + target, each sum rounded to float32; equal lengths. */
  add(target: Float32Array, ...sources: Float32Array[]): void;
  /** target ← source + target, where each word holds two bfloat16 values. Without it, they are unpacked first. */
  addPairs?(target: Float32Array, source: Float32Array): void;
  /** packed ← values, rounded to nearest even; `packed` may be the first half of the values' own memory. */
  pack(packed: Uint16Array, values: Float32Array): void;
  /** target ← packed */
  unpack(target: Float32Array, packed: Uint16Array): void;
  /** target ← packed + target, in float32 */
  addPacked(target: Float32Array, packed: Uint16Array): void;
  /** sums ← packed + values, added in float32 and rounded; `sums` may be the first half of the values' own memory. */
  addAndPack(sums: Uint16Array, packed: Uint16Array, values: Float32Array): void;
  /** packed ← values, then values ← packed, so that the sender holds the same bits as the receiver. */
  roundAndPack(packed: Uint16Array, values: Float32Array): void;
}

/** The reducer in plain JavaScript. */
export const scalarReducer: Reducer = {
  name: 'scalar',
  add(target, first, ...others) {
    if (first === undefined) return;
    const sum = others.length === 0 ? first : first.slice();
    for (const values of others) writeSum(sum, sum, values);
    writeSum(target, sum, target);
  },
  pack: (packed, values) => packBfloat16(values, packed),
  unpack: (target, packed) => unpackBfloat16(packed, target),
  addPacked(target, packed) {
    const source = new Float32Array(target.length);
    unpackBfloat16(packed, source);
    writeSum(target, source, target);
  },
  addAndPack(sums, packed, values) {
    scalarReducer.addPacked(values, packed);
    packBfloat16(values, sums);
  },
  roundAndPack(packed, values) {
    packBfloat16(values, packed);
    unpackBfloat16(packed, values);
  },
};

function writeSum(target: Float32Array, left: Float32Array, right: Float32Array): void {
  for (let index = 0; index < target.length; index++) {
    target[index] = (left[index] as number) + (right[index] as number);
  }
}

/** Multiplies values in place, and rounds each product to float32. */
export function scale(values: Float32Array, factor: number): void {
  for (let index = 0; index < values.length; index++) {
    values[index] = (values[index] as number) * factor;
  }
}

/**
 * Rounds float32 values to the nearest bfloat16, with ties to even. The relative error is at most 2⁻⁸.
 *
 * @param packed - Receives the results. It may be the first half of the values' own memory.
 */
function packBfloat16(values: Float32Array, packed: Uint16Array): void {
  const bits = new Uint32Array(values.buffer, values.byteOffset, values.length);
  for (let index = 0; index < bits.length; index++) {
    const word = bits[index] as number;
    const upperHalf = word >>> 16;
    const isNan = (word & 0x7fffffff) > 0x7f800000;
    // A NaN only gets its quiet bit (0x40), because rounding could turn it into infinity. For other values, the sum
    // carries into the upper half if the lower half exceeds 0x8000, or equals it while the upper half is odd.
    packed[index] = isNan ? upperHalf | 0x40 : (word + 0x7fff + (upperHalf & 1)) >>> 16;
  }
}

/** Converts bfloat16 values to float32. */
function unpackBfloat16(packed: Uint16Array, target: Float32Array): void {
  const bits = new Uint32Array(target.buffer, target.byteOffset, target.length);
  for (let index = 0; index < bits.length; index++) {
    bits[index] = (packed[index] as number) << 16;
  }
}

/** This many float32 sums stay in the CPU's cache between their terms. */
const BLOCK_LENGTH = 16_384;

/**
 * Returns a reducer for buffers in which each 32-bit word holds two bfloat16 values. It accumulates all terms of one `add` in
 * float32 and rounds once. Everything else in an all-reduce only copies words, so every algorithm works on such buffers.
 */
export function bfloat16PairReducer(reducer: Reducer): Reducer {
  const block = new Float32Array(BLOCK_LENGTH);
  return {
    ...reducer,
    add(target, first, ...others) {
      if (first === undefined) return;
      if (others.length === 0 && reducer.addPairs !== undefined) return reducer.addPairs(target, first);
      // `begin` counts bfloat16 values. There are 2 in each word of `target`, and each takes 2 bytes.
      for (let begin = 0; begin < 2 * target.length; begin += BLOCK_LENGTH) {
        const sums = block.subarray(0, Math.min(BLOCK_LENGTH, 2 * target.length - begin));
        const valuesOf = ({ buffer, byteOffset }: Float32Array): Uint16Array =>
          new Uint16Array(buffer, byteOffset + 2 * begin, sums.length);
        reducer.unpack(sums, valuesOf(first));
        for (const words of others) reducer.addPacked(sums, valuesOf(words));
        reducer.addAndPack(valuesOf(target), valuesOf(target), sums); // target ← round(target + sums)
      }
    },
  };
}

/** Returns a reducer whose `add` keeps the larger of two float32 values instead of their sum. NaN wins. */
export function maxReducer(reducer: Reducer): Reducer {
  return {
    ...reducer,
    add(target, ...sources) {
      for (const source of sources) {
        for (let index = 0; index < target.length; index++) {
          target[index] = Math.max(target[index] as number, source[index] as number);
        }
      }
    },
  };
}
