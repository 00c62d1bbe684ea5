import { DT } from './dtypes.ts';

/** The types of op attributes, numbered as in tfjs-node-gpu's native add-on, which this package replaces. */
export const ATTRIBUTE = {
  STRING: 0,
  INT: 1,
  FLOAT: 2,
  BOOL: 3,
  TYPE: 4,
  SHAPE: 5,
  RESOURCE: 6,
  /** Circlet adds this type for the name of a function. It works only in graphs. */
  FUNCTION: 7,
} as const;

export interface OpAttribute {
  readonly name: string;
  readonly type: number;
  readonly value: unknown;
}

export interface TensorMetadata {
  readonly id: number;
  readonly shape: number[];
  readonly dtype: number;
}

/** Tensor values as tfjs passes them. Strings arrive as arrays of UTF-8 bytes. */
export type TensorValues =
  Float32Array | Int32Array | Uint8Array | BigInt64Array | readonly Uint8Array[] | readonly number[];

/**
 * The four operations that tfjs's backend needs from native code. `EagerBinding` runs them at once, and `Trace` records
 * them in a graph. Tensor ids are small non-negative integers, because the backend treats them as int32.
 */
export interface TensorBinding {
  createTensor(shape: readonly number[], dtype: number, values: TensorValues): number;
  deleteTensor(id: number): void;
  tensorDataSync(id: number): TensorValues | string[];
  executeOp(
    name: string,
    attributes: readonly OpAttribute[],
    inputIds: readonly number[],
    numOutputs: number,
  ): TensorMetadata[];
}

/** The backend reads these constants from its binding. */
export const BINDING_CONSTANTS: Readonly<Record<string, number>> = {
  TF_FLOAT: DT.FLOAT,
  TF_INT32: DT.INT32,
  TF_INT64: DT.INT64,
  TF_BOOL: DT.BOOL,
  TF_COMPLEX64: DT.COMPLEX64,
  TF_STRING: DT.STRING,
  TF_RESOURCE: DT.RESOURCE,
  TF_UINT8: DT.UINT8,
  TF_ATTR_STRING: ATTRIBUTE.STRING,
  TF_ATTR_INT: ATTRIBUTE.INT,
  TF_ATTR_FLOAT: ATTRIBUTE.FLOAT,
  TF_ATTR_BOOL: ATTRIBUTE.BOOL,
  TF_ATTR_TYPE: ATTRIBUTE.TYPE,
  TF_ATTR_SHAPE: ATTRIBUTE.SHAPE,
  TF_ATTR_RESOURCE: ATTRIBUTE.RESOURCE,
};

/** Returns how many leading inputs form an op's list argument, or null if the op takes no list. */
export function listLength(name: string, numInputs: number): number | null {
  if (name === 'ConcatV2') return numInputs - 1;
  return LIST_OPS.has(name) ? numInputs : null;
}

/** All inputs of these ops form one list. */
const LIST_OPS = new Set(['Pack', 'AddN', 'IdentityN', 'Einsum', 'Concat', 'EncodePngVariableV2', 'PartitionedCall']);
