import { closeSync, openSync, fstatSync, readSync } from 'node:fs';
import { basename, resolve } from 'node:path';
import type { Item } from '../contract.ts';
import { fingerprintOf, imageDataset, type ImageDataset } from '../core/image-dataset.ts';
import { DataKindError, FormatError } from '../errors.ts';
import { asDataError } from './folder.ts';
import { fileSource } from './pickle/byte-source.ts';
import { NUMPY_NAMES, PickledArray } from './pickle/numpy-names.ts';
import { readPickle, type ReadPickle } from './pickle/read-pickle.ts';
import { type BytesOf, isArray, type PickleBytes, type PickleValue } from './pickle/values.ts';

const FORMAT = 'a verification set (.bin)';

/**
 * Opens a face verification set in InsightFace's format, such as lfw.bin, cfp_fp.bin or agedb_30.bin. It is a pickle of
 * two lists: encoded images, and for each consecutive pair whether it shows the same person. The pickle is parsed as
 * data, as written by Python 2 or 3 and numpy, and the images stay in the file.
 *
 * The result's `pairs` has the pairs. Identities are unknown, so the two images of a matching pair share a class, and
 * every other image has its own.
 *
 * @throws DataMissingError, DataUnreadableError, FormatError
 */
export function openVerificationBin(path: string): ImageDataset {
  const descriptor = openOrThrow(path);
  try {
    const stats = fstatSync(descriptor);
    if (!stats.isFile()) throw new DataKindError(path, 'not a file');
    let images: PickleBytes[];
    let same: Uint8Array;
    try {
      const pickle = readPickle(fileSource(descriptor, stats.size), { names: NUMPY_NAMES });
      [images, same] = pairsOf(pickle, (offset) => byteAt(descriptor, offset));
    } catch (cause) {
      throw new FormatError(path, FORMAT, (cause as Error).message, { cause });
    }
    return datasetOf(path, images, same);
  } finally {
    closeSync(descriptor);
  }
}

function openOrThrow(path: string): number {
  try {
    return openSync(path, 'r');
  } catch (error) {
    throw asDataError(path, error);
  }
}

/** Extracts the images and the same-person flags. @throws Error if the pickle has another structure */
function pairsOf({ value, bytesOf }: ReadPickle, readByte: (offset: number) => number): [PickleBytes[], Uint8Array] {
  const [images, same] = isArray(value) && value.length === 2 ? value : [];
  if (!isArray(images)) throw new Error('expected a list of images and a list of pairs, got something else');
  const found = images.map((image, index) => imageOf(image, index, bytesOf));
  const flags = flagsOf(same, readByte);
  if (found.length !== 2 * flags.length || flags.length === 0) {
    throw new Error(`expected two images for each pair, got ${found.length} for ${flags.length}`);
  }
  return [found, flags];
}

/** Locates an image that is pickled as bytes, or as a numpy array of uint8 (`u1`). */
function imageOf(value: PickleValue, index: number, bytesOf: BytesOf): PickleBytes {
  const data = value instanceof PickledArray ? value.data : bytesOf(value);
  const isBytes = !(value instanceof PickledArray) || (value.type?.code === 'u1' && hasAllBytes(value));
  if (data !== null && isBytes) return data;
  throw new Error(`image ${index} is neither bytes nor an array of bytes`);
}

/** Checks an array's size. With `isLatin1Text`, each byte is a Latin-1 character, stored as 1 or 2 bytes of UTF-8. */
function hasAllBytes({ size, data }: PickledArray): boolean {
  return data !== null && (data.isLatin1Text ? size <= data.length : size === data.length);
}

/** Reads the flags from a numpy array of booleans (`b1`), or from a list of numpy or Python scalars. */
function flagsOf(value: PickleValue | undefined, readByte: (offset: number) => number): Uint8Array {
  if (value instanceof PickledArray && value.type?.code === 'b1' && value.data !== null && hasAllBytes(value)) {
    const { offset } = value.data;
    // The bytes 0 and 1 are the same in UTF-8 text, so both storage forms are read alike.
    return Uint8Array.from({ length: value.size }, (_, i) => checkedFlag(readByte(offset + i), i));
  }
  if (!isArray(value)) throw new Error('expected a list that says which pairs are the same, got something else');
  return Uint8Array.from(value, (entry, index) => {
    if (entry instanceof PickledArray && entry.type?.code === 'b1' && entry.size === 1 && entry.data?.length === 1) {
      return checkedFlag(readByte(entry.data.offset), index);
    }
    return checkedFlag(Number(typeof entry === 'boolean' || typeof entry === 'number' ? entry : Number.NaN), index);
  });
}

function checkedFlag(value: number, index: number): number {
  if (value === 0 || value === 1) return value;
  throw new Error(`pair ${index} is neither the same nor different`);
}

function byteAt(descriptor: number, offset: number): number {
  const value = Buffer.alloc(1);
  if (readSync(descriptor, value, 0, 1, offset) !== 1) throw new Error('it ends within its list of pairs');
  return value[0] as number;
}

/** Makes a data set of the file's pairs. It has no identities, so only the two images of a matching pair share a class. */
function datasetOf(path: string, images: readonly PickleBytes[], same: Uint8Array): ImageDataset {
  const name = basename(path);
  const digits = String(images.length - 1).length;
  const classes: string[] = [];
  const items = images.map((_, index): Item => {
    const pair = Math.floor(index / 2);
    const sharesPreviousClass = index % 2 === 1 && same[pair] === 1;
    if (!sharesPreviousClass) {
      const side = index % 2 === 0 ? '-a' : '-b';
      const suffix = same[pair] === 1 ? '' : side;
      classes.push(`pair-${String(pair).padStart(digits, '0')}${suffix}`);
    }
    return { id: `${name}#${String(index).padStart(digits, '0')}`, classIndex: classes.length - 1 };
  });
  const numSame = same.reduce((sum, value) => sum + value, 0);
  const absolutePath = resolve(path);
  return imageDataset({
    name,
    classes,
    items,
    pairs: { items: Int32Array.from(images.keys()), same },
    notes: [`${name}: ${same.length} pairs, ${numSame} of the same person; classes are known within pairs only`],
    fingerprint: fingerprintOf(classes, items, (index) => images[index]?.length ?? 0),
    locate: (index) => {
      const { offset, length, isLatin1Text } = images[index] as PickleBytes;
      return { kind: 'bytes', path: absolutePath, offset, bytes: length, ...(isLatin1Text ? { isLatin1Text } : {}) };
    },
  });
}
