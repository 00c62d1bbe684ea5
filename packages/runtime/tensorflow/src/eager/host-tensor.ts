import { isInstance } from '@circlet/common/internal/realms';
import type { CApi, Pointer } from '../c-api/declarations.ts';
import { copyMemory, viewMemory } from '../c-api/foreign-memory.ts';
import { bytesPerElement, DT, numElements, toDims } from '../dtypes.ts';
import type { TensorValues } from '../native-binding.ts';

/** sizeof(TF_TString), tensorflow/c/tf_tstring.h. */
const STRING_BYTES = 24;

function tensorShape(api: CApi, tensor: Pointer): number[] {
  return Array.from({ length: api.TF_NumDims(tensor) }, (_, index) => Number(api.TF_Dim(tensor, index)));
}

/** Copies values into a new TF_Tensor, which the caller deletes. */
export function newHostTensor(api: CApi, shape: readonly number[], dtype: number, values: TensorValues): Pointer {
  if (dtype === DT.STRING) {
    return newStringTensor(api, shape, values as readonly Uint8Array[]);
  }
  const count = numElements(shape);
  const length = count * bytesPerElement(dtype);
  const tensor = api.TF_AllocateTensor(dtype, toDims(shape), shape.length, length);
  if (length > 0) {
    const source = toElementArray(dtype, values, count);
    const address = api.TF_TensorData(tensor);
    // `copyMemory` checks no bounds.
    if (address === null || source.byteLength < length) {
      api.TF_DeleteTensor(tensor);
      const fault = address === null ? 'could not be allocated' : `got only ${source.length} values`;
      throw new RangeError(`a tensor of shape [${shape.join(', ')}] ${fault}`);
    }
    copyMemory(address, source, length);
  }
  return tensor;
}

type ElementArray = Float32Array | Float64Array | Int32Array | BigInt64Array | Uint8Array;

function toElementArray(dtype: number, values: TensorValues, count: number): ElementArray {
  const numbers = values as ArrayLike<number>;
  switch (dtype) {
    case DT.FLOAT:
    case DT.COMPLEX64: // The real and imaginary parts are interleaved.
      return isInstance(values, Float32Array) ? values : Float32Array.from(numbers);
    case DT.INT32:
      return isInstance(values, Int32Array) ? values : Int32Array.from(numbers);
    case DT.INT64:
      // tfjs-node passes an int64 as pairs of int32 halves, or as one int32 per element.
      if (isInstance(values, BigInt64Array)) {
        return values;
      }
      if (isInstance(values, Int32Array) && values.length === 2 * count) {
        return new BigInt64Array(values.slice().buffer);
      }
      return BigInt64Array.from(Array.from(numbers).slice(0, count), BigInt);
    default:
      return isInstance(values, Uint8Array) ? values : Uint8Array.from(numbers);
  }
}

function newStringTensor(api: CApi, shape: readonly number[], values: readonly Uint8Array[]): Pointer {
  const count = numElements(shape);
  const tensor = api.TF_AllocateTensor(DT.STRING, toDims(shape), shape.length, count * STRING_BYTES);
  const base = api.TF_TensorData(tensor);
  for (let index = 0; index < count && base !== null; index++) {
    const address = base + BigInt(index * STRING_BYTES);
    const value = values[index] ?? new Uint8Array(0);
    api.TF_StringInit(address);
    api.TF_StringCopy(address, value, value.length);
  }
  return tensor;
}

/** Copies a TF_Tensor's values into a typed array of its element type, or into one byte array for each string. */
export function readHostTensor(
  api: CApi,
  tensor: Pointer,
): Float32Array | Int32Array | Uint8Array | BigInt64Array | Uint8Array[] {
  const dtype = api.TF_TensorType(tensor);
  if (dtype === DT.STRING) {
    return readStrings(api, tensor);
  }
  const copy = new ArrayBuffer(Number(api.TF_TensorByteSize(tensor)));
  if (copy.byteLength > 0) copyMemory(copy, api.TF_TensorData(tensor) as Pointer, copy.byteLength);
  switch (dtype) {
    case DT.FLOAT:
    case DT.COMPLEX64:
      return new Float32Array(copy);
    case DT.INT32:
      return new Int32Array(copy);
    case DT.INT64:
      return new BigInt64Array(copy);
    default:
      return new Uint8Array(copy);
  }
}

function readStrings(api: CApi, tensor: Pointer): Uint8Array[] {
  const base = api.TF_TensorData(tensor);
  const count = numElements(tensorShape(api, tensor));
  return Array.from({ length: base === null ? 0 : count }, (_, index) => {
    const address = (base ?? 0n) + BigInt(index * STRING_BYTES);
    const length = Number(api.TF_StringGetSize(address));
    const data = api.TF_StringGetDataPointer(address);
    return new Uint8Array(viewMemory(data, length)).slice();
  });
}
