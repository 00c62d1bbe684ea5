import type { ImageShape, Item } from '../../contract.ts';
import type { ImageDataset } from '../../core/image-dataset.ts';
import { DataStorageError, PrepareError } from '../../errors.ts';
import { decodeImage, decodePixels, fitPixels, type ResizeOptions } from '../../image/decode.ts';
import { type ImageReader, imageReader } from '../../image/read-image.ts';
import { checkOptions } from '../../options.ts';
import { cropRegion } from '../../transforms/crop-region.ts';
import { asDataError } from '../folder.ts';
import type { Manifest } from './manifest.ts';
import { openPreparation, type Preparation, type PrepareOptions } from './preparation.ts';
import { encodeRecord, NO_SOURCE, type StoredImage } from './record.ts';

/** The abort signal is checked after each batch of this many images. */
const BATCH_SIZE = 64;

/**
 * Converts any data set to a prepared set. Every image is decoded once, so corrupt ones are found and left out.
 * Byte-identical duplicates are counted and kept. The same call resumes after an abort, a kill or an I/O error.
 *
 * Besides the original index, it needs 16 bytes of memory for each image, and twice that while its tables grow.
 *
 * @returns The manifest, or null if the signal aborted the work.
 * @throws PrepareError, PrepareWriteError, DataOptionsError, DataMissingError, DataUnreadableError
 */
export async function prepareDataset(dataset: ImageDataset, options: PrepareOptions): Promise<Manifest | null> {
  validateOptions(dataset, options);
  const { pixels = null, resize = {}, atOnce = 8, signal, onProgress = () => undefined } = options;
  await using preparation = await openPreparation(dataset, options);
  if (preparation.finished !== null) return preparation.finished;
  using reader = imageReader(resize);
  const numItems = dataset.items.length;
  const numBefore = preparation.nextItemIndex;
  const reportProgress = (numDone: number): void => {
    const { numBroken, numDuplicates } = preparation;
    onProgress({ numDone, numItems, numBroken, numDuplicates, numBefore });
  };
  reportProgress(numBefore);
  for (let begin = numBefore; begin < numItems; begin += BATCH_SIZE) {
    if (signal?.aborted === true) return null;
    const itemIndices = Array.from({ length: Math.min(BATCH_SIZE, numItems - begin) }, (_, i) => begin + i);
    const images = await readAll(dataset, itemIndices, { reader, pixels, resize, atOnce });
    throwOnIoError(dataset, itemIndices, images);
    await writeBatch(dataset, itemIndices, images, preparation);
    reportProgress(begin + itemIndices.length);
  }
  return await preparation.finish();
}

interface ReadContext {
  readonly reader: ImageReader;
  readonly pixels: ImageShape | null;
  readonly resize: ResizeOptions;
  readonly atOnce: number;
}

/** Returns, for each item, the image to store or the error that reading it caused. */
async function readAll(
  dataset: ImageDataset,
  itemIndices: readonly number[],
  context: ReadContext,
): Promise<(StoredImage | Error)[]> {
  const results = new Array<StoredImage | Error>(itemIndices.length);
  let next = 0;
  const readNext = async (): Promise<void> => {
    while (next < itemIndices.length) {
      const position = next++;
      try {
        results[position] = await imageToStore(dataset, itemIndices[position] as number, context);
      } catch (error) {
        results[position] = error as Error;
      }
    }
  };
  await Promise.all(Array.from({ length: context.atOnce }, readNext));
  return results;
}

async function imageToStore(
  dataset: ImageDataset,
  itemIndex: number,
  { reader, pixels: shape, resize }: ReadContext,
): Promise<StoredImage> {
  const location = dataset.locate(itemIndex);
  const stored = await reader.stored(location);
  let pixels = stored.kind === 'pixels' ? stored.pixels : await decodePixels(stored.bytes, location.decoding);
  const hasRegion = location.kind === 'file' && (location.landmarks ?? location.box) !== undefined;
  if (hasRegion) pixels = cropRegion(pixels, location);
  if (shape !== null) {
    // Decoding and resizing in one call lets libvips shrink on load, which gives the same pixels as in training.
    const values =
      stored.kind === 'encoded' && !hasRegion
        ? await decodeImage(stored.bytes, shape, { ...resize, decoding: location.decoding })
        : await fitPixels(pixels, shape, resize);
    return { kind: 'pixels', pixels: { ...shape, values } };
  }
  return hasRegion ? { kind: 'pixels', pixels } : stored;
}

/**
 * Throws if a read failed because a file has vanished or the storage failed. That does not make the image corrupt, and
 * may affect others.
 * @throws DataMissingError, DataUnreadableError
 */
function throwOnIoError(
  dataset: ImageDataset,
  itemIndices: readonly number[],
  images: readonly (StoredImage | Error)[],
): void {
  for (const [position, image] of images.entries()) {
    if (image instanceof DataStorageError) throw image;
    const isIoError = image instanceof Error && 'syscall' in image;
    if (isIoError) throw asDataError(dataset.locate(itemIndices[position] as number).path, image);
  }
}

async function writeBatch(
  dataset: ImageDataset,
  itemIndices: readonly number[],
  images: readonly (StoredImage | Error)[],
  preparation: Preparation,
): Promise<void> {
  const itemAt = (itemIndex: number): Item => dataset.items.at(itemIndex) as Item;
  // Corrupt images are logged first, because a resume takes a written record to mean that all earlier items are done.
  for (const [position, image] of images.entries()) {
    const itemIndex = itemIndices[position] as number;
    if (image instanceof Error) await preparation.addCorrupt(itemIndex, itemAt(itemIndex).id, image.message);
  }
  for (const [position, image] of images.entries()) {
    if (image instanceof Error) continue;
    const itemIndex = itemIndices[position] as number;
    const { id, classIndex, sourceIndex, part } = itemAt(itemIndex);
    await preparation.addRecord(encodeRecord({ name: id, image, place: itemIndex, classIndex, sourceIndex, part }));
  }
}

function validateOptions(dataset: ImageDataset, { folder, pixels, shardBytes, atOnce }: PrepareOptions): void {
  const check = checkOptions();
  check.integer('shardBytes', shardBytes ?? 2 ** 30, 1, 2 ** 40);
  check.integer('atOnce', atOnce ?? 8, 1, 256);
  if (pixels !== undefined) {
    check.integer('pixels.height', pixels.height, 1, 16384);
    check.integer('pixels.width', pixels.width, 1, 16384);
    check.that(
      pixels.channels === 1 || pixels.channels === 3,
      `pixels.channels must be 1 or 3, got ${pixels.channels as number}`,
    );
  }
  check.throwIfInvalid();
  if (dataset.sources.length >= NO_SOURCE)
    throw new PrepareError(folder, `it has ${dataset.sources.length} sources, at most ${NO_SOURCE - 1} are kept`);
}
