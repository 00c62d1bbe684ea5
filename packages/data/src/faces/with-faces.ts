import { createHash } from 'node:crypto';
import { setTimeout as sleep, setImmediate as yieldTurn } from 'node:timers/promises';
import { formatCount, listSome } from '@circlet/common';
import { forEachIndex } from '@circlet/common/internal/waiting';
import type { Pixels } from '@circlet/pixels';
import type { Item } from '../contract.ts';
import { throwIfStorageFault } from '../core/disk-faults.ts';
import { skipOf } from '../core/read-or-skip.ts';
import type { ImageDataset, ImageLocation } from '../core/image-dataset.ts';
import { HeicDecoderMissingError, NoFaceError } from '../errors.ts';
import { defaultCacheDir } from '../core/cache-dir.ts';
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
  /** This progress callback gets the completed fraction. */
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
  /** Searches the photos that the disk has withheld so far, and returns whether it could read any of them. */
  searchAgain?(): Promise<boolean>;
}

/** A process locks a block of this many images in the shared cache. */
const IMAGES_PER_BLOCK = 16;
const CONCURRENT_IMAGES = 4;
const POLL_MS = 200;
/** These stand in for the number of faces. */
const [NOT_SEARCHED, UNREADABLE] = [-1, -2];

/** The detections for all N images of a data set, in typed arrays because N may be millions. */
interface FaceTable {
  readonly numFaces_N: Int32Array;
  /** The x and y of the main face's five landmarks. */
  readonly landmarks_N10: Float64Array;
}

/**
 * Finds the main face of each image, or takes it from the cache. Processes that do so at the same time share the work.
 * Images with landmarks of their own are not searched, nor are InsightFace's packs and sets that `prepare --faces` wrote.
 *
 * @throws NoFaceError if no image of the data set shows a face; DataStorageError, HeicDecoderMissingError
 */
export async function withFaces(dataset: ImageDataset, options: FaceOptions): Promise<FaceDataset> {
  const { detector, cacheDir = defaultCacheDir() } = options;
  using reader = imageReader({ images: dataset });
  if (await isAlignedPack(dataset.locate(0), reader)) {
    const locate = (item: number): ImageLocation => ({ ...dataset.locate(item), face: 'aligned' });
    return { dataset: { ...dataset, locate }, doubtful: [], warnings: [] };
  }
  const { items = Int32Array.from(dataset.items.keys()) } = options;
  const unannotated = items.filter((item) => annotatedFace(dataset.locate(item)) === undefined);
  const cache = faceCache(cacheDir, detector.sha256);
  const table = {
    numFaces_N: new Int32Array(dataset.items.length).fill(NOT_SEARCHED),
    landmarks_N10: new Float64Array(unannotated.length === 0 ? 0 : 10 * dataset.items.length),
  };
  let withheld = await detectAll(dataset, unannotated, reader, cache, table, options);
  const searchAgain = async (): Promise<boolean> => {
    const numBefore = withheld.length;
    using ownReader = imageReader({ images: dataset });
    withheld = await detectAll(dataset, withheld, ownReader, cache, table, { ...options, onShare: undefined });
    return withheld.length < numBefore;
  };
  // Training goes without a photo that has no landmarks, so the withheld ones get a second pass at once.
  await searchAgain();

  const doubtful = doubtfulPhotos(dataset, unannotated, table);
  const faceless = doubtful.filter(({ faces }) => faces === 0).map(({ image }) => image);
  const crowded = doubtful.filter(({ faces }) => faces > 1).map(({ image }) => image);
  if (faceless.length > 0 && table.numFaces_N.every((faces) => faces === 0 || faces === UNREADABLE)) {
    throw new NoFaceError(listSome(faceless, 5));
  }
  const warnings = [
    ...warningFor(faceless, items.length, 'show no face, and are left out'),
    ...warningFor(crowded, items.length, 'show several faces, of which the largest near the centre is used'),
  ];
  if (!cache.isWritable)
    warnings.push(`The faces are not cached, because ${cacheDir} cannot be written. Set XDG_CACHE_HOME`);
  const locate = (item: number): ImageLocation => attachFace(dataset.locate(item), item, table);
  return { dataset: { ...dataset, locate }, doubtful, warnings, searchAgain };
}

