import * as tf from '@tensorflow/tfjs-core';
import { DT, numElements } from '../dtypes.ts';
import type { Precision } from '../engine.ts';
import type { GraphNode } from './graph.ts';

/** The 16-bit type of each precision, or null for fp32. tfjs knows neither type, and sees such values as float32. */
export const LOW_TYPE: Readonly<Record<Precision, number | null>> = {
  fp32: null,
  bf16: DT.BFLOAT16,
  fp16: DT.HALF,
};

/** Convolutions and matrix products. Mixed precision casts their operands to 16 bits. */
export const PRODUCT_OPS: ReadonlySet<string> = new Set([
  'Conv2D',
  'Conv2DBackpropInput',
  'Conv2DBackpropFilter',
  'MatMul',
  'BatchMatMulV2',
  'BatchMatMul',
]);

/** These ops compute in 16 bits if one of their operands already has 16 bits. */
const FOLLOWING_OPS: ReadonlySet<string> = new Set([
  'AddV2',
  'Add',
  'BiasAdd',
  'Sub',
  'Mul',
  'Neg',
  'Maximum',
  'Minimum',
  'Select',
  'SelectV2',
  'Greater',
  'Relu',
  'ReluGrad',
  'Pad',
  'PadV2',
  'MaxPool',
  'MaxPoolGrad',
  'Reshape',
  'Slice',
  'Identity',
  'Transpose',
]);

/** These ops only move values, so they keep 16 bits if all their operands have them. */
const MOVING_OPS: ReadonlySet<string> = new Set(['ConcatV2', 'GatherV2', 'SplitV']);

/** These are the positions of batch norm's inputs that are feature maps. They may have 16 bits, and its statistics are fp32. */
export const BATCH_NORM_MAPS: Readonly<Record<string, readonly number[]>> = {
  FusedBatchNormV3: [0],
  FusedBatchNormGradV3: [0, 1],
};

/**
 * Applies the rules of mixed precision, as `torch.autocast` does: returns the type to which each input of an op is
 * cast, or null for an input that is not floating point. Statistics and reductions stay in fp32.
 *
 * TensorFlow's own rewrite is not used, because it exists only for x86 CPUs and also casts the classifier's logits (an
 * error of 5.5e-2 instead of 3e-6).
 *
 * @param lowType - The graph's 16-bit type.
 * @param fp32Scope - Whether the op is inside `fp32(() => …)`, which acts like `autocast(enabled=False)`.
 */
export function inputTypes(
  op: string,
  inputs: readonly GraphNode[],
  lowType: number,
  fp32Scope: boolean,
): (number | null)[] {
  const isFloat = (node: GraphNode) => node.dtype === DT.FLOAT || node.dtype === lowType;
  const isLow = (index: number) => inputs[index]?.dtype === lowType;
  const all = [...inputs.keys()];
  const follows = FOLLOWING_OPS.has(op) || (MOVING_OPS.has(op) && inputs.every(({ dtype }) => dtype !== DT.FLOAT));
  const castableIndices = PRODUCT_OPS.has(op) || follows ? all : (BATCH_NORM_MAPS[op] ?? []);
  const indicesIn16Bits = !fp32Scope && (PRODUCT_OPS.has(op) || castableIndices.some(isLow)) ? castableIndices : [];
  return inputs.map((node, index) => {
    if (!isFloat(node)) return null;
    return indicesIn16Bits.includes(index) ? lowType : DT.FLOAT;
  });
}

const COMPARISONS: ReadonlySet<string> = new Set(['Equal', 'NotEqual', 'Less', 'LessEqual', 'Greater', 'GreaterEqual']);

/**
 * Returns whether an op compares int32 tensors by broadcasting them into a larger mask, as labels [B, 1] with classes [1, C].
 *
 * TensorFlow runs int32 ops on the host even when there is a GPU, and would upload the whole mask in every step. The trace
 * compares such operands as int64, which gives the same result and runs on the device.
 */
export function needsInt64(op: string, [a, b]: readonly GraphNode[]): boolean {
  if (!COMPARISONS.has(op) || a?.dtype !== DT.INT32 || b?.dtype !== DT.INT32) return false;
  const mask = tf.backend_util.assertAndGetBroadcastShape([...a.shape], [...b.shape]);
  return numElements(mask) > Math.max(numElements(a.shape), numElements(b.shape));
}
