// This file finds similar fingerprints without comparing all pairs. It sorts them by several locality-sensitive hashes
// and compares neighbours in each order (Charikar, STOC 2002). A fingerprint has 16×16 grey values, 4×4 RGB values and
// a checksum of the pixels. Shapes: N = images, F = bytes of a fingerprint, H = hashes.
import { setImmediate } from 'node:timers/promises';
import { keyedRandom } from '../random.ts';
import { CHECKSUM_OFFSET, FINGERPRINT_BYTES, GREY_BYTES } from './fingerprints.ts';

/** The signs of 256 random projections make 8 hashes of 32 bits. The checksum is one more, so that no exact copy is missed. */
const NUM_PROJECTION_HASHES = 8;
const NUM_HASHES = NUM_PROJECTION_HASHES + 1;
/** An image is compared with this many neighbours on each side, in each order. */
const WINDOW = 6;
/** The event loop gets a turn after this many images, because a worker must keep sending heartbeats. */
const IMAGES_PER_TURN = 2 ** 14;

/**
 * The grey values of copies differ by at most this fraction of their contrast (standard deviation). The limit is
 * relative, so that faint pictures, such as signatures on white paper, are told apart as well as any others.
 */
const MAX_DISTANCE = 0.16;
/** Re-encoding shifts a whole colour channel by up to this many levels. */
const MAX_COLOUR_SHIFT = 4;
/** The 4×4 RGB values of copies differ by at most this many levels, plus a quarter of the grey distance. */
const COARSE_TOLERANCE = 1.2;

/** Returns for each fingerprint of [N, F] the index of the first image that it is a copy of, or else its own. */
export async function matchFingerprints(fingerprints_NF: Uint8Array): Promise<Int32Array> {
  return originalsOf(fingerprints_NF, await nearestEarlier(fingerprints_NF));
}

/** Returns for each fingerprint the nearest earlier one that is near enough for a copy, or −1. */
export async function nearestEarlier(fingerprints_NF: Uint8Array): Promise<Int32Array> {
  const count = fingerprints_NF.length / FINGERPRINT_BYTES;
  const hashes_NH = new Uint32Array(count * NUM_HASHES);
  const contrasts_N = new Float32Array(count);
  for (let index = 0; index < count; index++) {
    if (index % IMAGES_PER_TURN === 0) await setImmediate();
    contrasts_N[index] = contrastOf(fingerprints_NF, index);
    hashInto(hashes_NH, fingerprints_NF, index);
  }
  const nearest_N = new Int32Array(count).fill(-1);
  const distances_N = new Float32Array(count).fill(Infinity);
  const compare = (earlier: number, later: number): void => {
    if (nearest_N[later] === earlier) return;
    const contrast = Math.min(contrasts_N[earlier] as number, contrasts_N[later] as number);
    const isExact = checksumOf(fingerprints_NF, earlier) === checksumOf(fingerprints_NF, later);
    // Subtracting 1 ranks an exact copy before a different image with the same thumbnail.
    const distance = distanceOf(fingerprints_NF, earlier, later, contrast) - Number(isExact);
    if (distance < (distances_N[later] as number)) [nearest_N[later], distances_N[later]] = [earlier, distance];
  };
  // An unreadable image has the checksum 0.
  const readable = Int32Array.from(nearest_N.keys()).filter((index) => checksumOf(fingerprints_NF, index) !== 0);
  // Each pair of words, [image index, hash], is one little-endian 64-bit key, so the keys sort by hash.
  const words = new Uint32Array(2 * readable.length);
  for (let hash = 0; hash < NUM_HASHES; hash++) {
    readable.forEach((index, at) => {
      words[2 * at] = index;
      words[2 * at + 1] = hashes_NH[index * NUM_HASHES + hash] as number;
    });
    new BigUint64Array(words.buffer).sort();
    for (let at = 0; at < readable.length; at++) {
      if (at % IMAGES_PER_TURN === 0) await setImmediate();
      for (let before = Math.max(0, at - WINDOW); before < at; before++) {
        const first = words[2 * before] as number;
        const second = words[2 * at] as number;
        if (!areHashesFar(hashes_NH, first, second)) compare(Math.min(first, second), Math.max(first, second));
      }
    }
  }
  return nearest_N;
}

/** Follows each image's match back to the first one. A chain that drifts, as the frames of a video do, is cut. */
export function originalsOf(fingerprints_NF: Uint8Array, nearest_N: Int32Array): Int32Array {
  const originals_N = Int32Array.from(nearest_N.keys());
  nearest_N.forEach((nearest, index) => {
    if (nearest === -1) return;
    const original = originals_N[nearest] as number;
    // The limits are doubled, because two copies may be twice as far from each other as from their common source.
    const slack = 2;
    const isNear = distanceOf(fingerprints_NF, original, index, contrastOf(fingerprints_NF, index), slack) < Infinity;
    if (isNear) originals_N[index] = original;
  });
  return originals_N;
}

