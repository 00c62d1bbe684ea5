import { createHash } from 'node:crypto';
import { setTimeout as sleep, setImmediate as yieldTurn } from 'node:timers/promises';
import { formatCount, listSome } from '@circlet/common';
import type { Pixels } from '@circlet/pixels';
import type { Item } from '../contract.ts';
import type { ImageDataset, ImageLocation } from '../core/image-dataset.ts';
import { DataStorageError, HeicDecoderMissingError, NoFaceError } from '../errors.ts';
import { defaultCacheDir } from '../formats/emoji/pixel-cache.ts';
import { imageDigest } from '../image/digest.ts';
import { type ImageReader, imageReader, photoOf } from '../image/read-image.ts';
import type { RangeOptions } from '../image/value-range.ts';
import { type Detection, type FaceCache, faceCache } from './face-cache.ts';
import { type Detector, findFaces } from './find-faces.ts';

export interface FaceOptions {
  readonly detector: Detector;
  /** The range in which the model reads images of more than 8 bits. */
  readonly valueRange?: RangeOptions['valueRange'];
  /** The indices of the images that will be used. Default: all. */
  readonly items?: Int32Array | undefined;
  readonly cacheDir?: string;
  readonly signal?: AbortSignal | undefined;
  readonly onShare?: ((share: number) => void) | undefined;
}

/** A photo that shows no face, or several. */
export interface DoubtfulPhoto {
  readonly image: string;
  readonly faces: number;
}

export interface FaceDataset {
  /** It has the same items, and its loader gives the aligned main face of each. */
  readonly dataset: ImageDataset;
  readonly doubtful: readonly DoubtfulPhoto[];
  /** These sentences count the doubtful photos, and name the first few. */
  readonly warnings: readonly string[];
}

/** A process locks a block of this many images in the shared cache, and decodes a quarter of them at once. */
const IMAGES_PER_BLOCK = 16;
const POLL_MS = 200;
/** These stand in for the number of faces. */
const [NOT_SEARCHED, UNREADABLE] = [-1, -2];

/**
 * Finds the main face of each image, or takes it from the cache. Processes that do so at the same time share the work.
 * Images with landmarks of their own are not searched, nor are InsightFace's packs and sets that `prepare --faces` wrote.
 *
 * @throws NoFaceError if no image of the data set shows a face; DataStorageError, HeicDecoderMissingError
 */
export async function withFaces(dataset: ImageDataset, options: FaceOptions): Promise<FaceDataset> {
  const { detector, cacheDir = defaultCacheDir(), signal, onShare } = options;
  using reader = imageReader({});
  if (await isAlignedPack(dataset.locate(0), reader)) {
    const locate = (item: number): ImageLocation => ({ ...dataset.locate(item), face: 'aligned' });
    return { dataset: { ...dataset, locate }, doubtful: [], warnings: [] };
  }
  const { items: wanted = Int32Array.from(dataset.items.keys()) } = options;
  const items = wanted.filter((item) => annotatedFace(dataset.locate(item)) === undefined);
  // N counts all images of the data set, and each has x and y of five landmarks.
  const numFaces_N = new Int32Array(dataset.items.length).fill(NOT_SEARCHED);
  const landmarks_N10 = new Float64Array(items.length === 0 ? 0 : 10 * dataset.items.length);
  const cache = faceCache(cacheDir, detector.sha256);
  let pending: Int32Array[] = Array.from({ length: Math.ceil(items.length / IMAGES_PER_BLOCK) }, (_, at) =>
    items.subarray(at * IMAGES_PER_BLOCK, (at + 1) * IMAGES_PER_BLOCK),
  );
  let numDone = 0;
  // A block that another process has locked is tried again, until its results are in the cache.
  while (pending.length > 0) {
    const claimedByOthers: Int32Array[] = [];
    for (const block of pending) {
      // Cached blocks are read synchronously, and would starve signals and heartbeats.
      await yieldTurn();
      signal?.throwIfAborted();
      const locations = Array.from(block, (item) => dataset.locate(item));
      const detections = await detectBlock(locations, reader, cache, options);
      if (detections === null) claimedByOthers.push(block);
      detections?.forEach((detection, at) => {
        numFaces_N[block[at] as number] = detection?.numFaces ?? UNREADABLE;
        landmarks_N10.set(detection?.landmarks ?? [], 10 * (block[at] as number));
      });
      numDone += detections?.length ?? 0;
      onShare?.(numDone / items.length);
    }
    pending = claimedByOthers;
    if (pending.length > 0) await sleep(POLL_MS);
  }

  const doubtful = [...items]
    .map((item) => ({ item, faces: numFaces_N[item] as number }))
    .filter(({ faces }) => faces === 0 || faces > 1)
    .map(({ item, faces }) => ({ image: (dataset.items.at(item) as Item).id, faces }));
  const faceless = doubtful.filter(({ faces }) => faces === 0).map(({ image }) => image);
  if (faceless.length > 0 && numFaces_N.every((faces) => faces === 0 || faces === UNREADABLE)) {
    throw new NoFaceError(listSome(faceless, 5));
  }
  const locate = (item: number): ImageLocation => {
    const [location, faces] = [dataset.locate(item), numFaces_N[item]];
    if (faces === NOT_SEARCHED) return { ...location, face: annotatedFace(location) };
    // Null means no face. An unreadable image gets [] instead, so that the loader tries it and reports the reason.
    const landmarks = faces === UNREADABLE ? [] : [...landmarks_N10.subarray(10 * item, 10 * item + 10)];
    return { ...location, face: faces === 0 ? null : landmarks };
  };
  const warningFor = (finding: string, images: readonly string[]): string[] =>
    images.length === 0
      ? []
      : [`${formatCount(images.length)} of ${formatCount(wanted.length)} photos ${finding}: ${listSome(images, 5)}`];
  const crowded = doubtful.filter(({ faces }) => faces > 1).map(({ image }) => image);
  const warnings = [
    ...warningFor('show no face, and are left out', faceless),
    ...warningFor('show several faces, of which the largest near the centre is used', crowded),
    ...(cache.isWritable
      ? []
      : [`The faces are not cached, because ${cacheDir} cannot be written. Set XDG_CACHE_HOME`]),
  ];
  return { dataset: { ...dataset, locate }, doubtful, warnings };
}

