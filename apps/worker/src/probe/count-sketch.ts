import { setImmediate } from 'node:timers/promises';

/** With this many sums, an estimated distance has a standard deviation of at most 1/√(2 · 128), or 6%. */
const NUM_SUMS = 128;

/** The event loop gets a turn after this many values, because it sends the heartbeats. */
const VALUES_PER_TURN = 2 ** 22;
let unyielded = 0;

/**
 * Adds each value to one of a few sums, with a sign that follows from its index (Charikar et al. 2002).
 *
 * @param firstIndex - The index of the first value in the whole tensor, if these are only some of its rows.
 */
export async function countSketch(values: Float32Array, firstIndex = 0): Promise<number[]> {
  const sums = new Float64Array(NUM_SUMS);
  for (let begin = 0; begin < values.length; begin += VALUES_PER_TURN) {
    unyielded += Math.min(values.length - begin, VALUES_PER_TURN);
    if (unyielded >= VALUES_PER_TURN) unyielded = await setImmediate(0);
    addValues(sums, values.subarray(begin, begin + VALUES_PER_TURN), firstIndex + begin);
  }
  return [...sums];
}

function addValues(sums: Float64Array, values: Float32Array, firstIndex: number): void {
  for (let at = 0; at < values.length; at++) {
    const index = (firstIndex + at) | 0;
    // Each run of values is rotated at random. A short vector thus loses nothing, and one channel of a filter reaches all sums.
    const bin = (index + hash(index | (NUM_SUMS - 1))) & (NUM_SUMS - 1);
    sums[bin] = (sums[bin] as number) + ((hash(index) >> 31) | 1) * (values[at] as number);
  }
}

/** Returns a number in [−1, 1) that looks random, and depends only on the index. It is fast enough for all weights of a model. */
export function noiseAt(index: number): number {
  return hash(~index) / 2 ** 31;
}

/** This is the finalizer of MurmurHash3. */
function hash(index: number): number {
  const first = Math.imul(index ^ (index >>> 16), 0x85ebca6b);
  const second = Math.imul(first ^ (first >>> 13), 0xc2b2ae35);
  return second ^ (second >>> 16);
}
