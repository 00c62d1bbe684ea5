import { isCount, isRecord, numElements } from '@circlet/common';
import { CheckpointContentError, CheckpointDamagedError } from './errors.ts';

/** This is a tensor in memory, in row-major order. */
export interface NamedTensor {
  readonly shape: readonly number[];
  readonly values: Float32Array;
}

export type TensorMap = ReadonlyMap<string, NamedTensor>;

/** This is a tensor to be written. Its values are in memory, or are streamed in chunks when the writer reaches it. */
export interface TensorSource {
  readonly shape: readonly number[];
  readonly values: Float32Array | AsyncIterable<Float32Array>;
}

export type TensorSources = ReadonlyMap<string, TensorSource>;

export interface TensorEntry {
  readonly name: string;
  readonly dtype: string;
  readonly shape: readonly number[];
  /** The offsets are in bytes from the end of the header. */
  readonly begin: number;
  readonly end: number;
}

export interface SafetensorsHeader {
  /** The entries are in file order. */
  readonly entries: readonly TensorEntry[];
  readonly metadata: Readonly<Record<string, string>>;
}

/** This maps each supported dtype to its bytes per value. */
const DTYPE_BYTES: Readonly<Record<string, number>> = {
  F64: 8,
  I64: 8,
  F32: 4,
  I32: 4,
  F16: 2,
  BF16: 2,
  I16: 2,
  I8: 1,
  U8: 1,
  BOOL: 1,
};

/**
 * Encodes a safetensors header: a little-endian u64 length, then that much JSON, padded with spaces so that the data
 * starts at a multiple of 8. Tensors are sorted by the UTF-8 bytes of their names, so the file equals that of the
 * Python library.
 * @throws CheckpointContentError for the reserved name `__metadata__`
 */
export function encodeHeader(
  path: string,
  tensors: TensorSources,
  metadata: Readonly<Record<string, string>>,
): { readonly bytes: Uint8Array; readonly order: readonly string[] } {
  const order = fileOrder(tensors.keys());
  let begin = 0;
  const parts = Object.keys(metadata).length === 0 ? [] : [`"__metadata__":${JSON.stringify(metadata)}`];
  for (const name of order) {
    const { shape } = tensors.get(name) as TensorSource;
    if (name === '__metadata__') throw new CheckpointContentError(path, 'no tensor may be called __metadata__');
    const end = begin + Float32Array.BYTES_PER_ELEMENT * numElements(shape);
    parts.push(
      `${JSON.stringify(name)}:{"dtype":"F32","shape":${JSON.stringify(shape)},"data_offsets":[${begin},${end}]}`,
    );
    begin = end;
  }
  return { bytes: frameHeader(`{${parts.join(',')}}`), order };
}

/** Puts the length before a header's JSON, and the padding behind it. */
export function frameHeader(text: string): Uint8Array {
  const json = Buffer.from(text);
  const padded = Math.ceil(json.length / 8) * 8;
  const bytes = new Uint8Array(8 + padded).fill(' '.charCodeAt(0));
  new DataView(bytes.buffer).setBigUint64(0, BigInt(padded), true);
  bytes.set(json, 8);
  return bytes;
}

/** Sorts tensor names into the order in which they are written. */
export function fileOrder(names: Iterable<string>): string[] {
  return [...names].sort((a, b) => Buffer.compare(Buffer.from(a), Buffer.from(b)));
}

/**
 * Parses and validates a header's JSON. The byte ranges must start at 0, have no gaps or overlaps, end with the file,
 * and match their shapes.
 * @param dataBytes The number of bytes in the file after the header.
 * @throws CheckpointDamagedError that names the first violated rule
 */
export function decodeHeader(path: string, json: Uint8Array, dataBytes: number): SafetensorsHeader {
  const damaged = (problem: string, cause?: unknown): CheckpointDamagedError =>
    new CheckpointDamagedError(path, problem, { cause });
  let header: unknown;
  try {
    header = JSON.parse(new TextDecoder('utf-8', { fatal: true }).decode(json));
  } catch (error) {
    throw damaged('its header is not valid JSON', error);
  }
  if (json[0] !== '{'.charCodeAt(0) || !isRecord(header)) throw damaged('its header is not a JSON object');
  const { metadata, entries } = parseEntries(header, damaged);
  entries.sort((a, b) => a.begin - b.begin || a.end - b.end);
  let nextOffset = 0;
  for (const { name, dtype, shape, begin, end } of entries) {
    if (begin !== nextOffset)
      throw damaged(`tensor ${name} should begin at byte ${nextOffset}, its header says ${begin}`);
    const bytesPerValue = DTYPE_BYTES[dtype];
    if (bytesPerValue === undefined) throw damaged(`tensor ${name} has the unsupported dtype ${dtype}`);
    const bytes = bytesPerValue * numElements(shape);
    if (end - begin !== bytes) {
      throw damaged(
        `tensor ${name} of shape [${shape.join(', ')}] needs ${bytes} bytes, its header says ${end - begin}`,
      );
    }
    nextOffset = end;
  }
  if (nextOffset !== dataBytes)
    throw damaged(`its tensors need ${nextOffset} bytes behind the header, there are ${dataBytes}`);
  return { entries, metadata };
}

function parseEntries(
  header: Record<string, unknown>,
  damaged: (problem: string) => Error,
): { metadata: Record<string, string>; entries: TensorEntry[] } {
  const entries: TensorEntry[] = [];
  let metadata: Record<string, string> = {};
  for (const [name, value] of Object.entries(header)) {
    if (name === '__metadata__') {
      if (!isRecord(value) || !Object.values(value).every((text) => typeof text === 'string')) {
        throw damaged('its metadata has a value that is not a string');
      }
      metadata = value as Record<string, string>;
      continue;
    }
    const { dtype, shape, data_offsets: offsets } = isRecord(value) ? value : {};
    if (typeof dtype !== 'string' || !isCounts(shape) || !isCounts(offsets) || offsets.length !== 2) {
      throw damaged(`its header describes tensor ${name} without dtype, shape and offsets`);
    }
    entries.push({ name, dtype, shape, begin: offsets[0] as number, end: offsets[1] as number });
  }
  return { metadata, entries };
}

function isCounts(value: unknown): value is number[] {
  return Array.isArray(value) && value.every(isCount);
}
