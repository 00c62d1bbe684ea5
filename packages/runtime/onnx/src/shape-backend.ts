import { numElements } from '@circlet/common/values';
import { MathBackendCPU } from '@tensorflow/tfjs-backend-cpu';
import * as tf from '@tensorflow/tfjs-core';
import { type Attributes, BOOLEAN_KERNELS, SHAPE_RULES, type ShapeRule } from './shape-rules.ts';

// A private copy of tfjs's JavaScript backend folds constants, and infers shapes like PyTorch's `meta` device. It needs
// no TensorFlow, so a command can inspect a graph, and it works in the middle of a trace.

const BACKEND = 'circlet-shapes';

/** A file is untrusted, so these limit the values of one folded constant and of one activation. */
const MAX_CONSTANT_VALUES = 2 ** 26;
const MAX_ACTIVATION_VALUES = 2 ** 31 - 1;
/** Folding runs in JavaScript, so one convolution or matrix product of constants may take this many multiplications. */
const MAX_FOLDED_PRODUCTS = 2 ** 30;

/** Whether kernels compute real values, to fold constants. Otherwise they return placeholders of the right shape. */
let computesValues = false;
/** All placeholders share this buffer. Nothing writes to it, so it takes no physical memory. */
let zeros = new ArrayBuffer(0);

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

function register(): void {
  // On its first use, the backend would advise installing tfjs-node. The priority −1 ranks it below all others.
  tf.registerBackend(BACKEND, () => Object.assign(new MathBackendCPU(), { firstUse: false }), -1);
  for (const { kernelName, kernelFunc } of tf.getKernelsForBackend('cpu')) {
    const rule = SHAPE_RULES[kernelName];
    const wrapped = rule === undefined ? kernelFunc : withShapeRule(kernelFunc, kernelName, rule);
    tf.registerKernel({ kernelName, backendName: BACKEND, kernelFunc: kernelName === tf.SplitV ? split : wrapped });
  }
}

/** Wraps a kernel so that it checks its result's size, and returns a placeholder unless values are wanted. */
function withShapeRule(kernel: tf.KernelFunc, name: string, rule: ShapeRule): tf.KernelFunc {
  return (call) => {
    const inputs = Object.values(call.inputs ?? {}) as tf.TensorInfo[];
    const shapes = inputs.map(({ shape }) => shape) as [number[], number[]];
    const shape = [...rule(shapes, (call.attrs ?? {}) as Attributes)];
    // A kernel without inputs, such as Fill, always runs, because no input tells its result's type.
    const runsKernel = computesValues || inputs.length === 0;
    if (runsKernel && isTooLargeToFold(name, shape, shapes[1]))
      throw new Error(`its result of shape [${shape.join(', ')}] is too large`);
    if (shape.some((side) => side < 0)) throw new Error(`its input [${shapes[0].join(', ')}] is too small`);
    return runsKernel ? kernel(call) : placeholder(shape, resultType(name, inputs));
  };
}

function isTooLargeToFold(kernelName: string, outputShape: number[], weightShape: number[]): boolean {
  const size = numElements(outputShape);
  if (size > MAX_CONSTANT_VALUES) return true;
  if (!/Conv2|MatMul/i.test(kernelName)) return false;
  // Each output value takes about one multiplication for each weight of its channel.
  const numChannels = weightShape.at(-1) ?? 1;
  return (size * numElements(weightShape)) / numChannels > MAX_FOLDED_PRODUCTS;
}

function resultType(kernelName: string, inputs: readonly tf.TensorInfo[]): tf.DataType {
  if (BOOLEAN_KERNELS.includes(kernelName)) return 'bool';
  const firstOperand = kernelName === tf.Select ? inputs[1] : inputs[0]; // Select's input 0 is its condition.
  return (firstOperand as tf.TensorInfo).dtype;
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
