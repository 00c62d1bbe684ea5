import { numElements } from '@circlet/common/values';
import { MathBackendCPU } from '@tensorflow/tfjs-backend-cpu';
import * as tf from '@tensorflow/tfjs-core';

// A private copy of tfjs's JavaScript backend folds constants, and infers shapes like PyTorch's `meta` device. It needs
// no TensorFlow, so a command can inspect a graph, and it works in the middle of a trace.

const BACKEND = 'circlet-shapes';

/** A file is untrusted, so these limit the values of one folded constant and of one activation. */
const MAX_CONSTANT_VALUES = 2 ** 26;
const MAX_ACTIVATION_VALUES = 2 ** 31 - 1;
/** Folding runs in JavaScript, so one convolution or matrix product of constants may take this many multiplications. */
const MAX_FOLDED_PRODUCTS = 2 ** 30;

type Shape = number[];
type Attributes = Readonly<Record<string, never>>;
/** Computes a kernel's output shape from its inputs' shapes, which come in the order of the kernel's arguments. */
type ShapeRule = (shapes: [Shape, Shape, ...Shape[]], attributes: Attributes) => Shape;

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

const BOOLEAN_KERNELS = 'IsNan Equal Greater GreaterEqual Less LessEqual LogicalAnd LogicalOr NotEqual'.split(' ');

/** A kernel without a rule runs on zeros, which gives the right shape too, but takes longer. */
const SHAPE_RULES: Readonly<Record<string, ShapeRule>> = {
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

let computesValues = false;
/** All placeholders share this buffer. Nothing writes to it, so it takes no physical memory. */
let zeros = new ArrayBuffer(0);

/** Wraps a kernel so that it checks its result's size, and returns a placeholder unless values are wanted. */
function withShapeRule(kernel: tf.KernelFunc, name: string, rule: ShapeRule): tf.KernelFunc {
  return (call) => {
    const inputs = Object.values(call.inputs ?? {}) as tf.TensorInfo[];
    const shapes = inputs.map(({ shape }) => shape) as [number[], number[]];
    const shape = [...rule(shapes, (call.attrs ?? {}) as Attributes)];
    const size = numElements(shape);
    // Each output value takes about as many multiplications as the second operand has values for each output channel.
    const products = /Conv2|MatMul/i.test(name) ? (size * numElements(shapes[1])) / (shapes[1].at(-1) ?? 1) : 0;
    const isTooLarge = size > MAX_CONSTANT_VALUES || products > MAX_FOLDED_PRODUCTS;
    // A kernel without inputs, such as Fill, always runs, because no input tells its result's type.
    if (isTooLarge && (computesValues || inputs.length === 0))
      throw new Error(`its result of shape [${shape.join(', ')}] is too large`);
    if (shape.some((side) => side < 0)) throw new Error(`its input [${shapes[0].join(', ')}] is too small`);
    const firstOperand = name === tf.Select ? inputs[1] : inputs[0]; // Select's input 0 is its condition.
    const dtype = BOOLEAN_KERNELS.includes(name) ? 'bool' : firstOperand?.dtype;
    return computesValues || dtype === undefined ? kernel(call) : placeholder(shape, dtype);
  };
}

/** Returns a tensor that stands for any of this shape. Call it inside {@link onShapeBackend}. */
export function placeholder(shape: readonly number[], dtype: tf.DataType): tf.Tensor {
  const size = numElements(shape);
  if (size > MAX_ACTIVATION_VALUES) throw new Error(`a tensor of shape [${shape.join(', ')}] is too large`);
  const numBytes = Float32Array.BYTES_PER_ELEMENT * size;
  if (zeros.byteLength < numBytes) zeros = new ArrayBuffer(numBytes);
  const Values = dtype === 'float32' ? Float32Array : dtype === 'int32' ? Int32Array : Uint8Array;
  return tf.engine().makeTensor(new Values(zeros, 0, size), [...shape], dtype);
}

interface SwitchedEngine {
  backendName: string;
  backendInstance: tf.KernelBackend;
}

/**
 * Runs `body` on the shape backend, unseen by gradients and traces, and disposes of the tensors that it makes.
 *
 * @param computes Whether the results have values. Otherwise only their shapes and types are right.
 */
export function onShapeBackend<T>(computes: boolean, body: () => T): T {
  if (tf.findBackendFactory(BACKEND) === null) register();
  const engine = tf.engine();
  // `tf.setBackend` is asynchronous, and a forward pass is not.
  const switched = engine as unknown as SwitchedEngine;
  const { backendName, backendInstance } = switched;
  const { gradientDepth } = engine.state;
  Object.assign(switched, { backendName: BACKEND, backendInstance: tf.findBackend(BACKEND) });
  engine.state.gradientDepth = 0;
  computesValues = computes;
  engine.startScope();
  try {
    return body();
  } finally {
    engine.endScope();
    engine.state.gradientDepth = gradientDepth;
    Object.assign(switched, { backendName, backendInstance });
  }
}

/** Splits with `tf.slice`, which has a shape rule. tfjs's own kernel would copy every value. */
const split: tf.KernelFunc = ({ inputs, attrs }) => {
  const x = inputs['x'] as tf.Tensor;
  const { numOrSizeSplits, axis } = attrs as unknown as tf.SplitVAttrs;
  const [index = 0] = tf.util.parseAxisParam(axis, x.shape);
  let end = 0;
  return tf.backend_util.prepareSplitSize(x, numOrSizeSplits, index).map((size) => {
    end += size;
    return tf.slice(x, x.shape.map(() => 0).with(index, end - size), x.shape.with(index, size));
  });
};

function register(): void {
  // On its first use, the backend would advise installing tfjs-node. The priority −1 ranks it below all others.
  tf.registerBackend(BACKEND, () => Object.assign(new MathBackendCPU(), { firstUse: false }), -1);
  for (const { kernelName, kernelFunc } of tf.getKernelsForBackend('cpu')) {
    const rule = SHAPE_RULES[kernelName];
    const wrapped = rule === undefined ? kernelFunc : withShapeRule(kernelFunc, kernelName, rule);
    tf.registerKernel({ kernelName, backendName: BACKEND, kernelFunc: kernelName === tf.SplitV ? split : wrapped });
  }
}
