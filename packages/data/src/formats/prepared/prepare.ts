import { existsSync } from 'node:fs';
import { join } from 'node:path';
import { isInstance } from '@circlet/common/internal/realms';
import { forEachIndex } from '@circlet/common/internal/waiting';
import type { Item } from '../../contract.ts';
import { throwIfStorageFault } from '../../core/disk-faults.ts';
import type { ImageDataset, ImageLocation } from '../../core/image-dataset.ts';
import { PATIENCE, readsOf, skipOf, SkippedRead } from '../../core/read-or-skip.ts';
import { HeicDecoderMissingError, PrepareError } from '../../errors.ts';
import { decodeImage, decodePixels } from '../../image/decode.ts';
import { fitPixels } from '../../image/resize.ts';
import { imageDigest, maybeContentDigest } from '../../image/digest.ts';
import { type ImageReader, imageReader } from '../../image/read-image.ts';
import { warnOfUnknown } from '../../known-options.ts';
import { checkOptions } from '../../options.ts';
import { cropRegion } from '../../transforms/crop-region.ts';
import { asDataError } from '../folder.ts';
import type { Manifest } from './manifest.ts';
import { changedSincePrepared, openPreparation, PREPARE_OPTIONS, type PrepareOptions } from './preparation.ts';
import type { Preparation } from './set-writer.ts';
import { encodeRecord, NO_SOURCE, type StoredImage } from './record.ts';
import { shardFile } from './shard-writer.ts';
import { walkShard } from './walk-shard.ts';

/** The abort signal is checked after each batch of this many images. */
const BATCH_SIZE = 64;

/**
 * Packs any data set into a prepared set: shard files with an index. Every image is decoded once, `atOnce` at a time,
 * and corrupt ones are left out. Identical files are counted and kept. Repeating the call resumes after an abort, a
 * kill or an I/O error. A complete set is never changed, because runs may depend on it.
 *
 * Besides the original index, it needs 16 bytes of memory for each image, and twice that while its tables grow.
 *
 * @returns The manifest, or null if the signal aborted the work.
 * @throws PrepareError, PrepareWriteError, DataOptionsError, DataMissingError, DataUnreadableError
 */
export async function prepareDataset(dataset: ImageDataset, options: PrepareOptions): Promise<Manifest | null> {
  warnOfUnknown('prepareDataset', options, PREPARE_OPTIONS);
  validateOptions(dataset, options);
  const { resize = {}, atOnce = 8, signal, onProgress = () => undefined } = options;
  readsOf(dataset).setPolicy({ patience: PATIENCE.final });
  using reader = imageReader({ ...resize, images: dataset });
  const read = (itemIndex: number): Promise<StoredImage | Error> =>
    imageToStore(reader, dataset.locate(itemIndex), options).catch(asImageFault);
  const source = {
    assertSameRecords: () => assertSameRecords(dataset, reader, options),
    async canRead(itemIndex: number) {
      signal?.throwIfAborted();
      return itemIndex < dataset.items.length && !isInstance(await read(itemIndex), Error);
    },
  };
  await using preparation = await maybeContentDigest(dataset, { signal })
    .then((content) => openPreparation(dataset, content, options, source))
    .catch((error: unknown) => {
      if (signal?.aborted === true) return null;
      throw error;
    });
  if (preparation === null) return null;
  if (preparation.finished !== null) return preparation.finished;
  const numItems = dataset.items.length;
  const numBefore = preparation.nextItemIndex;
  const reportProgress = (numDone: number): void => {
    const { numBroken, numDuplicates } = preparation;
    onProgress({ numDone, numItems, numBroken, numDuplicates, numBefore });
  };
  reportProgress(numBefore);
  for (let begin = numBefore; begin < numItems; begin += BATCH_SIZE) {
    if (signal?.aborted === true) return null;
    const end = Math.min(begin + BATCH_SIZE, numItems);
    const images = await readBatch(begin, end, atOnce, read);
    // A file that is forbidden is no fault of the image, and the cause usually affects others.
    for (const [itemIndex, image] of images) {
      if (isInstance(image, Error) && 'syscall' in image) throw asDataError(dataset.locate(itemIndex).path, image);
    }
    await writeBatch(dataset, images, preparation);
    reportProgress(end);
  }
  return await preparation.finish();
}

/**
 * Detects changed images, record by record. It runs only where the digests of the whole data set cannot decide.
 *
 * @returns The disk's fault if the source of a stored image cannot be read now.
 */
