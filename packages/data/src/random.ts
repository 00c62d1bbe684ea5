import { uniformFloat64 } from 'pure-rand/distribution/uniformFloat64';
import { uniformInt } from 'pure-rand/distribution/uniformInt';
import { xoroshiro128plusFromState } from 'pure-rand/generator/xoroshiro128plus';

/** This is a stream of random numbers that its key fully determines. */
export interface RandomStream {
  /** Returns a uniform integer in [0, end). */
  below(end: number): number;
  /** Returns a uniform number in [0, 1). */
  unit(): number;
  /** Returns a uniform number in [low, high). */
  between(low: number, high: number): number;
}

/** A key includes one of these purposes, so that two uses never share numbers. Renumbering would change all results. */
export const randomUse = {
  epochOrder: 1,
  classOrder: 2,
  imagesOfClass: 3,
  replacement: 4,
  cropPad: 5,
  flip: 6,
  grey: 7,
  erase: 8,
  classSample: 9,
  warp: 10,
  plugin: 11,
  resizedCrop: 12,
  colorJitter: 13,
  eachClass: 14,
  batchOrder: 15,
} as const;

/**
 * Returns the random stream for a key such as (seed, use, epoch, step, micro-batch, index).
 *
 * As with JAX's `fold_in`, the numbers depend only on the key, so they are the same in any process, in any order and
 * after a resume. MurmurHash3's mixing function hashes the key to 128 bits, which seed xoroshiro128+ (pure-rand).
 *
 * @param key Integers from 0 to 2^53 − 1.
 */
export function keyedRandom(...key: readonly number[]): RandomStream {
  const generator = xoroshiro128plusFromState(keyState(key));
  return {
    below: (end) => uniformInt(generator, 0, end - 1),
    unit: () => uniformFloat64(generator),
    between: (low, high) => low + (high - low) * uniformFloat64(generator),
  };
}

/** Hashes a key to four 32-bit words. Each integer enters as its low and then its high 32 bits. */
function keyState(key: readonly number[]): number[] {
  const lanes = Int32Array.of(0x239b961b, 0xab0e9789 | 0, 0x38b34ae5, 0xa1e38b93 | 0);
  for (const word of key) {
    absorb(lanes, word >>> 0);
    absorb(lanes, Math.floor(word / 2 ** 32));
  }
  absorb(lanes, key.length); // (1) and (1, 0) are different keys
  // Two rounds of mixing each lane with the cyclically previous one carry the last word into every lane.
  for (let round = 0; round < 2; round++) {
    for (let lane = 0; lane < 4; lane++) {
      lanes[lane] = mix((lanes[lane] as number) ^ (lanes[(lane + 3) & 3] as number));
    }
  }
  const state = [...lanes];
  // An all-zero state would make xoroshiro return zeros forever.
  return state.some((word) => word !== 0) ? state : [1, 0, 0, 0];
}

function absorb(lanes: Int32Array, word: number): void {
  let carried = Math.imul(word | 0, 0x85ebca6b);
  for (let lane = 0; lane < 4; lane++) {
    carried = mix((lanes[lane] as number) ^ carried) + Math.imul(lane + 1, 0x9e3779b9);
    lanes[lane] = carried;
  }
}

/** MurmurHash3's 32-bit finaliser: every input bit flips each output bit with probability near 1/2. */
function mix(value: number): number {
  let h = value;
  h = Math.imul(h ^ (h >>> 16), 0x85ebca6b);
  h = Math.imul(h ^ (h >>> 13), 0xc2b2ae35);
  return h ^ (h >>> 16);
}

/** Shuffles in place with the Fisher–Yates algorithm. 10 million entries take about a second. */
export function shuffle(values: Int32Array, random: RandomStream): Int32Array {
  for (let i = values.length - 1; i > 0; i--) {
    const j = random.below(i + 1);
    const moved = values[i] as number;
    values[i] = values[j] as number;
    values[j] = moved;
  }
  return values;
}

/** Returns 0, 1, …, length − 1. */
export function arange(length: number): Int32Array {
  const values = new Int32Array(length);
  for (let i = 0; i < length; i++) values[i] = i;
  return values;
}
