import { closeSync, createReadStream, fstatSync, openSync, readSync } from 'node:fs';
import { commandLine, replaceFile } from '@circlet/common';
import { type Threshold, thresholdFromMetadata, thresholdMetadata } from '@circlet/common/threshold';
import { CheckpointDamagedError, CheckpointWriteError } from './errors.ts';
import { MAX_HEADER_BYTES } from './limits.ts';
import { decodeHeader, frameHeader } from './safetensors-header.ts';
import { writeChunks } from './safetensors-write.ts';

// A model's threshold is the cosine similarity from which two images count as the same. It is stored in the metadata of
// the safetensors header, so it cannot be separated from the weights that it belongs to.

/** Reads a model's threshold without reading its weights, or returns null if it has none. @throws CheckpointDamagedError */
export function readModelThreshold(path: string): Threshold | null {
  const { metadata } = readHeader(path);
  try {
    return thresholdFromMetadata(metadata);
  } catch (cause) {
    throw new CheckpointDamagedError(path, `its threshold cannot be read (${(cause as Error).message})`, { cause });
  }
}

/**
 * Adds or replaces a model's threshold. The file is replaced atomically, and its weights keep their bits.
 *
 * @throws CheckpointDamagedError, CheckpointWriteError
 */
export function writeModelThreshold(path: string, threshold: Threshold): Promise<void> {
  return writeModelMetadata(path, thresholdMetadata(threshold));
}

/** @throws CheckpointDamagedError */
export function readModelMetadata(path: string): Readonly<Record<string, string>> {
  return readHeader(path).metadata;
}

/** Adds or replaces entries of a model's metadata, as {@link writeModelThreshold} does. */
export async function writeModelMetadata(path: string, entries: Readonly<Record<string, string>>): Promise<void> {
  const { json, metadata } = readHeader(path);
  const __metadata__ = { ...metadata, ...entries };
  const header = frameHeader(JSON.stringify({ ...(JSON.parse(json.toString('utf8')) as object), __metadata__ }));
  async function* pieces(): AsyncGenerator<Uint8Array> {
    yield header;
    yield* createReadStream(path, { start: 8 + json.length, highWaterMark: 2 ** 20 });
  }
  try {
    await replaceFile(path, (partial) => writeChunks(partial, pieces));
  } catch (cause) {
    throw new CheckpointWriteError(path, cause);
  }
}

/** Tells the user how a model without a threshold gets one. */
export function missingThresholdHint(model: string): string {
  return (
    `This model has no threshold. Calibrate one with: ${commandLine('evaluate')} --model=${model} --save-threshold ` +
    '(add --data=PATH to use other labelled images than its held-out ones)'
  );
}

/** A safetensors file has the header's length in 8 bytes, then the header as JSON, and then the tensors. */
function readHeader(path: string): { readonly json: Buffer; readonly metadata: Readonly<Record<string, string>> } {
  const file = openSync(path, 'r');
  try {
    const { size } = fstatSync(file);
    const prefix = Buffer.alloc(8);
    readSync(file, prefix, 0, 8, 0);
    const length = Number(prefix.readBigUInt64LE());
    if (length > Math.min(MAX_HEADER_BYTES, size - 8)) {
      throw new CheckpointDamagedError(path, `its header should have ${length} bytes, the whole file has ${size}`);
    }
    const json = Buffer.alloc(length);
    readSync(file, json, 0, length, 8);
    return { json, metadata: decodeHeader(path, json, size - 8 - length).metadata };
  } finally {
    closeSync(file);
  }
}
