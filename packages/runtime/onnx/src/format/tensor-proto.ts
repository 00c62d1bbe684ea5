// Decodes TensorProto, ONNX's stored tensor. Its values are either bytes in `rawData`, or numbers in one of the lists
// `floatData`, `doubleData`, `int32Data` and `int64Data`. Without `withValues`, only the shape and type are decoded.
import type { OnnxTensor } from '../graph.ts';
import { decodeValues, type NamedTensor } from '@circlet/checkpoint';
import { numElements, readable } from '@circlet/common';
import type { onnx } from '../../generated/onnx.js';
import { MAX_TENSOR_RANK } from '../limits.ts';

/** Maps TensorProto.DataType to the safetensors dtype and the bytes per element. */
const DTYPES: Readonly<Record<number, readonly [dtype: string, bytes: number]>> = {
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
const FLOATS = [...HALVES, 'F32', 'F64'];

/** Decodes an ONNX tensor to float32, from whichever of its fields holds the values. */
export function decodeTensor(tensor: onnx.TensorProto.$Properties, withValues: boolean = true): NamedTensor {
  const shape = shapeOf(tensor);
  const name = readable(tensor.name ?? '', 100);
  if (shape.length > MAX_TENSOR_RANK || !shape.every((side) => Number.isSafeInteger(side) && side >= 0)) {
    throw new Error(`tensor ${name} has an invalid shape`);
  }
  const [dtype, bytes] = DTYPES[tensor.dataType ?? 0] ?? [];
  if (dtype === undefined || bytes === undefined) {
    throw new Error(`tensor ${name} has the unsupported data type ${tensor.dataType}`);
  }
  if (!withValues) return { shape, values: new Float32Array(0) };
  const numValues = numElements(shape);
  const numRawBytes = tensor.rawData?.length ?? 0;
  if (numRawBytes > 0 && numRawBytes !== numValues * bytes) {
    throw new Error(`tensor ${name} of shape [${shape.join(', ')}] has ${numRawBytes} bytes`);
  }
  const values = floatValues(tensor, dtype);
  if (values.length !== numValues) {
    throw new Error(`tensor ${name} of shape [${shape.join(', ')}] has ${values.length} values`);
  }
  return { shape, values };
}

function floatValues(tensor: onnx.TensorProto.$Properties, dtype: string): Float32Array {
  const { rawData, floatData, int32Data, int64Data, doubleData } = tensor;
  if (rawData != null && rawData.length > 0) return decodeValues(dtype, new Uint8Array(rawData));
  if (HALVES.includes(dtype)) return decodeValues(dtype, new Uint8Array(Uint16Array.from(int32Data ?? []).buffer));
  const filledField = [floatData, int32Data, int64Data, doubleData].find((data) => data != null && data.length > 0);
  return Float32Array.from(filledField ?? [], Number);
}

/** Decodes a tensor to one of the interpreter's three types: float32, bool or int32. */
export function typedTensor(tensor: onnx.TensorProto.$Properties, withValues: boolean = true): OnnxTensor {
  const { shape, values } = decodeTensor(tensor, withValues);
  const [dtype = ''] = DTYPES[tensor.dataType ?? 0] ?? [];
  if (FLOATS.includes(dtype)) return { dtype: 'float32', shape, values };
  if (dtype === 'BOOL') return { dtype: 'bool', shape, values: Uint8Array.from(values) };
  // float32 has rounded the integers above 2^24, so the types that can hold them are read again.
  const isWide = dtype === 'I32' || dtype === 'I64';
  const integers = isWide ? exactIntegers(tensor, dtype, values.length) : undefined;
  return { dtype: 'int32', shape, values: Int32Array.from<unknown>(integers ?? values, clampToInt32) };
}

/** Returns the field that holds all `count` integers of a tensor. */
function exactIntegers(
  tensor: onnx.TensorProto.$Properties,
  dtype: 'I32' | 'I64',
  count: number,
): ArrayLike<unknown> | null | undefined {
  // The bytes are copied, because a typed array needs an aligned buffer.
  const { buffer } = new Uint8Array(tensor.rawData ?? []);
  const raw = dtype === 'I64' ? new BigInt64Array(buffer) : new Int32Array(buffer);
  return [raw, tensor.int64Data, tensor.int32Data].find((field) => field?.length === count);
}

function clampToInt32(integer: unknown): number {
  return Math.max(-(2 ** 31), Math.min(2 ** 31 - 1, Number(integer)));
}

/** Returns a tensor's shape as numbers. protobufjs decodes int64 as objects if the package `long` is installed. */
export function shapeOf({ dims }: onnx.TensorProto.$Properties): number[] {
  return Array.from(dims ?? [], Number);
}

/** Tells whether a tensor holds its values. Circlet stores a graph without those of the weights that it trains. */
export function hasValues(tensor: onnx.TensorProto.$Properties): boolean {
  const { rawData, floatData, int32Data, int64Data, doubleData } = tensor;
  const fields = [rawData, floatData, int32Data, int64Data, doubleData];
  return numElements(shapeOf(tensor)) === 0 || fields.some((data) => data?.length);
}
