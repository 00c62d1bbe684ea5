// A fingerprint is a tiny thumbnail and a checksum, both made from the image as an RGB square of SIDE × SIDE pixels.
// Shapes: N = images, F = bytes of a fingerprint.
import { isInstance } from '@circlet/common/internal/realms';
import type { Images } from '../core/image-dataset.ts';
import { DataOptionsError } from '../errors.ts';
import { MAX_COMPARED_IMAGES } from '../limits.ts';
import { differInDetail } from './compare-squares.ts';
import {
  type DecodingOptions,
  FINGERPRINT_BYTES,
  forEachSquare,
  gatherImages,
  imageFingerprints,
} from './fingerprints.ts';
import { checksumOf, nearestEarlier, originalsOf } from './match-fingerprints.ts';

/** A set of images, or only their fingerprints. */
type Source = Images | Uint8Array;

export interface CopyOptions extends DecodingOptions {
  /** Earlier images, or only their fingerprints, of which the images may be copies too. */
  readonly earlier?: readonly Source[] | undefined;
}

/** Fingerprinting takes about this fraction of the time, and matching and verifying take the rest. */
const DECODING_SHARE = 0.95;

/**
 * Finds exact, resized and re-encoded copies, without a model. Images whose fingerprints match are decoded again and
 * compared in more detail. Cropped, mirrored and retouched versions do not count as copies.
 *
 * @returns The index of each image's original, where the images of `earlier` have the indices below 0. With the earlier
 *   images [A, B], the images [C, A, C] give [0, −2, 0].
 * @throws DataOptionsError for more than 13.9 million images
 */
export async function findCopies(images: Images, options: CopyOptions = {}): Promise<Int32Array> {
  const all = concatenate([...(options.earlier ?? []), images]);
  if (all.count > MAX_COMPARED_IMAGES) {
    const limit = `a search for copies takes at most ${MAX_COMPARED_IMAGES} images, got ${all.count}`;
    throw new DataOptionsError([`${limit}. Search a part of them, or pass --keep-copies to evaluate`]);
  }
  const numEarlier = all.count - images.items.length;
  const fingerprints_NF = await fingerprintAll(all, options);
  // This holds the index of each image's closest match among the images before it, or −1 if there is none.
  const nearest_N = await nearestEarlier(fingerprints_NF);

  const toVerify: number[] = []; // This is a flat list of index pairs: [match, image, match, image, …].
  for (let index = numEarlier; index < nearest_N.length; index++) {
    const match = nearest_N[index] as number;
    if (match === -1) continue;
    const [matchSource] = locate(all, match);
    const hasPixels = !isInstance(matchSource, Uint8Array);
    const isExact = checksumOf(fingerprints_NF, match) === checksumOf(fingerprints_NF, index);
    if (hasPixels && !isExact) toVerify.push(match, index);
  }
  for (const index of await falseCopies(all, toVerify, options)) nearest_N[index] = -1;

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
    count += isInstance(source, Uint8Array) ? source.length / FINGERPRINT_BYTES : source.items.length;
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
    parts.push(isInstance(source, Uint8Array) ? source : await imageFingerprints(source, decoding));
  }
  return parts.length === 1 ? (parts[0] as Uint8Array) : Buffer.concat(parts);
}

/** Decodes `pairs`, which is [match, image, match, image, …], and returns the images that differ from their match. */
async function falseCopies(all: Concatenation, pairs: readonly number[], options: DecodingOptions): Promise<number[]> {
  const images = gatherImages(pairs.length, (at) => locate(all, pairs[at] as number) as readonly [Images, number]);
  const differing: number[] = [];
  let match: Uint8Array | null = null;
  await forEachSquare(images, withProgressRange(options, DECODING_SHARE, 1), (at, square) => {
    if (at % 2 === 0) {
      match = square;
      return;
    }
    if (!match || !square || differInDetail(match, square)) differing.push(pairs[at] as number);
  });
  return differing;
}

/** Maps a step's progress, from 0 to 1, to the range from `begin` to `end` of the overall progress. */
function withProgressRange(options: DecodingOptions, begin: number, end: number): DecodingOptions {
  return { ...options, onShare: (share) => options.onShare?.(begin + share * (end - begin)) };
}
