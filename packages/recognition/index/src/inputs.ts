// Checks what callers pass to an index, and turns it into what a store takes.
import { readFile, stat } from 'node:fs/promises';
import { resolve } from 'node:path';
import { fileURLToPath } from 'node:url';
import { types } from 'node:util';
import { formatBytes, formatCount, isRecord, messageOf, readable } from '@circlet/common';
import { isInstance } from '@circlet/common/internal/realms';
import { MAX_IMAGE_BYTES } from '@circlet/data';
import type { RawImage } from '@circlet/data/define';
import { type ImageReads, probeImage, retryRead, throwIfStorageFault } from '@circlet/data/internal';
import type { ImageSource, ItemChange, NewItem, Query } from './contract.ts';
import { type IndexError, IndexInputError, IndexModelError } from './errors.ts';
import type { StoredModel } from './store.ts';

const MAX_LABEL_CHARACTERS = 500;
const MAX_METADATA_BYTES = 2 ** 16;

const modelOfEmbedding = new WeakMap<object, string>();

/** Remembers which model made a vector, so that the index of another model can refuse it. It returns the vector. */
export function markEmbedding(vector: Float32Array, modelSha256: string): Float32Array {
  modelOfEmbedding.set(vector, modelSha256);
  return vector;
}

export function isVector(query: Query): query is Float32Array | readonly number[] {
  return isInstance(query, Float32Array) || isInstance(query, Float64Array) || Array.isArray(query);
}

/** Returns an L2-normalized copy. @throws IndexError unless the model could have made the vector */
export function unitVector(vector: Float32Array | readonly number[], { sha256, dimension }: StoredModel): Float32Array {
  if (!isVector(vector)) throw invalid('a vector of numbers', vector);
  if (vector.length > 0 && typeof vector[0] !== 'number') {
    throw new IndexInputError(
      'Expected one image or one vector of numbers, got a list of other things. Pass each by itself, or add many with addAll.',
    );
  }
  // A vector that `markEmbedding` has not seen is taken to come from the index's model.
  const makerSha256 = modelOfEmbedding.get(vector) ?? sha256;
  if (makerSha256 !== sha256 || vector.length !== dimension) {
    const given = makerSha256 === sha256 ? `of ${vector.length} numbers` : `of model ${makerSha256.slice(0, 12)}`;
    // The error's class depends on the fault: a wrong length is bad input, and another model is a model mismatch.
    throw new (makerSha256 === sha256 ? IndexInputError : IndexModelError)(
      `Expected an embedding of ${dimension} numbers by model ${sha256.slice(0, 12)}, got one ${given}. Embed the image with the index's model.`,
    );
  }
  let squares = 0;
  for (let at = 0; at < dimension; at++) {
    const value = vector[at];
    squares += typeof value === 'number' ? value * value : NaN;
  }
  if (!(squares > 0 && squares < Infinity)) {
    throw new IndexInputError('Expected an embedding of finite numbers that are not all 0.');
  }
  const [unit, length] = [new Float32Array(dimension), Math.sqrt(squares)];
  for (let at = 0; at < dimension; at++) unit[at] = (vector[at] as number) / length;
  return unit;
}

/**
 * Copies bytes, pixels and vectors, because a caller may fill its buffer again as soon as the call has returned. Raw
 * pixels become a PPM or PGM file, which is only a header more. Anything else is returned as it is. @throws IndexError
 */
export function snapshotOf<Input extends Query | undefined>(input: Input): Input;
export function snapshotOf(input: unknown): unknown {
  if (types.isUint8Array(input)) return Buffer.from(input);
  if (types.isAnyArrayBuffer(input)) return Buffer.from(new Uint8Array(input));
  if (isRecord(input) && 'data' in input) return netpbmFile(input as unknown as RawImage);
  if (!isVector(input as Query)) return input;
  const [copy, maker] = [(input as Float32Array).slice(), modelOfEmbedding.get(input as Float32Array)];
  return maker === undefined ? copy : markEmbedding(copy, maker);
}

/** Takes the {@link snapshotOf} all that items hold. What is no list of items is left to the enroller's check. */
export function snapshotsOf(items: readonly NewItem[]): readonly NewItem[] {
  if (!Array.isArray(items as unknown)) return items;
  return items.map((item) => {
    if (!isRecord(item)) return item;
    const { image, vector, box } = item;
    return { ...item, image: snapshotOf(image), vector: snapshotOf(vector), box: snapshotOf(box) };
  });
}

function netpbmFile({ data, width, height, channels }: RawImage): Buffer {
  const isBytes = types.isUint8Array(data) || types.isUint8ClampedArray(data);
  const isShape = [width, height].every((side) => Number.isInteger(side) && side > 0) && [1, 3].includes(channels);
  if (!isBytes || !isShape || data.length !== width * height * channels) {
    throw new IndexInputError(
      `Expected raw pixels as { data, width, height, channels }, with 1 or 3 channels and a byte for each value, got ${isBytes ? data.length : 'no'} bytes for ${readable(`${width} × ${height} × ${channels}`, 60)}. Leave out any alpha channel and padding.`,
    );
  }
  const header = Buffer.from(`${channels === 3 ? 'P6' : 'P5'} ${width} ${height} 255\n`);
  return Buffer.concat([header, new Uint8Array(data.buffer, data.byteOffset, data.length)]);
}

export function pathOf(image: ImageSource): string | null {
  if (isInstance(image, URL) && image.protocol === 'file:') return fileURLToPath(image);
  return typeof image === 'string' ? image : null;
}

/**
 * @param reads - With it, a file that the disk withholds may be skipped, which is an IndexError too.
 * @throws IndexError if it is no image file, or cannot be read; DiskFaultError
 */