/** Enters the faces of some images into the table, and returns the images that the disk has withheld. */
async function detectAll(
  dataset: ImageDataset,
  items: Int32Array,
  reader: ImageReader,
  cache: FaceCache,
  { numFaces_N, landmarks_N10 }: FaceTable,
  options: FaceOptions,
): Promise<Int32Array> {
  const { signal, onShare } = options;
  let pending = Array.from({ length: Math.ceil(items.length / IMAGES_PER_BLOCK) }, (_, at) =>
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
  return items.filter((item) => numFaces_N[item] === UNREADABLE && skipOf(dataset, item) !== undefined);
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
    // The decoding is in the key because it moves landmarks: only `viewer`, the default, applies the EXIF orientation.
    const identity = [imageDigest(image, location), location.decoding ?? 'viewer', valueRange ?? 'auto'].join();
    const key = createHash('sha256').update(identity).digest('hex').slice(0, 32);
    return { key, decode: (): Promise<Pixels> => photoOf(image, location, { valueRange }) };
  };
  const images = await Promise.all(locations.map((location) => unlessCorrupt(() => read(location))));
  const detections = images.map((image) => image && cache.get(image.key));
  const uncached = images.flatMap((image, at) =>
    image !== undefined && detections[at] === undefined ? [{ at, ...image }] : [],
  );
  if (uncached.length === 0) return detections;

  async function detect(index: number): Promise<void> {
    const { at, key, decode } = uncached[index] as (typeof uncached)[number];
    // Another process may have finished the block before this one got the lock.
    detections[at] = cache.get(key);
    if (detections[at] !== undefined) return;
    const photo = await unlessCorrupt(decode);
    if (photo === undefined) return;
    const faces = await findFaces(photo, detector, 'main');
    const detection = { numFaces: faces.length, landmarks: faces[0]?.landmarks ?? [] };
    detections[at] = detection;
    cache.set(key, detection);
  }
  const keys = images.map((image) => image?.key ?? '');
  const gotLock = await cache.claim(keys, () => forEachIndex(uncached.length, CONCURRENT_IMAGES, detect));
  return gotLock ? detections : null;
}

function doubtfulPhotos(dataset: ImageDataset, items: Int32Array, { numFaces_N }: FaceTable): DoubtfulPhoto[] {
  return [...items]
    .map((item) => ({ item, faces: numFaces_N[item] as number }))
    .filter(({ faces }) => faces === 0 || faces > 1)
    .map(({ item, faces }) => ({ image: (dataset.items.at(item) as Item).id, faces }));
}

function warningFor(images: readonly string[], total: number, finding: string): string[] {
  if (images.length === 0) return [];
  return [`${formatCount(images.length)} of ${formatCount(total)} photos ${finding}: ${listSome(images, 5)}`];
}

function attachFace(location: ImageLocation, item: number, { numFaces_N, landmarks_N10 }: FaceTable): ImageLocation {
  if (numFaces_N[item] === NOT_SEARCHED) return { ...location, face: annotatedFace(location) };
  if (numFaces_N[item] === 0) return { ...location, face: null };
  // With empty landmarks, the loader tries the image and reports why it is unreadable.
  if (numFaces_N[item] === UNREADABLE) return { ...location, face: [] };
  return { ...location, face: [...landmarks_N10.subarray(10 * item, 10 * item + 10)] };
}

function annotatedFace(location: ImageLocation): ImageLocation['face'] {
  return location.face ?? (location.kind === 'file' ? location.landmarks : undefined);
}

/** InsightFace packs aligned 112×112 faces in container files. The decoding `reference` marks a benchmark's format. */
async function isAlignedPack(first: ImageLocation, reader: ImageReader): Promise<boolean> {
  if (first.face === 'aligned') return true;
  if (first.decoding !== 'reference' || first.kind === 'file') return false;
  const photo = await unlessCorrupt(async () => photoOf(await reader.stored(first), first, {}));
  return photo?.height === 112 && photo.width === 112;
}

function unlessCorrupt<Result>(read: () => Promise<Result>): Promise<Result | undefined> {
  return read().catch((error: unknown) => {
    throwIfStorageFault(error);
    if (error instanceof HeicDecoderMissingError) throw error;
    return undefined;
  });
}
