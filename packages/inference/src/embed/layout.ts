import { WorkerUsageError } from '@circlet/common';
import { NPY_HEADER_BYTES, npyHeader } from './npy.ts';
import { SAFETENSORS_HEADER_BYTES, safetensorsHeader } from './safetensors.ts';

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