export async function imageBytes(image: ImageSource, reads?: ImageReads): Promise<Buffer> {
  if (isInstance(image, Uint8Array)) return Buffer.from(image.buffer, image.byteOffset, image.byteLength);
  if (isInstance(image, Blob)) return Buffer.from(await image.arrayBuffer());
  const path = pathOf(image);
  if (path === null) throw invalid('an image as a path, bytes or raw pixels, or a vector', image);
  const read = async (): Promise<Buffer> => {
    const stats = await stat(path);
    if (!stats.isFile()) throw new Error('it is not a file');
    if (stats.size > MAX_IMAGE_BYTES) throw new Error(`it is larger than ${formatBytes(MAX_IMAGE_BYTES)}`);
    return await readFile(path);
  };
  try {
    return await (reads?.readOrSkip({ kind: 'file', path }, read, probeImage) ?? retryRead(path, read));
  } catch (cause) {
    throwIfStorageFault(cause);
    throw new IndexInputError(`Cannot read the image ${readable(path, 500)}: ${messageOf(cause)}`, { cause });
  }
}

/** Returns an image file's bytes, or null if it is gone or was skipped. @throws DiskFaultError */
export async function maybeImageBytes(path: string, reads?: ImageReads): Promise<Buffer | null> {
  return (await imageBytes(path, reads).catch(throwIfStorageFault)) ?? null;
}

/** Returns the label in NFC, since macOS and keyboards spell the same accented letter differently. @throws IndexError */
export function checkedLabel(label: unknown): string {
  const isText = typeof label === 'string' && label.trim() !== '' && !/[\p{Cc}\p{Cs}]/u.test(label);
  if (isText && label.length <= MAX_LABEL_CHARACTERS) return label.normalize('NFC');
  throw invalid(`a label of 1 to ${MAX_LABEL_CHARACTERS} printable characters`, label);
}

/** Returns the metadata as it will be read back. @throws IndexError */
export function checkedMetadata(metadata: unknown = {}): Record<string, unknown> {
  const expected = `metadata that is a JSON object of at most ${formatCount(MAX_METADATA_BYTES)} bytes`;
  let json: string;
  try {
    json = JSON.stringify(metadata);
  } catch {
    throw invalid(expected, metadata);
  }
  const isPlain = isRecord(metadata) && !(isInstance(metadata, Map) || isInstance(metadata, Set));
  const copy: unknown = isPlain && Buffer.byteLength(json) <= MAX_METADATA_BYTES ? JSON.parse(json) : null;
  if (isRecord(copy)) return copy;
  throw invalid(expected, metadata);
}

/** Refuses unknown keys, so that a misspelt option is not silently ignored. @throws IndexError */
export function checkedKeys<Options extends object>(options: Options, ...keys: (keyof Options & string)[]): Options {
  const expected = `an object with only ${keys.join(', ')}`;
  if (!isRecord(options)) throw invalid(expected, options);
  const other = Object.keys(options).find((key) => !(keys as string[]).includes(key));
  if (other !== undefined) throw invalid(expected, other);
  return options;
}

/** @throws IndexError */
export function checkedInteger(name: string, value: unknown, min: number): number {
  if (typeof value === 'number' && Number.isSafeInteger(value) && value >= min) return value;
  throw invalid(`${name} to be an integer of at least ${min}`, value);
}

/** @throws IndexError */
export function checkedIds(ids: number | readonly number[]): number[] {
  return [ids].flat().map((id) => checkedInteger('an id', id, 1));
}

/** @throws IndexError */
export function checkedChange(change: ItemChange): ItemChange {
  const { id, label, path, movedFrom, keepImage } = checkedKeys(
    change,
    'id',
    'label',
    'path',
    'movedFrom',
    'keepImage',
  );
  if (path !== undefined && typeof path !== 'string') throw invalid('a path', path);
  return {
    id: checkedInteger('an id', id, 1),
    label: label === undefined ? label : checkedLabel(label),
    path: path === undefined ? path : resolve(path),
    movedFrom: movedFrom === undefined ? movedFrom : checkedLabel(movedFrom),
    keepImage,
  };
}

/** Returns a copy of a box, whose sides must be longer than `minSide`. @throws IndexError */
export function checkedBox(value: unknown, minSide = 1): number[] {
  const box = Array.isArray(value) || types.isTypedArray(value) ? [...(value as Iterable<number>)] : [];
  const [left = 0, top = 0, right = 0, bottom = 0] = box;
  if (box.length === 4 && box.every(Number.isFinite) && Math.min(right - left, bottom - top) > minSide) return box;
  throw invalid('a box as left, top, right and bottom in pixels, such as [40, 10, 140, 130]', box.join() || value);
}

/** Accepts empty boxes too, which a detector makes when it clips one to the frame. @throws IndexError */
export function checkedBoxes(value: unknown): number[][] {
  if (Array.isArray(value)) return value.map((box) => checkedBox(box, -Number.EPSILON));
  throw invalid('a list of boxes, such as [[40, 10, 140, 130]]', value);
}

/** @throws IndexError */
export function checkedThreshold(value: unknown): number {
  if (typeof value === 'number' && Math.abs(value) <= 1) return value;
  throw invalid('a threshold from -1 to 1', value);
}

/** @throws IndexError */
export function checkedRate(value: unknown): number {
  if (typeof value === 'number' && value > 0 && value < 1) return value;
  throw invalid('a false identification rate between 0 and 1, such as 0.01', value);
}

function invalid(expected: string, value: unknown): IndexError {
  const plain = typeof value === 'object' && value !== null ? Object.prototype.toString.call(value) : String(value);
  const text = typeof value === 'string' ? `'${plain}'` : plain;
  return new IndexInputError(`Expected ${expected}, got ${readable(text, 60)}.`);
}
