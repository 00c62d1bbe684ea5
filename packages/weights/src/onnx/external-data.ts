import { open, stat } from 'node:fs/promises';
import { basename, dirname, join } from 'node:path';
import { numElements, readable } from '@circlet/common';
import type { onnx } from '../../generated/onnx.js';
import { shapeOf } from './tensor-proto.ts';

/** Of float64 and int64. */
const MOST_VALUE_BYTES = 8;

/**
 * Values of a tensor that lie in a file beside the ONNX file, as `torch.onnx.export` puts them since PyTorch 2.9. No other folder is
 * looked into, whatever the file says. Source: onnx.proto, `external_data`.
 *
 * @param path of the ONNX file
 * @throws Error with a sentence
 */
export async function externalBytes(path: string, tensor: onnx.TensorProto.$Properties): Promise<Uint8Array> {
  const { name, externalData } = tensor;
  const told = new Map((externalData ?? []).map(({ key, value }) => [key, value ?? '']));
  const location = told.get('location') ?? '';
  const what = `tensor ${readable(name ?? '', 100)} has its values in ${readable(location, 100) || 'another file'}`;
  if (location === '' || location === '..' || location !== basename(location)) {
    throw new Error(`${what}, expected a file in the same folder`);
  }
  const beside = join(dirname(path), location);
  const stats = await stat(beside).catch(() => null);
  if (stats?.isFile() !== true) throw new Error(`${what}, which is not there: keep both files in one folder`);
  const offset = Number(told.get('offset') ?? 0);
  const length = Number(told.get('length') ?? stats.size - offset);
  if (!isCount(offset) || !isCount(length) || offset + length > stats.size) {
    throw new Error(`${what}, beyond the end of its ${stats.size} bytes`);
  }
  const shape = shapeOf(tensor);
  if (length > MOST_VALUE_BYTES * numElements(shape)) {
    throw new Error(`${what}, ${length} bytes for a shape of [${shape.join(', ')}]`);
  }
  const bytes = new Uint8Array(length);
  const file = await open(beside, 'r');
  try {
    for (let done = 0; done < length;) {
      const { bytesRead } = await file.read(bytes, done, length - done, offset + done);
      if (bytesRead === 0) throw new Error(`${what}, which was truncated while it was read`);
      done += bytesRead;
    }
  } finally {
    await file.close();
  }
  return bytes;
}

const isCount = (value: number): boolean => Number.isSafeInteger(value) && value >= 0;
