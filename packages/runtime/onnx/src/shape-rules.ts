import * as tf from '@tensorflow/tfjs-core';

// These rules give the output shapes of tfjs's kernels without running them, like PyTorch's meta kernels.

type Shape = number[];
/** A kernel's attributes are untyped. With `never`, a rule can pass each to any parameter without a cast. */
export type Attributes = Readonly<Record<string, never>>;
/** Computes a kernel's output shape from its inputs' shapes, which come in the order of the kernel's arguments. */
export type ShapeRule = (shapes: [Shape, Shape, ...Shape[]], attributes: Attributes) => Shape;

const { assertAndGetBroadcastShape, computeConv2DInfo, computePool2DInfo } = tf.backend_util;
type Shape4D = [number, number, number, number];

const broadcast = (shapes: readonly Shape[]): Shape => shapes.reduce((a, b) => assertAndGetBroadcastShape(a, b));
const convolution =
  (isDepthwise: boolean): ShapeRule =>
  ([x, filter], { strides, dilations, pad, dimRoundingMode }) =>
    computeConv2DInfo(x as Shape4D, filter as Shape4D, strides!, dilations ?? 1, pad!, dimRoundingMode, isDepthwise)
      .outShape;
const pool: ShapeRule = ([x], { filterSize, strides, pad, dimRoundingMode }) =>
  computePool2DInfo(x as Shape4D, filterSize!, strides!, 1, pad!, dimRoundingMode).outShape;
const reduction: ShapeRule = ([x], { axis, reductionIndices, keepDims }) => {
  const axes = tf.util.parseAxisParam((axis ?? reductionIndices)!, x);
  if (keepDims) return x.map((size, index) => (axes.includes(index) ? 1 : size));
  return x.filter((_, index) => !axes.includes(index));
};
const padded: ShapeRule = ([x], { paddings }) =>
  (paddings as unknown as [number, number][]).map(([before, after], axis) => before + (x[axis] as number) + after);
const ruleForEach = (names: string, rule: ShapeRule): Record<string, ShapeRule> =>
  Object.fromEntries(names.split(/\s+/).map((name) => [name, rule]));

export const BOOLEAN_KERNELS: readonly string[] =
  'IsNan Equal Greater GreaterEqual Less LessEqual LogicalAnd LogicalOr NotEqual'.split(' ');

/** A kernel without a rule runs on zeros, which gives the right shape too, but takes longer. */
export const SHAPE_RULES: Readonly<Record<string, ShapeRule>> = {
  ...ruleForEach(
    `Abs Add AddN ClipByValue Cos Elu Erf Exp Floor LeakyRelu Log Log1p Maximum Minimum Multiply Neg Pow Prelu RealDiv
     Reciprocal Relu Relu6 Reverse Rsqrt Select Sigmoid Sin Softmax Softplus Sqrt Square SquaredDifference Sub Tanh`,
    broadcast,
  ),
  ...ruleForEach(`Cumsum FloorDiv Mod ${BOOLEAN_KERNELS.join(' ')}`, broadcast),
  ...ruleForEach('Max Mean Min Prod Sum', reduction),
  ...ruleForEach('AvgPool MaxPool', pool),
  ...ruleForEach('MirrorPad PadV2', padded),
  Conv2D: convolution(false),
  DepthwiseConv2dNative: convolution(true),
  Conv2DBackpropInput: (_, { inputShape }) => inputShape!,
  BatchMatMul([a, b], { transposeA, transposeB }) {
    const [rows, inner] = transposeA ? a.slice(-2).reverse() : a.slice(-2);
    const [otherInner, columns] = transposeB ? b.slice(-2).reverse() : b.slice(-2);
    if (inner !== otherInner) throw new Error(`it cannot multiply [${a.join(', ')}] by [${b.join(', ')}]`);
    return [...broadcast([a.slice(0, -2), b.slice(0, -2)]), rows as number, columns as number];
  },
  Concat(shapes, { axis }) {
    const [index = 0] = tf.util.parseAxisParam(axis!, shapes[0]);
    tf.backend_util.assertParamsConsistent(shapes, index);
    return tf.backend_util.computeOutShape(shapes, index);
  },
  Fill: (_, { shape }) => shape!,
  GatherV2([x, indices], { axis, batchDims }) {
    const [index = 0] = tf.util.parseAxisParam(axis!, x);
    return x.toSpliced(index, 1, ...indices.slice(batchDims ?? 0));
  },
  Range: (_, { start, stop, step }) => [Math.max(0, Math.ceil((stop! - start!) / step!))],
  Slice([x], { begin, size }) {
    const input = { shape: x } as tf.TensorInfo;
    const [starts, sizes] = tf.slice_util.parseSliceParams(input, begin!, size) as [number[], number[]];
    tf.slice_util.assertParamsValid(input, starts, sizes);
    return sizes;
  },
  StridedSlice: ([x], { begin, end, strides }) =>
    x.map((_, axis) => Math.ceil((end![axis] - begin![axis]) / strides![axis])),
  Tile: ([x], { reps }) => x.map((size, axis) => size * reps![axis]),
  Transpose: ([x], { perm }) => (perm as unknown as number[]).map((axis) => x[axis] as number),
};
