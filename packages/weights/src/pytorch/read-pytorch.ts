import { decodeValues, type NamedTensor, type TensorMap } from '@circlet/checkpoint';
import { numElements } from '@circlet/common';
import { WeightsFormatError } from '../errors.ts';
import { mustBeWithinLimits } from '../weight-limits.ts';
import { type CheckpointEntry, stateDictIn } from './state-dict.ts';
import { FORMAT, ofStateDict, type TorchFile } from './torch-file.ts';
import type { TorchTensor } from './torch-names.ts';

/**
 * The tensors of a network in a file that `torch.save` has written: a pickle, and the values beside it. The pickle is interpreted as
 * data: nothing is executed, and objects beside the weights are skipped.
 *
 * @param open by the layout of the file
 * @throws WeightsFormatError, WeightsUnsupportedError
 */
export async function readPytorch(
  path: string,
  open: (path: string) => Promise<TorchFile>,
): Promise<{ readonly tensors: TensorMap; readonly entry: CheckpointEntry }> {
  await using file = await open(path);
  const { tensors, ...entry } = ofStateDict(path, () => stateDictIn(file.value));
  mustBeWithinLimits(path, FORMAT, tensors.values());
  const read = new Map<string, NamedTensor>();
  let last: { readonly key: string; readonly values: Float32Array } | undefined;
  for (const [name, tensor] of tensors) {
    const { key, dtype, bytesPerValue, numValues } = tensor.storage;
    if (last?.key !== key) {
      const found = file.sizeOf(key);
      if (found !== numValues * bytesPerValue) {
        throw new WeightsFormatError(
          path,
          FORMAT,
          `${name} needs ${numValues * bytesPerValue} bytes in storage ${key}, which ${found === null ? 'is missing' : `has ${found}`}`,
        );
      }
      last = { key, values: decodeValues(dtype as string, await file.read(key)) };
    }
    read.set(name, { shape: tensor.shape, values: valuesOf(tensor, last.values) });
  }
  return { tensors: read, entry };
}

/** Row-major. */
function valuesOf({ offset, shape, strides }: TorchTensor, storage: Float32Array): Float32Array {
  const numValues = numElements(shape);
  let step = 1;
  let isContiguous = true;
  for (let axis = shape.length - 1; axis >= 0; axis -= 1) {
    const size = shape[axis] as number;
    isContiguous &&= size === 1 || strides[axis] === step;
    step *= size;
  }
  if (isContiguous) return storage.slice(offset, offset + numValues);
  const values = new Float32Array(numValues);
  const index = shape.map(() => 0);
  let at = offset;
  for (let i = 0; i < numValues; i += 1) {
    values[i] = storage[at] as number;
    for (let axis = shape.length - 1; axis >= 0; axis -= 1) {
      const stride = strides[axis] as number;
      index[axis] = (index[axis] as number) + 1;
      at += stride;
      if (index[axis] !== shape[axis]) break;
      at -= stride * (index[axis] as number);
      index[axis] = 0;
    }
  }
  return values;
}
