import { closeSync, openSync } from 'node:fs';
import { promisify } from 'node:util';
import { crc32, inflateRaw } from 'node:zlib';
import type { Pixels } from '@circlet/pixels';
import type { ImageShape } from '../contract.ts';
import type { ImageLocation } from '../core/image-dataset.ts';
import { readPluginImage } from '../custom/plugin-dataset.ts';
import { NO_FACE } from '../errors.ts';
import { preparedImage, type StoredImage } from '../formats/prepared/record.ts';
import { readRecord } from '../formats/recordio/framing.ts';
import { imageOf } from '../formats/recordio/image-record.ts';
import { alignedFace } from '../transforms/align/align-face.ts';
import { cropRegion } from '../transforms/crop-region.ts';
import type { ChooseCrop } from '../transforms/random-resized-crop.ts';
import { decodeCrop, decodeImage, decodePixels, resizeCrop } from './decode.ts';
import { fitPixels, type ResizeOptions } from './resize.ts';
import type { ImageCache } from './image-cache.ts';
import { assertImageSize, imageFileReader, readExactly } from './read-file.ts';
import type { Reduced } from './sharp-input.ts';
import type { RangeOptions } from './value-range.ts';

const ZIP_HEADER_BYTES = 30;
const inflate = promisify(inflateRaw);

/** Only this many recently used container files stay open, because a data set may have thousands of shards. */
const MAX_OPEN_FILES = 64;

/**
 * This reads and decodes images by location. Container files such as zip or tar are read synchronously: a few kilobytes
 * from the page cache take microseconds, libuv's pool takes ten times that, and blocking a decoder process delays
 * nothing else.
 */
export interface ImageReader extends Disposable {
  /**
   * Decodes an image and resizes it to `shape`.
   * @param chooseCrop Picks a box that is stretched to `shape`, as in RandomResizedCrop. It replaces the usual resize.
   * @throws Error if the image is corrupt or cannot be read
   */
  read(location: ImageLocation, shape: ImageShape, chooseCrop?: ChooseCrop): Promise<Uint8Array>;
  /** Returns the stored bytes without decoding them. @throws Error if they are damaged or cannot be read */
  stored(location: ImageLocation): Promise<StoredImage>;
}

/** Creates a reader. Decoded images are cached only if `cache` is given. */
export function imageReader(options: ResizeOptions, cache?: ImageCache): ImageReader {
  // This maps paths to file descriptors, in LRU order.
  const containers = new Map<string, number>();
  const descriptorOf = (path: string): number => {
    const descriptor = containers.get(path) ?? openSync(path, 'r');
    containers.delete(path);
    containers.set(path, descriptor);
    for (const [oldestPath, oldestDescriptor] of containers) {
      if (containers.size <= MAX_OPEN_FILES) break;
      closeSync(oldestDescriptor);
      containers.delete(oldestPath);
    }
    return descriptor;
  };
  const readImageFile = imageFileReader();
  const stored = async (location: ImageLocation): Promise<StoredImage> => {
    switch (location.kind) {
      case 'file':
        return { kind: 'encoded', bytes: await readImageFile(location.path) };
      case 'zip':
        return { kind: 'encoded', bytes: await readZipEntry(descriptorOf(location.path), location) };
      case 'bytes':
        return { kind: 'encoded', bytes: readBytes(descriptorOf(location.path), location) };
      case 'recordio': {
        const read = (offset: number, bytes: number): Buffer => readExactly(descriptorOf(location.path), offset, bytes);
        return { kind: 'encoded', bytes: imageOf(readRecord(read, location.offset)) };
      }
      case 'prepared':
        return preparedImage(
          location.record ??
            (await location.fetch?.()) ??
            readExactly(descriptorOf(location.path), location.offset, location.bytes),
        );
      case 'memory':
        return { kind: 'encoded', bytes: location.contents };
      case 'plugin':
        return await readPluginImage(location);
      case 'pixels': {
        const { height, width, channels, offset, path } = location;
        const values = readExactly(descriptorOf(path), offset, height * width * channels);
        return { kind: 'pixels', pixels: { height, width, channels, values } };
      }
    }
  };
  const readResized = async (location: ImageLocation, shape: ImageShape): Promise<Uint8Array> => {
    const cached = cache?.get(location);
    if (cached) return cached;
    const image = await stored(location);
    if (image.kind === 'pixels') return fitPixels(image.pixels, shape, options);
    const { decoding } = location;
    // A file's list may give `landmarks` or a `box`. `cropRegion` applies either, but `decodeImage` only landmarks.
    const landmarks = location.kind === 'file' ? location.landmarks : undefined;
    const values =
      location.kind === 'file' && location.box !== undefined
        ? await fitPixels(cropRegion(await decodePixels(image.bytes, decoding, options), location), shape, options)
        : await decodeImage(image.bytes, shape, { ...options, decoding }, landmarks);
    cache?.set(location, values);
    return values;
  };
  const readCropped = async (location: ImageLocation, shape: ImageShape, crop: ChooseCrop): Promise<Uint8Array> => {
    const image = await stored(location);
    if (image.kind === 'pixels') return resizeCrop(image.pixels, shape, options, crop);
    const { decoding } = location;
    // `decodeCrop` knows neither landmarks nor boxes, so such a region is cut out first.
    return location.kind === 'file' && (location.landmarks ?? location.box) !== undefined
      ? resizeCrop(cropRegion(await decodePixels(image.bytes, decoding, options), location), shape, options, crop)
      : decodeCrop(image.bytes, shape, { ...options, decoding }, crop);
  };
  const readFace = async (location: ImageLocation, shape: ImageShape, crop?: ChooseCrop): Promise<Uint8Array> => {
    // `face` holds the landmarks to align by, or `aligned`, or null if the detector found no face.
    if (location.face == null) throw new Error(NO_FACE);
    let values = cache?.get(location);
    if (values == null) {
      values = alignedFace(await photoOf(await stored(location), location, options), location.face, shape).values;
      cache?.set(location, values);
    }
    return crop === undefined ? values : resizeCrop({ ...shape, values }, shape, options, crop);
  };
  return {
    stored,
    async read(location, shape, crop) {
      let values: Uint8Array;
      // `withFaces` or a prepared set sets `face`, for face models. A null (no face found) also goes to `readFace`, which throws.
      if (location.face !== undefined) values = await readFace(location, shape, crop);
      else values = await (crop === undefined ? readResized(location, shape) : readCropped(location, shape, crop));
      return location.quarterTurns === undefined ? values : rotateQuarterTurns(values, shape, location.quarterTurns);
    },
    [Symbol.dispose]() {
      for (const descriptor of containers.values()) closeSync(descriptor);
      containers.clear();
    },
  };
}

