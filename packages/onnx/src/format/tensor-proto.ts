import type { OnnxTensor } from '../graph.ts';
import { decodeValues, type NamedTensor } from '@circlet/checkpoint';
import { numElements, readable } from '@circlet/common';
import type { onnx } from '../../generated/onnx.js';
import { MAX_TENSOR_RANK } from '../limits.ts';

/** Maps TensorProto.DataType to the safetensors dtype and the bytes per element. */
const KINDS: Readonly<Record<number, readonly [dtype: string, bytes: number]>> = {
  1: ['F32', 4],
  2: ['U8', 1],
  3: ['I8', 1],
  5: ['I16', 2],
  6: ['I32', 4],
  7: ['I64', 8],
  9: ['BOOL', 1],
  10: ['F16', 2],
  11: ['F64', 8],
  16: ['BF16', 2],
};

/** ONNX stores the bit patterns of these types in int32_data. */
const HALVES = ['F16', 'BF16'];

/** Decodes a tensor for the interpreter, which keeps integers and booleans apart. Integers saturate at 32 bits. */
export function typedTensor(tensor: onnx.TensorProto.$Properties, withValues: boolean = true): OnnxTensor {
  const { shape, values } = decodeTensor(tensor, withValues);
  const [kind = ''] = KINDS[tensor.dataType ?? 0] ?? [];
  if (kind.includes('F')) return { dtype: 'float32', shape, values };
  if (kind === 'BOOL') return { dtype: 'bool', shape, values: Uint8Array.from(values) };
  // float32 rounds integers above 2^24, so those of the wide types are read again.
  const { buffer } = new Uint8Array(tensor.rawData ?? []);
  let fromRaw: ArrayLike<number | bigint> = values;
  if (kind === 'I64') fromRaw = new BigInt64Array(buffer);
  if (kind === 'I32') fromRaw = new Int32Array(buffer);
  const exact = [fromRaw, tensor.int64Data, tensor.int32Data].find((data) => data?.length === values.length) ?? values;
  const saturated = (_: number, at: number): number => Math.max(-(2 ** 31), Math.min(2 ** 31 - 1, Number(exact[at])));
  return { dtype: 'int32', shape, values: Int32Array.from(values, saturated) };
}

/** Decodes an ONNX tensor to float32, from whichever of its fields holds the values. */
export function decodeTensor(tensor: onnx.TensorProto.$Properties, withValues: boolean = true): NamedTensor {
  const shape = shapeOf(tensor);
  const name = readable(tensor.name ?? '', 100);
  if (shape.length > MAX_TENSOR_RANK || !shape.every((side) => Number.isSafeInteger(side) && side >= 0)) {
    throw new Error(`tensor ${name} has an invalid shape`);
  }
  const [dtype, bytes] = KINDS[tensor.dataType ?? 0] ?? [];
  if (dtype === undefined || bytes === undefined) {
    throw new Error(`tensor ${name} has the unsupported data type ${tensor.dataType}`);
  }
  if (!withValues) return { shape, values: new Float32Array(0) };
  const numValues = numElements(shape);
  const values = valuesOf(tensor, dtype);
  if (values.length !== numValues) {
    throw new Error(`tensor ${name} of shape [${shape.join(', ')}] has ${values.length} values`);
  }
  return { shape, values };

  function valuesOf(
    { rawData, floatData, int32Data, int64Data, doubleData }: onnx.TensorProto.$Properties,
    kind: string,
  ): Float32Array {
    if (rawData != null && rawData.length > 0) {
      if (rawData.length !== numValues * (bytes as number)) {
        throw new Error(`tensor ${name} of shape [${shape.join(', ')}] has ${rawData.length} bytes`);
      }
      return decodeValues(kind, new Uint8Array(rawData));
    }
    if (HALVES.includes(kind)) return decodeValues(kind, new Uint8Array(Uint16Array.from(int32Data ?? []).buffer));
    const filledField = [floatData, int32Data, int64Data, doubleData].find((data) => data != null && data.length > 0);
    return Float32Array.from(filledField ?? [], Number);
  }
}

/** Returns a tensor's shape as numbers. protobufjs decodes int64 as objects if the package `long` is installed. */
export function shapeOf({ dims }: onnx.TensorProto.$Properties): number[] {
  return Array.from(dims ?? [], Number);
}

/** Tells whether a tensor holds its values. Circlet stores a graph without those of the weights that it trains. */
export function hasValues(tensor: onnx.TensorProto.$Properties): boolean {
  const { rawData, floatData, int32Data, int64Data } = tensor;
  return numElements(shapeOf(tensor)) === 0 || [rawData, floatData, int32Data, int64Data].some((data) => data?.length);
}