function annotatedFace(location: ImageLocation): ImageLocation['face'] {
  return location.face ?? (location.kind === 'file' ? location.landmarks : undefined);
}

/** InsightFace distributes aligned faces of 112×112 pixels, in formats that are decoded as a benchmark's. */
async function isAlignedPack(first: ImageLocation, reader: ImageReader): Promise<boolean> {
  if (first.face === 'aligned') return true;
  if (first.decoding !== 'reference' || first.kind === 'file') return false;
  const photo = await unlessCorrupt(async () => photoOf(await reader.stored(first), first, {}));
  return photo?.height === 112 && photo.width === 112;
}

/** Returns each image's detection (undefined if it is unreadable), or null if another process has locked the block. */
async function detectBlock(
  locations: readonly ImageLocation[],
  reader: ImageReader,
  cache: FaceCache,
  { detector, valueRange }: FaceOptions,
): Promise<(Detection | undefined)[] | null> {
  const read = async (location: ImageLocation) => {
    const image = await reader.stored(location);
    const identity = [imageDigest(image, location), location.decoding ?? 'viewer', valueRange ?? 'auto'].join();
    const key = createHash('sha256').update(identity).digest('hex').slice(0, 32);
    return { key, decode: (): Promise<Pixels> => photoOf(image, location, { valueRange }) };
  };
  const images = await Promise.all(locations.map((location) => unlessCorrupt(() => read(location))));
  const detections = images.map((image) => image && cache.get(image.key));
  const missing = images.flatMap((image, at) =>
    image !== undefined && detections[at] === undefined ? [{ at, ...image }] : [],
  );
  const detectMissing = async (): Promise<void> => {
    for (let next = missing.pop(); next !== undefined; next = missing.pop()) {
      const { at, key, decode } = next;
      // Another process may have finished the block between the look-up and the claim.
      detections[at] = cache.get(key);
      const photo = detections[at] === undefined ? await unlessCorrupt(decode) : undefined;
      if (photo === undefined) continue;
      const faces = await findFaces(photo, detector, 'main');
      const detection = { numFaces: faces.length, landmarks: faces[0]?.landmarks ?? [] };
      detections[at] = detection;
      cache.set(key, detection);
    }
  };
  const keys = images.map((image) => image?.key ?? '');
  const work = async (): Promise<void> =>
    void (await Promise.all(Array.from({ length: IMAGES_PER_BLOCK / 4 }, detectMissing)));
  if (missing.length === 0) return detections;
  const gotLock = await cache.claim(keys, work);
  return gotLock ? detections : null;
}

function unlessCorrupt<Result>(read: () => Promise<Result>): Promise<Result | undefined> {
  return read().catch((error: unknown) => {
    if (error instanceof DataStorageError || error instanceof HeicDecoderMissingError) throw error;
    return undefined;
  });
}
