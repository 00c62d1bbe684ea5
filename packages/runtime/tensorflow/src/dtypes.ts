import type { ElementType } from './engine.ts';

export { numElements } from '@circlet/common/values';

/** The values of TensorFlow's TF_DataType (tensorflow/c/tf_datatype.h) that Circlet uses. */
export const DT = {
  FLOAT: 1,
  DOUBLE: 2,
  INT32: 3,
  UINT8: 4,
  STRING: 7,
  COMPLEX64: 8,
  INT64: 9,
  BOOL: 10,
  BFLOAT16: 14,
  HALF: 19,
  RESOURCE: 20,
} as const;

const BYTES_PER_ELEMENT: Readonly<Record<number, number>> = {
  [DT.FLOAT]: 4,
  [DT.DOUBLE]: 8,
  [DT.INT32]: 4,
  [DT.UINT8]: 1,
  [DT.COMPLEX64]: 8,
  [DT.INT64]: 8,
  [DT.BOOL]: 1,
  [DT.BFLOAT16]: 2,
  [DT.HALF]: 2,
};

/** Returns the size of one element. It throws for strings and resources, which have no fixed size. */
export function bytesPerElement(dtype: number): number {
  const bytes = BYTES_PER_ELEMENT[dtype];
  if (bytes === undefined) {
    throw new Error(`TensorFlow type ${dtype} has no fixed element size`);
  }
  return bytes;
}

export function toDims(shape: ArrayLike<number>): BigInt64Array {
  return BigInt64Array.from(shape, BigInt);
}

const ELEMENT_DTYPE: Readonly<Record<ElementType, number>> = {
  float32: DT.FLOAT,
  int32: DT.INT32,
  uint8: DT.UINT8,
  bool: DT.BOOL,
};

export function dtypeOf(type: ElementType): number {
  return ELEMENT_DTYPE[type];
}
