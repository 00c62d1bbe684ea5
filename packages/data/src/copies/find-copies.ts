// A fingerprint is a tiny thumbnail and a checksum, both made from the image as an RGB square of SIDE × SIDE pixels.
// Shapes: N = images, F = bytes of a fingerprint.
import type { Images } from '../core/image-dataset.ts';
import {
  type DecodingOptions,
  FINGERPRINT_BYTES,
  forEachSquare,
  gatherImages,
  imageFingerprints,
  SIDE,
} from './fingerprints.ts';
import { checksumOf, contrastOf, nearestEarlier, originalsOf } from './match-fingerprints.ts';

export interface CopyOptions extends DecodingOptions {
  /** Earlier images, or only their fingerprints, of which the images may be copies too. */
  readonly earlier?: readonly (Images | Uint8Array)[] | undefined;
}

/** Fingerprinting takes about this fraction of the time, and matching and verifying take the rest. */
const DECODING_SHARE = 0.95;
/** In any spot of 2×2 pixels, copies differ by at most twice the image's contrast, and at most this many levels. */
const MAX_SPOT_DIFFERENCE = 32;

/**
 * Finds exact, resized and re-encoded copies, without a model. Images whose fingerprints match are decoded again and
 * compared in more detail. Cropped, mirrored and retouched versions do not count as copies.
 *
 * @returns For each image the index of the first one that it is a copy of, which is negative for one of `earlier`, or
 *   else its own index.
 */
export async function findCopies(images: Images, options: CopyOptions = {}): Promise<Int32Array> {
  const sources = [...(options.earlier ?? []), images];
  // The images of all sources are numbered consecutively, and `starts` holds each source's offset and then the total.
  const starts = [0];
  for (const source of sources) {
    const count = source instanceof Uint8Array ? source.length / FINGERPRINT_BYTES : source.items.length;
    starts.push((starts.at(-1) as number) + count);
  }
  const numEarlier = starts[sources.length - 1] as number;
  const numAll = starts[sources.length] as number;
  const withProgressRange = (begin: number, end: number): DecodingOptions => ({
    ...options,
    onShare: (share) => options.onShare?.(begin + share * (end - begin)),
  });
  const parts: Uint8Array[] = [];
  for (const [at, source] of sources.entries()) {
    const [begin = 0, end = 0] = starts.slice(at, at + 2).map((start) => (DECODING_SHARE * start) / numAll);
    parts.push(source instanceof Uint8Array ? source : await imageFingerprints(source, withProgressRange(begin, end)));
  }
  const fingerprints_NF = parts.length === 1 ? (parts[0] as Uint8Array) : Buffer.concat(parts);
  // This holds the index of each image's closest match among the images before it, or −1 if there is none.
  const nearest_N = await nearestEarlier(fingerprints_NF);

  const imageAt = (index: number): readonly [Images | Uint8Array, number] => {
    const at = starts.findLastIndex((start) => start <= index);
    return [sources[at] as Images | Uint8Array, index - (starts[at] as number)];
  };
  // Inexact matches are verified on pixels, unless only a fingerprint is at hand. The list alternates match and image.
  const toVerify: number[] = [];
  nearest_N.forEach((nearest, index) => {
    if (index < numEarlier || nearest === -1 || imageAt(nearest)[0] instanceof Uint8Array) return;
    if (checksumOf(fingerprints_NF, nearest) !== checksumOf(fingerprints_NF, index)) toVerify.push(nearest, index);
  });
  const pairs = gatherImages(toVerify.length, (at) => imageAt(toVerify[at] as number) as readonly [Images, number]);
  let previous: Uint8Array | null = null;
  await forEachSquare(pairs, withProgressRange(DECODING_SHARE, 1), (at, square) => {
    const isSecondOfPair = at % 2 === 1;
    if (isSecondOfPair) {
      const index = toVerify[at] as number;
      const limit = Math.min(MAX_SPOT_DIFFERENCE, 2 * contrastOf(fingerprints_NF, index));
      if (
        !previous ||
        !square ||
        hasDifferingSpot(previous, square, limit) ||
        hasDifferingSpot(square, previous, limit)
      ) {
        nearest_N[index] = -1;
      }
    }
    previous = square;
  });
  return originalsOf(fingerprints_NF, nearest_N)
    .subarray(numEarlier)
    .map((original) => original - numEarlier);
}

/** Returns the groups of images that are copies of each other, by their indices. */
export async function copyGroups(images: Images, options?: DecodingOptions): Promise<number[][]> {
  const groups = new Map<number, number[]>();
  (await findCopies(images, options)).forEach((original, index) => {
    if (original === index) return;
    if (!groups.has(original)) groups.set(original, [original]);
    groups.get(original)?.push(index);
  });
  return [...groups.values()];
}

/**
 * Returns whether some 2×2 pixels of `square` lie outside the range of the nearby pixels of `other` by more than `limit`
 * on average. Blurring and small shifts stay inside that range, but another letter or other eyes do not.
 */
function hasDifferingSpot(square: Uint8Array, other: Uint8Array, limit: number): boolean {
  // The squares are [SIDE, SIDE, 3]. This is [SIDE / 2, SIDE / 2, 3], and sums the excess of each spot's 4 pixels.
  const spots = new Uint16Array(square.length / 4);
  for (let at = 0; at < square.length; at++) {
    const value = square[at] as number;
    if (value === other[at]) continue;
    const channel = at % 3;
    const x = ((at - channel) / 3) % SIDE;
    const y = Math.floor(at / (3 * SIDE));
    let lowest = 255;
    let highest = 0;
    for (let row = Math.max(0, y - 1); row <= Math.min(SIDE - 1, y + 1); row++) {
      for (let column = Math.max(0, x - 1); column <= Math.min(SIDE - 1, x + 1); column++) {
        const nearby = other[3 * (row * SIDE + column) + channel] as number;
        lowest = Math.min(lowest, nearby);
        highest = Math.max(highest, nearby);
      }
    }
    const spot = 3 * (Math.floor(y / 2) * (SIDE / 2) + Math.floor(x / 2)) + channel;
    spots[spot] = (spots[spot] as number) + Math.max(0, value - highest, lowest - value);
  }
  return spots.some((sum) => sum > 4 * limit);
}
