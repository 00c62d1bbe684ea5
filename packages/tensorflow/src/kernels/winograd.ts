import * as tf from '@tensorflow/tfjs-core';
import type { TfjsBackend } from '../backend/backend-contract.ts';
import type { FusedFunctions } from '../compile/fused-functions.ts';
import type { GraphNode } from '../compile/graph.ts';
import type { Trace } from '../compile/trace.ts';
import { DT, numElements } from '../dtypes.ts';
import { gpusOf, type Runtime } from '../runtime.ts';
import { convolution, filterGradient, type Fused, imageGroups, inputGradient } from '../winograd/convolution.ts';
import { overrideKernel } from './kernel.ts';

/** With fewer channels or smaller feature maps, Winograd's transforms cost more than they save. */
const MIN_CHANNELS = 64;
const MIN_SIDE = 3;

type Operands = readonly [tf.Tensor4D, tf.Tensor4D];

/** Describes how a convolution, its input gradient or its filter gradient is computed with Winograd's algorithm. */
interface ConvolutionKernel {
  readonly operandNames: readonly [string, string];
  filterShape(operands: Operands, attributes: tf.NamedAttrMap): readonly number[];
  /**
   * The index of the operand that must be computed before any of Winograd's transforms starts. Without that wait,
   * TensorFlow would transform all filters of the network at the start, and would keep the forward pass's transforms
   * for the backward pass, both of which cost memory.
   */
  readonly awaited: 0 | 1;
  /** `fused` compiles a group of elementwise ops into one loop. A large batch is computed in groups of images. */
  compute(fused: Fused, operands: Operands): tf.Tensor;
  /** Slices the operands to a range of images. */
  sliceImages(operands: Operands, begin: number, size: number): Operands;
  /** Combines the results of the groups of images. */
  combine(results: tf.Tensor[]): tf.Tensor;
}

const KERNELS: Readonly<Record<string, ConvolutionKernel>> = {
  [tf.Conv2D]: {
    operandNames: ['x', 'filter'],
    filterShape: ([, filter]) => filter.shape,
    awaited: 0,
    compute: (fused, [x, filter]) => convolution(fused, x, filter),
    sliceImages: ([x, filter], begin, size) => [imagesOf(x, begin, size), filter],
    combine: (results) => tf.concat(results),
  },
  [tf.Conv2DBackpropInput]: {
    operandNames: ['dy', 'filter'],
    filterShape: ([, filter]) => filter.shape,
    awaited: 0,
    compute: (fused, [dy, filter]) => inputGradient(fused, dy, filter),
    sliceImages: ([dy, filter], begin, size) => [imagesOf(dy, begin, size), filter],
    combine: (results) => tf.concat(results),
  },
  [tf.Conv2DBackpropFilter]: {
    operandNames: ['x', 'dy'],
    filterShape: (_, { filterShape }) => filterShape as number[],
    awaited: 1,
    compute: (fused, [x, dy]) => filterGradient(fused, x, dy),
    sliceImages: ([x, dy], begin, size) => [imagesOf(x, begin, size), imagesOf(dy, begin, size)],
    combine: (results) => tf.addN(results),
  },
};

/** A slice along the first axis is a view in TensorFlow, so this copies nothing. */
function imagesOf(x: tf.Tensor4D, begin: number, size: number): tf.Tensor4D {
  return tf.slice4d(x, [begin, 0, 0, 0], [size, -1, -1, -1]);
}

/**
 * The latest convolution's result in each graph that is being traced. The next convolution waits for it. Otherwise
 * TensorFlow would run a convolution's two gradients at once, and hold the intermediates of both in memory. The wait
 * costs some time, because a single convolution keeps two cores only 75% busy.
 */
const previousResults = new WeakMap<Trace, GraphNode>();

/**
 * Makes CPU graphs compute float32 3 × 3 convolutions of stride 1 with Winograd's algorithm
 * (docs/design-notes.md#winograd-convolutions). Eager convolutions stay direct, and are the reference in tests.
 */
export function winogradKernels(runtime: Runtime, tfjs: TfjsBackend, functions: FusedFunctions): void {
  if (gpusOf(runtime).length > 0) return;
  for (const [name, kernel] of Object.entries(KERNELS)) {
    overrideKernel(
      name,
      (direct) => (call) => winogradConvolution(tfjs, functions, kernel, call, direct) ?? direct(call),
    );
  }
}

