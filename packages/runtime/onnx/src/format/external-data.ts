import { existsSync } from 'node:fs';
import { open, realpath, stat } from 'node:fs/promises';
import { basename, dirname, join } from 'node:path';
import { isCount, numElements, readable } from '@circlet/common';
import type { onnx } from '../../generated/onnx.js';
import { shapeOf } from './tensor-proto.ts';

/** The widest element types, float64 and int64, have this many bytes. */
const MAX_VALUE_BYTES = 8;

/**
 * Reads a tensor's external data, which `torch.onnx.export` writes to a second file since PyTorch 2.9. Only the folder
 * of the ONNX file at `path` is searched, whatever location the tensor names.
 */
export async function externalBytes(
  path: string,
  tensor: onnx.TensorProto.$Properties,
  fetchBeside?: (name: string) => Promise<unknown>,
): Promise<{ readonly bytes: Uint8Array; readonly dataPath: string }> {
  const { name, externalData } = tensor;
  const fields = new Map((externalData ?? []).map(({ key, value }) => [key, value ?? '']));
  const location = fields.get('location') ?? '';
  const what = `tensor ${readable(name ?? '', 100)} has its values in ${readable(location, 100) || 'another file'}`;
  if (location === '' || location === '..' || location !== basename(location)) {
    throw new Error(`${what}, expected a file in the same folder`);
  }
  await fetchBeside?.(location);
  // If `path` is a symlink, the Hugging Face cache has the data beside the link, and a user has it beside the target.
  const beside = join(dirname(path), location);
  const dataPath = existsSync(beside) ? beside : join(dirname(await realpath(path)), location);
  const stats = await stat(dataPath).catch(() => null);
  if (stats?.isFile() !== true) throw new Error(`${what}, which is not there: keep both files in one folder`);
  const offset = Number(fields.get('offset') ?? 0);
  const length = Number(fields.get('length') ?? stats.size - offset);
  if (!isCount(offset) || !isCount(length) || offset + length > stats.size) {
    throw new Error(`${what}, beyond the end of its ${stats.size} bytes`);
  }
  const shape = shapeOf(tensor);
  if (length > MAX_VALUE_BYTES * numElements(shape)) {
    throw new Error(`${what}, ${length} bytes for a shape of [${shape.join(', ')}]`);
  }
  const bytes = new Uint8Array(length);
  const file = await open(dataPath, 'r');
  try {
    for (let done = 0; done < length;) {
      const { bytesRead } = await file.read(bytes, done, length - done, offset + done);
      if (bytesRead === 0) throw new Error(`${what}, which was truncated while it was read`);
      done += bytesRead;
    }
  } finally {
    await file.close();
  }
  return { bytes, dataPath };
}
