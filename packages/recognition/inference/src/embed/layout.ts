import { WorkerUsageError } from '@circlet/common';

// Shapes: B = rows of a block, D = dimension.

/** The format of an embeddings file, which its extension selects. */
export type LayoutName = 'npy' | 'safetensors' | 'jsonl';

/** The image of one row. */
export interface EmbeddedItem {
  /** The image's index in the data set. */
  readonly item: number;
  readonly id: string;
  readonly class: string;
  /** The image's `imageDigest`, by which an update finds its row. */
  readonly digest?: string | undefined;
}

export interface Layout {
  /** The size of the header before the first row. */
  readonly headerBytes: number;
  /** Returns the header. Formats without room for `metadata` ignore it. */
  header(rows: number, dimension: number, metadata: Readonly<Record<string, string>>): Buffer;
  /** Returns the bytes of these images' rows. */
  encode(items: readonly EmbeddedItem[], rows_BD: Float32Array): Uint8Array;
}

/** The header has a fixed size, so that the number of rows can be written last. */
const SAFETENSORS_HEADER_BYTES = 1024;

/**
 * The header of NumPy's file format, version 1.0 (numpy/lib/format.py), has the magic, version, length, and a Python
 * dictionary padded to a multiple of 64 bytes. Its size is fixed here, so that the number of rows can be written last.
 */
const NPY_HEADER_BYTES = 128;

const NPY_MAGIC = Buffer.from('\x93NUMPY', 'latin1');

export const LAYOUTS: Readonly<Record<LayoutName, Layout>> = {
  npy: { headerBytes: NPY_HEADER_BYTES, header: npyHeader, encode: bytesOf },
  safetensors: { headerBytes: SAFETENSORS_HEADER_BYTES, header: safetensorsHeader, encode: bytesOf },
  jsonl: { headerBytes: 0, header: () => Buffer.alloc(0), encode: jsonLines },
};

/** @throws WorkerUsageError */
export function layoutOf(output: string): LayoutName {
  const layout = maybeLayoutOf(output);
  if (layout !== null) return layout;
  throw new WorkerUsageError(`--output: expected a name that ends in .npy, .safetensors or .jsonl, got '${output}'`);
}

/** Returns the format of a path's extension, or null if it is not that of an embeddings file. */
export function maybeLayoutOf(path: string): LayoutName | null {
  return (/\.(npy|safetensors|jsonl)$/.exec(path)?.[1] ?? null) as LayoutName | null;
}

/** Returns the raw bytes. All supported machines are little-endian, as the formats are. */
function bytesOf(_items: readonly EmbeddedItem[], rows_BD: Float32Array): Uint8Array {
  return new Uint8Array(rows_BD.buffer, rows_BD.byteOffset, rows_BD.byteLength);
}

function jsonLines(items: readonly EmbeddedItem[], rows_BD: Float32Array): Uint8Array {
  const dimension = rows_BD.length / Math.max(1, items.length);
  const lines = items.map((item, row) => {
    const values = rows_BD.subarray(row * dimension, (row + 1) * dimension);
    // Nine digits restore every float32 exactly.
    const embedding = Array.from(values, (value) => Number(value.toPrecision(9)));
    return `${JSON.stringify({ ...item, embedding })}\n`;
  });
  return Buffer.from(lines.join(''));
}

/** Returns the header of a row-major float32 array of shape [rows, dimension]. */
export function npyHeader(rows: number, dimension: number): Buffer {
  const text = `{'descr': '<f4', 'fortran_order': False, 'shape': (${rows}, ${dimension}), }`;
  const start = NPY_MAGIC.length + 4;
  const bytes = Buffer.alloc(NPY_HEADER_BYTES, ' ');
  NPY_MAGIC.copy(bytes);
  bytes.writeUInt8(1, NPY_MAGIC.length);
  bytes.writeUInt8(0, NPY_MAGIC.length + 1);
  bytes.writeUInt16LE(NPY_HEADER_BYTES - start, NPY_MAGIC.length + 2);
  bytes.write(text, start, 'latin1');
  bytes.write('\n', NPY_HEADER_BYTES - 1, 'latin1');
  return bytes;
}

/** Returns the header of one float32 tensor [rows, dimension]: the JSON's length, then the space-padded JSON. */
function safetensorsHeader(rows: number, dimension: number, metadata: Readonly<Record<string, string>>): Buffer {
  const tensor = { dtype: 'F32', shape: [rows, dimension], data_offsets: [0, 4 * rows * dimension] };
  const bytes = Buffer.alloc(SAFETENSORS_HEADER_BYTES, ' ');
  bytes.writeBigUInt64LE(BigInt(SAFETENSORS_HEADER_BYTES - 8));
  bytes.write(JSON.stringify({ __metadata__: metadata, embeddings: tensor }), 8);
  return bytes;
}
