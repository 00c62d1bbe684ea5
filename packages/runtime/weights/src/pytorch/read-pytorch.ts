import { decodeValues, type NamedTensor, type TensorMap } from '@circlet/checkpoint';
import { numElements } from '@circlet/common';
import { WeightsFormatError } from '../errors.ts';
import { assertWithinLimits } from '../weight-limits.ts';
import { type CheckpointEntry, stateDictIn } from './state-dict.ts';
import { FORMAT, withStateDictRemedy, type TorchFile } from './torch-file.ts';
import type { TorchTensor } from './torch-names.ts';

/**
 * Reads a network's tensors from a file of `torch.save`. The pickle is interpreted as data: nothing is executed, and
 * other objects are skipped.
 *
 * @param open The reader for the file's format, zip or legacy.
 * @returns The tensors, and in `entry` the keys under which the checkpoint holds them.
 * @throws WeightsFormatError, WeightsUnsupportedError
 */
export async function readPytorch(
  path: string,
  open: (path: string) => Promise<TorchFile>,
): Promise<{ readonly tensors: TensorMap; readonly entry: CheckpointEntry }> {
  await using file = await open(path);
  const { tensors, ...entry } = withStateDictRemedy(path, () => stateDictIn(file.value));
  assertWithinLimits(path, FORMAT, tensors.values());
  const read = new Map<string, NamedTensor>();
  // A tensor is a view of a storage. Consecutive tensors may share one, so the last storage is cached.
  let cachedStorage: { readonly key: string; readonly values: Float32Array } | undefined;
  for (const [name, tensor] of tensors) {
    const { key, dtype, bytesPerValue, numValues } = tensor.storage;
    if (cachedStorage?.key !== key) {
      const found = file.sizeOf(key);
      const expected = numValues * bytesPerValue;
      if (found !== expected) {
        const actual = found === null ? 'is missing' : `has ${found}`;
        throw new WeightsFormatError(
          path,
          FORMAT,
          `${name} needs ${expected} bytes in storage ${key}, which ${actual}`,
        );
      }
      cachedStorage = { key, values: decodeValues(dtype as string, await file.read(key)) };
    }
    read.set(name, { shape: tensor.shape, values: valuesOf(tensor, cachedStorage.values) });
  }
  return { tensors: read, entry };
}

/** Copies a strided tensor's values in row-major order, like `contiguous()`. */
function valuesOf({ offset, shape, strides }: TorchTensor, storage: Float32Array): Float32Array {
  const numValues = numElements(shape);
  let contiguousStride = 1;
  let isContiguous = true;
  for (let axis = shape.length - 1; axis >= 0; axis -= 1) {
    const size = shape[axis] as number;
    isContiguous &&= size === 1 || strides[axis] === contiguousStride;
    contiguousStride *= size;
  }
  if (isContiguous) return storage.slice(offset, offset + numValues);
  const values = new Float32Array(numValues);
  const index = shape.map(() => 0);
  let storageIndex = offset;
  for (let i = 0; i < numValues; i += 1) {
    values[i] = storage[storageIndex] as number;
    // The index counts up with carry: for the shape [2, 3], [0, 2] is followed by [1, 0].
    for (let axis = shape.length - 1; axis >= 0; axis -= 1) {
      const stride = strides[axis] as number;
      index[axis] = (index[axis] as number) + 1;
      storageIndex += stride;
      if (index[axis] !== shape[axis]) break;
      storageIndex -= stride * (index[axis] as number);
      index[axis] = 0;
    }
  }
  return values;
}
