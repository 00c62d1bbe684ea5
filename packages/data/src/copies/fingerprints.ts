// A fingerprint is a tiny thumbnail that resizing and re-encoding barely change. Training records and indexes store
// fingerprints, so their form must not change. Shapes: N = images, F = bytes of a fingerprint.
import { crc32 } from 'node:zlib';
import type { Item } from '../contract.ts';
import { imageDataset, type ImageDataset, type Images } from '../core/image-dataset.ts';
import { itemTable, lazyItem } from '../core/item-table.ts';
import { decodeImage } from '../image/decode.ts';
import { imageLoader } from '../loader/image-loader.ts';
import { readsOf } from '../core/read-or-skip.ts';

/** Every image is first stretched to a square of this side. */
export const SIDE = 64;
const SQUARE = { height: SIDE, width: SIDE, channels: 3 } as const;
/** This is area interpolation. With `isPreview`, images of more than 8 bits get an automatic value range, silently. */
const RESIZE = { averagesAreas: true, isPreview: true };
/** A fingerprint has 16×16 grey values, then 4×4 RGB values, then the CRC-32 of the square. */
export const GREY_BYTES = 256;
export const CHECKSUM_OFFSET = 304; // This is 256 + 4 · 4 · 3.
export const FINGERPRINT_BYTES = 308; // The checksum adds 4 bytes.
/** A grey value weights red, green and blue by these factors. */
const LUMA = [0.299, 0.587, 0.114];

/** This many images are decoded at a time. */
const BATCH_SIZE = 128;

export interface DecodingOptions {
  /** The number of decoder processes. Default: 1. */
  readonly processes?: number | undefined;
  readonly signal?: AbortSignal | undefined;
  /** Receives the fraction of the work that is done. */
  readonly onShare?: ((share: number) => void) | undefined;
}

/** This is one black pixel, as a PGM file. */
const BLANK: Images = {
  items: [{ id: 'blank', classIndex: 0 }],
  locate: () => ({ kind: 'memory', path: 'blank', contents: Buffer.from('P5 1 1 255\n\0') }),
};

const cache = new WeakMap<Images, Uint8Array>();

/** Decodes each image once and returns [N, F], which is cached for each data set. An unreadable image's row is 0. */
export async function imageFingerprints(images: Images, options: DecodingOptions = {}): Promise<Uint8Array> {
  const cached = cache.get(images);
  if (cached !== undefined) return cached;
  const skipBefore = readsOf(images).lastSkip();
  const fingerprints_NF = new Uint8Array(images.items.length * FINGERPRINT_BYTES);
  await forEachSquare(images, options, (index, square) => {
    if (square !== null) fingerprints_NF.set(fingerprintOf(square), index * FINGERPRINT_BYTES);
  });
  if (readsOf(images).lastSkip() === skipBefore) cache.set(images, fingerprints_NF);
  return fingerprints_NF;
}

/** Returns the fingerprint of one image file, or null if it is unreadable. It decodes in this process, and starts no other. */
export async function fingerprintOfFile(bytes: Uint8Array): Promise<Uint8Array | null> {
  const square = await squareOfFile(bytes);
  return square && fingerprintOf(square);
}

/** Returns an image file as the RGB square that its fingerprint is made from, or null if it is unreadable. */
export function squareOfFile(bytes: Uint8Array): Promise<Uint8Array | null> {
  return decodeImage(bytes, SQUARE, RESIZE).catch(() => null);
}

/** Returns a view of images from any data sets. `imageAt` gives each one's data set and its index there. */
export function gatherImages(count: number, imageAt: (index: number) => readonly [Images, number]): Images {
  const lookUp = <T>(index: number, read: (images: Images, item: number) => T): T => read(...imageAt(index));
  return {
    items: itemTable(count, (index) => lookUp(index, ({ items }, item) => items.at(item) as Item)),
    locate: (index) => lookUp(index, (images, item) => images.locate(item)),
    reads: count === 0 ? undefined : lookUp(0, readsOf),
  };
}

/** Visits the images in order, as RGB squares. An unreadable one is null. */
export async function forEachSquare(
  images: Images,
  { processes = 1, signal, onShare }: DecodingOptions,
  visit: (index: number, square: Uint8Array | null) => void,
): Promise<void> {
  const { length } = images.items;
  if (length === 0) return;
  await using loader = imageLoader(paddedWithBlanks(images), {
    shape: SQUARE,
    resize: RESIZE,
    seed: 0,
    processes,
    prefetch: 2,
    maxBroken: length,
  });
  const requestAt = (begin: number) => ({
    items: Int32Array.from({ length: Math.min(BATCH_SIZE, length - begin) }, (_, at) => begin + at),
    augment: null,
  });
  loader.prefetch(requestAt(0));
  for (let begin = 0; begin < length; begin += BATCH_SIZE) {
    signal?.throwIfAborted();
    if (begin + BATCH_SIZE < length) loader.prefetch(requestAt(begin + BATCH_SIZE));
    const batch = await loader.load(requestAt(begin));
    const numBytes = 3 * SIDE ** 2;
    batch.items.forEach((item, at) => {
      const isUnreadable = item !== begin + at; // The loader has substituted another image.
      visit(begin + at, isUnreadable ? null : batch.images.subarray(at * numBytes, (at + 1) * numBytes));
    });
    onShare?.((begin + batch.items.length) / length);
  }
}

/** The loader replaces an unreadable image by a random other one. Appending blank images ensures that it finds one. */
function paddedWithBlanks(images: Images): ImageDataset {
  const { length } = images.items;
  const padded = gatherImages(2 * length, (index) => (index < length ? [images, index] : [BLANK, 0]));
  // The loader needs classes, so all images are put in one.
  const items = itemTable(2 * length, (index) => lazyItem(() => padded.items.at(index)?.id ?? '', { classIndex: 0 }));
  // Copies are judged by the whole image, so face alignment is switched off.
  const locate: Images['locate'] = (index) => ({ ...padded.locate(index), face: undefined });
  return imageDataset({ locate, name: '', classes: [''], notes: [], fingerprint: '', items, reads: padded.reads });
}

/** Average-pools [64, 64, 3] to grey [16, 16] (16 pixels per cell) and to coarse RGB [4, 4, 3] (256 per cell). */
export function fingerprintOf(square: Uint8Array): Uint8Array {
  const means = new Float32Array(CHECKSUM_OFFSET);
  for (let cell = 0; cell < GREY_BYTES; cell++) {
    const [row, column] = [Math.floor(cell / 16), cell % 16];
    const coarseCell = 4 * Math.floor(row / 4) + Math.floor(column / 4);
    for (let channel = 0; channel < 3; channel++) {
      let sum = 0;
      for (let y = 4 * row; y < 4 * row + 4; y++) {
        for (let x = 4 * column; x < 4 * column + 4; x++) sum += square[3 * (y * SIDE + x) + channel] as number;
      }
      const coarseRgbOffset = GREY_BYTES + 3 * coarseCell + channel;
      means[cell] = (means[cell] as number) + ((LUMA[channel] as number) * sum) / 16;
      means[coarseRgbOffset] = (means[coarseRgbOffset] as number) + sum / 256;
    }
  }
  const fingerprint = Buffer.alloc(FINGERPRINT_BYTES);
  fingerprint.set(new Uint8ClampedArray(means));
  fingerprint.writeUInt32LE(crc32(square), CHECKSUM_OFFSET);
  return fingerprint;
}