/** Returns the pixels in which an image's face lies: those of its box if it has one and no landmarks, or else all. */
export async function photoOf(
  image: StoredImage,
  location: ImageLocation,
  range: RangeOptions,
): Promise<Reduced<Pixels>> {
  const whole = image.kind === 'pixels' ? image.pixels : await decodePixels(image.bytes, location.decoding, range);
  return location.kind === 'file' && location.landmarks === undefined ? cropRegion(whole, location) : whole;
}

function readBytes(descriptor: number, location: Extract<ImageLocation, { readonly kind: 'bytes' }>): Buffer {
  assertImageSize(location.bytes);
  const bytes = readExactly(descriptor, location.offset, location.bytes);
  // A pickle may store binary data as Python's `data.decode('latin1').encode('utf8')`, which this reverses.
  return location.isLatin1Text === true ? Buffer.from(bytes.toString('utf8'), 'latin1') : bytes;
}

/** Inflates at most the size that the central directory states, which guards against zip bombs. */
async function inflateEntry(stored: Buffer, bytes: number): Promise<Buffer> {
  try {
    return await inflate(stored, { maxOutputLength: Math.max(1, bytes) });
  } catch (cause) {
    throw new Error(`damaged in the zip file (${(cause as Error).message})`, { cause });
  }
}

/** Reads a zip entry. Its data follows a local header, whose length varies (zip specification, APPNOTE 4.3.7). */
async function readZipEntry(archive: number, entry: Extract<ImageLocation, { readonly kind: 'zip' }>): Promise<Buffer> {
  assertImageSize(Math.max(entry.bytes, entry.compressedBytes));
  const header = readExactly(archive, entry.headerOffset, ZIP_HEADER_BYTES);
  if (header.readUInt32LE(0) !== 0x04034b50) throw new Error('no zip entry at its offset');
  const nameBytes = header.readUInt16LE(26);
  const extraFieldBytes = header.readUInt16LE(28);
  const dataOffset = entry.headerOffset + ZIP_HEADER_BYTES + nameBytes + extraFieldBytes;
  const stored = readExactly(archive, dataOffset, entry.compressedBytes);
  const bytes = entry.deflated ? await inflateEntry(stored, entry.bytes) : stored;
  if (bytes.length !== entry.bytes || crc32(bytes) !== entry.crc32)
    throw new Error('damaged in the zip file (checksum)');
  return bytes;
}

/** Rotates a square image of [height, width, channels] clockwise by quarter turns. */
export function rotateQuarterTurns(values: Uint8Array, { width, channels }: ImageShape, turns: 1 | 2 | 3): Uint8Array {
  const last = width - 1;
  const turned = new Uint8Array(values.length);
  for (let row = 0; row < width; row++) {
    for (let column = 0; column < width; column++) {
      const [fromRow, fromColumn] =
        turns === 1 ? [last - column, row] : turns === 2 ? [last - row, last - column] : [column, last - row];
      const [to, from] = [(row * width + column) * channels, (fromRow * width + fromColumn) * channels];
      for (let channel = 0; channel < channels; channel++) turned[to + channel] = values[from + channel] as number;
    }
  }
  return turned;
}