async function assertSameRecords(
  dataset: ImageDataset,
  reader: ImageReader,
  options: PrepareOptions,
): Promise<Error | undefined> {
  let unread: Error | undefined;
  const pathOf = (shard: number): string => join(options.folder, shardFile(shard));
  for (let shard = 0; existsSync(pathOf(shard)); shard++) {
    for await (const { place: itemIndex, isPixels, contentHash } of walkShard(pathOf(shard))) {
      options.signal?.throwIfAborted();
      const location = dataset.locate(itemIndex);
      const isCropped = location.kind === 'file' && (location.landmarks ?? location.box) !== undefined;
      const reading = isPixels || isCropped ? imageToStore(reader, location, options) : reader.stored(location);
      const image = await reading.catch(asImageFault);
      if (image instanceof SkippedRead) {
        unread = skipOf(dataset, itemIndex);
        continue;
      }
      if (!isInstance(image, Error)) {
        const payload = image.kind === 'pixels' ? image.pixels.values : image.bytes;
        if (imageDigest(payload).startsWith(contentHash.toString('hex'))) continue;
      }
      throw changedSincePrepared(options.folder, (dataset.items.at(itemIndex) as Item).id);
    }
  }
  return unread;
}

/** Each entry is an item's index, and the image to store or the error that reading it caused. */
type Batch = [itemIndex: number, image: StoredImage | Error][];

async function readBatch(
  begin: number,
  end: number,
  atOnce: number,
  read: (itemIndex: number) => Promise<StoredImage | Error>,
): Promise<Batch> {
  const batch: Batch = [];
  await forEachIndex(end - begin, atOnce, async (at) => {
    batch[at] = [begin + at, await read(begin + at)];
  });
  return batch;
}

/** Returns an image as the prepared set will hold it: as pixels if it is aligned, cropped or resized, or else as is. */
async function imageToStore(
  reader: ImageReader,
  location: ImageLocation,
  options: PrepareOptions,
): Promise<StoredImage> {
  const { pixels: shape = null, resize = {} } = options;
  const isAlignedAndKeepsSize = location.face === 'aligned' && shape === null;
  if (options.detectorSha256 !== undefined && !isAlignedAndKeepsSize) {
    // A detector's hash is given only for a set of aligned faces. The reader aligns the face that the detector found.
    const face = shape ?? { height: 112, width: 112, channels: 3 };
    return { kind: 'pixels', pixels: { ...face, values: await reader.read(location, face) } };
  }
  const stored = await reader.stored(location);
  const { decoding } = location;
  const needsCrop = location.kind === 'file' && (location.landmarks ?? location.box) !== undefined;
  if (shape !== null && stored.kind === 'encoded' && !needsCrop) {
    // Decoding and resizing in one call lets libvips shrink on load, which gives the same pixels as in training.
    return {
      kind: 'pixels',
      pixels: { ...shape, values: await decodeImage(stored.bytes, shape, { ...resize, decoding }) },
    };
  }
  // An image that needs no crop or resize is decoded only to check that it is not corrupt.
  const decodeOptions = needsCrop ? resize : {};
  let pixels = stored.kind === 'pixels' ? stored.pixels : await decodePixels(stored.bytes, decoding, decodeOptions);
  if (needsCrop) pixels = cropRegion(pixels, location);
  if (shape !== null) return { kind: 'pixels', pixels: { ...shape, values: await fitPixels(pixels, shape, resize) } };
  return needsCrop ? { kind: 'pixels', pixels } : stored;
}

/** Returns an error for which an image is left out, and rethrows one that may affect all images. */
function asImageFault(error: unknown): Error {
  throwIfStorageFault(error);
  if (error instanceof HeicDecoderMissingError) throw error;
  return error as Error;
}

async function writeBatch(dataset: ImageDataset, images: Batch, preparation: Preparation): Promise<void> {
  const itemAt = (itemIndex: number): Item => dataset.items.at(itemIndex) as Item;
  // Corrupt images are logged first, because a resume takes a written record to mean that all earlier items are done.
  for (const [itemIndex, image] of images) {
    if (isInstance(image, Error)) await preparation.addCorrupt(itemIndex, itemAt(itemIndex).id, image.message);
  }
  for (const [itemIndex, image] of images) {
    if (isInstance(image, Error)) continue;
    const { id, classIndex, sourceIndex, part } = itemAt(itemIndex);
    await preparation.addRecord(encodeRecord({ name: id, image, place: itemIndex, classIndex, sourceIndex, part }));
  }
}

function validateOptions(dataset: ImageDataset, { folder, pixels, shardBytes, atOnce }: PrepareOptions): void {
  const check = checkOptions();
  check.integer('shardBytes', shardBytes ?? 2 ** 30, 1, 2 ** 40);
  check.integer('atOnce', atOnce ?? 8, 1, 256);
  if (pixels !== undefined) check.imageShape('pixels', pixels);
  check.throwIfInvalid();
  // `sources` are the cameras. A record stores the camera in 16 bits, whose largest value means none.
  if (dataset.sources.length >= NO_SOURCE)
    throw new PrepareError(folder, `it has ${dataset.sources.length} sources, at most ${NO_SOURCE - 1} are kept`);
}
