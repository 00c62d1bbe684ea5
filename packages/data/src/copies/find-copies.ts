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

/** A set of images, or only their fingerprints. */
type Source = Images | Uint8Array;

export interface CopyOptions extends DecodingOptions {
  /** Earlier images, or only their fingerprints, of which the images may be copies too. */
  readonly earlier?: readonly Source[] | undefined;
}

/** Fingerprinting takes about this fraction of the time, and matching and verifying take the rest. */
const DECODING_SHARE = 0.95;
/** In any spot of 2×2 pixels, copies differ by at most twice the image's contrast, and at most this many levels. */
const MAX_SPOT_DIFFERENCE = 32;

/**
 * Finds exact, resized and re-encoded copies, without a model. Images whose fingerprints match are decoded again and
 * compared in more detail. Cropped, mirrored and retouched versions do not count as copies.
 *
 * @returns The index of each image's original, where the images of `earlier` have the indices below 0. With the earlier
 *   images [A, B], the images [C, A, C] give [0, −2, 0].
 */
export async function findCopies(images: Images, options: CopyOptions = {}): Promise<Int32Array> {
  const all = concatenate([...(options.earlier ?? []), images]);
  const numEarlier = all.count - images.items.length;
  const fingerprints_NF = await fingerprintAll(all, options);
  // This holds the index of each image's closest match among the images before it, or −1 if there is none.
  const nearest_N = await nearestEarlier(fingerprints_NF);

  const toVerify: number[] = []; // This is a flat list of index pairs: [match, image, match, image, …].
  for (let index = numEarlier; index < nearest_N.length; index++) {
    const match = nearest_N[index] as number;
    if (match === -1) continue;
    const [matchSource] = locate(all, match);
    const hasPixels = !(matchSource instanceof Uint8Array);
    const isExact = checksumOf(fingerprints_NF, match) === checksumOf(fingerprints_NF, index);
    if (hasPixels && !isExact) toVerify.push(match, index);
  }
  for (const index of await falseCopies(all, toVerify, fingerprints_NF, options)) nearest_N[index] = -1;

  const originals_N = originalsOf(fingerprints_NF, nearest_N);
  return originals_N.subarray(numEarlier).map((original) => original - numEarlier);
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

/** Sources whose images are numbered consecutively, like PyTorch's `ConcatDataset`. */
interface Concatenation {
  readonly ranges: readonly { readonly source: Source; readonly begin: number; readonly end: number }[];
  readonly count: number;
}

function concatenate(sources: readonly Source[]): Concatenation {
  let count = 0;
  const ranges = sources.map((source) => {
    const begin = count;
    count += source instanceof Uint8Array ? source.length / FINGERPRINT_BYTES : source.items.length;
    return { source, begin, end: count };
  });
  return { ranges, count };
}

function locate({ ranges }: Concatenation, index: number): readonly [source: Source, indexInSource: number] {
  const { source, begin } = ranges.findLast((range) => range.begin <= index) as (typeof ranges)[number];
  return [source, index - begin];
}

async function fingerprintAll({ ranges, count }: Concatenation, options: DecodingOptions): Promise<Uint8Array> {
  const parts: Uint8Array[] = [];
  for (const { source, begin, end } of ranges) {
    const decoding = withProgressRange(options, (DECODING_SHARE * begin) / count, (DECODING_SHARE * end) / count);
    parts.push(source instanceof Uint8Array ? source : await imageFingerprints(source, decoding));
  }
  return parts.length === 1 ? (parts[0] as Uint8Array) : Buffer.concat(parts);
}

/** Decodes `pairs`, which is [match, image, match, image, …], and returns the images that differ from their match. */
async function falseCopies(
  all: Concatenation,
  pairs: readonly number[],
  fingerprints_NF: Uint8Array,
  options: DecodingOptions,
): Promise<number[]> {
  const images = gatherImages(pairs.length, (at) => locate(all, pairs[at] as number) as readonly [Images, number]);
  const differing: number[] = [];
  let match: Uint8Array | null = null;
  await forEachSquare(images, withProgressRange(options, DECODING_SHARE, 1), (at, square) => {
    if (at % 2 === 0) {
      match = square;
      return;
    }
    const index = pairs[at] as number;
    const limit = Math.min(MAX_SPOT_DIFFERENCE, 2 * contrastOf(fingerprints_NF, index));
    const differs =
      !match || !square || hasDifferingSpot(match, square, limit) || hasDifferingSpot(square, match, limit);
    if (differs) differing.push(index);
  });
  return differing;
}

/** Maps a step's progress, from 0 to 1, to the range from `begin` to `end` of the overall progress. */
function withProgressRange(options: DecodingOptions, begin: number, end: number): DecodingOptions {
  return { ...options, onShare: (share) => options.onShare?.(begin + share * (end - begin)) };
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