/** Adds a Winograd convolution to the traced graph, or returns null if it does not suit. `direct` is tfjs's kernel. */
function winogradConvolution(
  tfjs: TfjsBackend,
  functions: FusedFunctions,
  kernel: ConvolutionKernel,
  { inputs, attrs = {} }: Parameters<tf.KernelFunc>[0],
  direct: tf.KernelFunc,
): tf.Tensor | null {
  const trace = tfjs.activeProgram()?.trace;
  const tensorOperands = kernel.operandNames.map((name) => inputs[name]) as unknown as Operands;
  const filterShape = kernel.filterShape(tensorOperands, attrs);
  if (trace === undefined || !isSuitable(tensorOperands[0].shape, filterShape, attrs)) return null;
  // A frozen graph (with constant weights) prepares a direct convolution's filter once. For a single image, that beats
  // transforming the filter in every run.
  if (trace.isFrozen && tensorOperands[0].shape[0] === 1) return null;
  const { backend } = tfjs;
  const nodesOf = (tensors: readonly tf.Tensor[]) => backend.getInputTensorIds(tensors).map((id) => trace.node(id));
  // Under mixed precision this casts the operands to 16 bits, which rules Winograd out.
  const nodes = trace.operands('Conv2D', nodesOf(tensorOperands));
  if (nodes.some(({ dtype }) => dtype !== DT.FLOAT)) return null;
  const tensorOf = (node: GraphNode) => backend.createOutputTensor(trace.register(node));
  const nodeOf = (tensor: tf.Tensor) => nodesOf([tensor])[0] as GraphNode;
  const awaited = nodes[kernel.awaited] as GraphNode;
  const [images, height, width] = tensorOperands[0].shape;
  const [, , channels = 0, outputs = 0] = filterShape;
  const size = [images, height, width, channels, outputs] as const;
  const key = size.join('x');
  // Each size is timed with both algorithms later, together with its gradients if the graph computes any.
  // `directConvolutions` lists the sizes at which direct won.
  const hasGradients = kernel !== KERNELS[tf.Conv2D] || trace.tileableConvolutions.get(key)?.hasGradients === true;
  trace.tileableConvolutions.set(key, { size, hasGradients });
  // A running graph can be aborted only between ops, so both algorithms split a large batch into the same groups.
  const computeDirect = ([first, second]: Operands): tf.Tensor =>
    direct({
      inputs: { [kernel.operandNames[0]]: first, [kernel.operandNames[1]]: second },
      attrs: { ...attrs, inputShape: [first.shape[0], height, width, channels] },
      backend,
    }) as tf.Tensor;
  const computeWinograd = (operands: Operands): tf.Tensor => {
    const previous = previousResults.get(trace);
    const fused: Fused = (name, x, body) => {
      const inputs = [nodeOf(x)];
      const compiled = functions.get({ name, inputs, firstOutputType: DT.FLOAT, body: (input) => [body(input)] });
      return tensorOf(trace.callFused(compiled, inputs, previous ? [awaited, previous] : [awaited])[0] as GraphNode);
    };
    const result = kernel.compute(fused, operands);
    previousResults.set(trace, nodeOf(result));
    return result;
  };
  const computeGroup = trace.directConvolutions.has(key) ? computeDirect : computeWinograd;
  const compute = (): tf.Tensor => {
    const operands = nodes.map(tensorOf) as unknown as Operands;
    const groups = imageGroups(tensorOperands[0].shape, filterShape);
    if (groups.length === 1) return computeGroup(operands);
    return kernel.combine(groups.map(([begin, count]) => computeGroup(kernel.sliceImages(operands, begin, count))));
  };
  // The trace counts a direct convolution's FLOPs, 2 · B·H·W · filter size, whichever algorithm runs.
  const flops =
    (2 * numElements(tensorOperands[0].shape) * numElements(filterShape)) / (tensorOperands[0].shape[3] ?? 1);
  return tf.tidy(() => trace.countedAs(flops, () => trace.fp32Scope(compute)));
}

function isSuitable(
  [, mapHeight, mapWidth]: readonly [number, number, number, number],
  [height, width, channels = 0, outputs = 0]: readonly number[],
  attributes: tf.NamedAttrMap,
): boolean {
  const { strides, dilations, pad, dataFormat } = attributes;
  const isOne = (value: unknown) => [value ?? 1].flat().every((each) => each === 1);
  return (
    height === 3 &&
    width === 3 &&
    Math.min(channels, outputs) >= MIN_CHANNELS &&
    Math.min(mapHeight, mapWidth) >= MIN_SIDE &&
    isOne(strides) &&
    isOne(dilations) &&
    pad === 'same' &&
    (dataFormat ?? 'NHWC') === 'NHWC'
  );
}