/** Returns 0 for an unreadable image. */
export function checksumOf(fingerprints_NF: Uint8Array, index: number): number {
  let checksum = 0;
  for (let at = 0; at < 4; at++) {
    checksum = (checksum << 8) | (fingerprints_NF[index * FINGERPRINT_BYTES + CHECKSUM_OFFSET + at] as number);
  }
  return checksum;
}

/** Returns the standard deviation of an image's grey values. */
export function contrastOf(fingerprints_NF: Uint8Array, index: number): number {
  let sum = 0;
  let squares = 0;
  for (let at = 0; at < GREY_BYTES; at++) {
    const value = fingerprints_NF[index * FINGERPRINT_BYTES + at] as number;
    sum += value;
    squares += value * value;
  }
  return Math.sqrt(squares / GREY_BYTES - (sum / GREY_BYTES) ** 2);
}

/** Returns the standard deviation of the grey values' differences, or Infinity if the images are too far apart for copies. */
function distanceOf(fingerprints_NF: Uint8Array, first: number, second: number, contrast: number, slack = 1): number {
  const differenceStats = (begin: number, end: number, stride: number): { mean: number; variance: number } => {
    let sum = 0;
    let squares = 0;
    for (let at = begin; at < end; at += stride) {
      const difference =
        (fingerprints_NF[first * FINGERPRINT_BYTES + at] as number) -
        (fingerprints_NF[second * FINGERPRINT_BYTES + at] as number);
      sum += difference;
      squares += difference * difference;
    }
    const count = Math.ceil((end - begin) / stride);
    return { mean: sum / count, variance: squares / count - (sum / count) ** 2 };
  };
  const distance = Math.sqrt(differenceStats(0, GREY_BYTES, 1).variance);
  if (distance > slack * MAX_DISTANCE * contrast) return Infinity;
  const channels = [0, 1, 2].map((channel) => differenceStats(GREY_BYTES + channel, CHECKSUM_OFFSET, 3));
  // A faint image may shift by only half its contrast, so that flat images of similar colours are told apart.
  const maxShift = slack * Math.min(MAX_COLOUR_SHIFT, contrast / 2);
  if (channels.some(({ mean }) => Math.abs(mean) > maxShift)) return Infinity;
  // The errors of resizing and compression average out over large cells, and the differences between two shots do not.
  const coarseDistance = Math.sqrt(channels.reduce((total, { variance }) => total + variance / 3, 0));
  return coarseDistance > slack * (COARSE_TOLERANCE + distance / 4) ? Infinity : distance;
}

const PROJECTION_SEED = 0;
const signStream = keyedRandom(PROJECTION_SEED);
const SIGNS = Int8Array.from({ length: GREY_BYTES }, () => 2 * signStream.below(2) - 1);
const projections = new Int32Array(GREY_BYTES);

/** Random signs and a Walsh-Hadamard transform give 256 random projections of the grey values in 2,048 additions. */
function hashInto(hashes_NH: Uint32Array, fingerprints_NF: Uint8Array, index: number): void {
  const offset = index * FINGERPRINT_BYTES;
  let sum = 0;
  for (let at = 0; at < GREY_BYTES; at++) sum += fingerprints_NF[offset + at] as number;
  for (let at = 0; at < GREY_BYTES; at++) {
    // GREY_BYTES · value − sum = GREY_BYTES · (value − mean), which centres the values in integers.
    projections[at] = (GREY_BYTES * (fingerprints_NF[offset + at] as number) - sum) * (SIGNS[at] as number);
  }
  for (let half = 1; half < GREY_BYTES; half *= 2) {
    // Each butterfly pairs `at` with `at + half`, so the step skips the indices in which the bit `half` is set.
    for (let at = 0; at < GREY_BYTES; at = (at + half + 1) & ~half) {
      const other = projections[at + half] as number;
      projections[at + half] = (projections[at] as number) - other;
      projections[at] = (projections[at] as number) + other;
    }
  }
  for (let hash = 0; hash < NUM_PROJECTION_HASHES; hash++) {
    let bits = 0;
    for (let bit = 0; bit < 32; bit++) bits = (bits << 1) | ((projections[32 * hash + bit] as number) >>> 31);
    hashes_NH[index * NUM_HASHES + hash] = bits;
  }
  hashes_NH[index * NUM_HASHES + NUM_PROJECTION_HASHES] = checksumOf(fingerprints_NF, index);
}

/** Copies at the largest distance differ in 13 ± 4 of the 256 bits, and unrelated images in half of them. */
const MAX_DIFFERENT_BITS = 40;

/** Tells whether the Hamming distance of two images' hashes rules out a copy. */
function areHashesFar(hashes_NH: Uint32Array, first: number, second: number): boolean {
  let numBits = 0;
  for (let hash = 0; hash < NUM_PROJECTION_HASHES && numBits <= MAX_DIFFERENT_BITS; hash++) {
    let bits = (hashes_NH[first * NUM_HASHES + hash] as number) ^ (hashes_NH[second * NUM_HASHES + hash] as number);
    // Each round clears the lowest set bit.
    for (; bits !== 0; bits &= bits - 1) numBits++;
  }
  return numBits > MAX_DIFFERENT_BITS;
}
