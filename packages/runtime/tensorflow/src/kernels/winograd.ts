// Winograd's algorithm computes a 3 × 3 convolution with fewer multiplications than the usual, direct one, by
// transforming tiles of the image. The arithmetic is in ../winograd. This file decides when a traced graph uses it.
//
// The choice is autotuned, as with `cudnn.benchmark`. The first trace uses Winograd wherever it can, and lists the
// sizes for a benchmark. A second trace then gets the sizes at which Winograd lost as `trace.directConvolutions`.
import * as tf from '@tensorflow/tfjs-core';
import type { TfjsBackend } from '../backend/backend-contract.ts';
import { type GraphNode, keyOf, operationOf, typeAttribute } from '../compile/graph.ts';
import type { TileableConvolution, Trace } from '../compile/trace.ts';
import { DT, numElements } from '../dtypes.ts';
import { gpusOf, type Runtime } from '../runtime.ts';
import { convolution, filterGradient, inputGradient, type Tracer } from '../winograd/convolution.ts';
import { imageGroups, type Memo } from '../winograd/tiles.ts';
import { overrideKernel } from './kernel.ts';

/** With fewer channels or smaller feature maps, Winograd's transforms cost more than they save. */
const MIN_CHANNELS = 64;
const MIN_SIDE = 3;

/**
 * Makes CPU graphs compute float32 3 × 3 convolutions of stride 1 with Winograd's algorithm
 * (docs/contribute/design-notes.md#winograd-convolutions). Eager convolutions stay direct, and are the reference in tests.
 */
export function winogradKernels(runtime: Runtime, tfjs: TfjsBackend): void {
  if (gpusOf(runtime).length > 0) return;
  for (const [name, kernel] of Object.entries(KERNELS)) {
    overrideKernel(name, (direct) => (call) => traceConvolution(tfjs, kernel, call, direct) ?? direct(call));
  }
}

type Operands = readonly [tf.Tensor4D, tf.Tensor4D];
type Algorithm = (operands: Operands) => tf.Tensor;

interface KernelTracer extends Tracer {
  /** Slices x to a group of images. */
  images(x: tf.Tensor4D, group: readonly [begin: number, size: number]): tf.Tensor4D;
  /** Makes the next transforms wait for this result. */
  finish(result: tf.Tensor): tf.Tensor;
}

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
  compute(this: void, tracer: Tracer, ...operands: Operands): tf.Tensor;
  /** Combines the results of the groups of images. */
  combine(results: tf.Tensor[]): tf.Tensor;
}

const KERNELS: Readonly<Record<string, ConvolutionKernel>> = {
  [tf.Conv2D]: {
    operandNames: ['x', 'filter'],
    filterShape: ([, filter]) => filter.shape,
    awaited: 0,
    compute: convolution,
    combine: (results) => tf.concat(results),
  },
  [tf.Conv2DBackpropInput]: {
    operandNames: ['dy', 'filter'],
    filterShape: ([, filter]) => filter.shape,
    awaited: 0,
    compute: inputGradient,
    combine: (results) => tf.concat(results),
  },
  [tf.Conv2DBackpropFilter]: {
    operandNames: ['x', 'dy'],
    filterShape: (_, { filterShape }) => filterShape as number[],
    awaited: 1,
    compute: filterGradient,
    combine: (results) => tf.addN(results),
  },
};

/** Adds a convolution that suits Winograd's algorithm to the graph, or returns null. `direct` is tfjs's kernel. */
function traceConvolution(
  tfjs: TfjsBackend,
  kernel: ConvolutionKernel,
  { inputs, attrs = {} }: Parameters<tf.KernelFunc>[0],
  direct: tf.KernelFunc,
): tf.Tensor | null {
  const { backend } = tfjs;
  const trace = tfjs.activeProgram()?.trace;
  const operands = kernel.operandNames.map((name) => inputs[name]) as unknown as Operands;
  const mapShape = operands[0].shape;
  const filterShape = kernel.filterShape(operands, attrs);
  if (trace === undefined || trace.xla || !isSuitable(mapShape, filterShape, attrs)) return null;
  const [images, height, width] = mapShape;
  const [, , inChannels = 0, outChannels = 0] = filterShape;
  // A frozen graph prepares a direct convolution's filter once. For a single image, that beats transforming the filter
  // in every run.
  if (trace.isFrozen && images === 1) return null;
  // `trace.operands` applies autocast. Under mixed precision that gives 16-bit operands, which rules Winograd out.
  const inputNodes = backend.getInputTensorIds(operands).map((id) => trace.node(id));
  const castNodes = trace.operands('Conv2D', inputNodes);
  if (castNodes.some(({ dtype }) => dtype !== DT.FLOAT)) return null;

  const size = [images, height, width, inChannels, outChannels] as const;
  listForBenchmark(trace, size, kernel);
  const isDirectFaster = trace.directConvolutions.has(size.join('x'));
  const computeDirect: Algorithm = ([first, second]) =>
    direct({
      inputs: { [kernel.operandNames[0]]: first, [kernel.operandNames[1]]: second },
      // The input gradient reads its result's shape from `inputShape`, which must fit this group of images.
      attrs: { ...attrs, inputShape: [first.shape[0], height, width, inChannels] },
      backend,
    }) as tf.Tensor;
  const tracer = tracerFor(tfjs, trace, castNodes[kernel.awaited] as GraphNode);
  const algorithm: Algorithm = isDirectFaster
    ? computeDirect
    : (each) => tracer.finish(kernel.compute(tracer, ...each));

  const addOps = (): tf.Tensor => {
    const [first, second] = castNodes.map((node) =>
      backend.createOutputTensor(trace.register(node)),
    ) as unknown as Operands;
    // A running graph can be aborted only between ops, so both algorithms split a large batch into the same groups.
    const groups = imageGroups(mapShape, filterShape);
    if (groups.length === 1) return algorithm([first, second]);
    const isFilter = kernel.operandNames[1] === 'filter';
    return kernel.combine(
      groups.map((group) => algorithm([tracer.images(first, group), isFilter ? second : tracer.images(second, group)])),
    );
  };
  // The ops are added with autocast off. The graph's FLOP count grows by that of a direct convolution in either case.
  const directFlops = 2 * images * height * width * numElements(filterShape);
  return tf.tidy(() => trace.countedAs(directFlops, () => trace.fp32Scope(addOps)));
}

function listForBenchmark(trace: Trace, size: TileableConvolution['size'], kernel: ConvolutionKernel): void {
  const key = size.join('x');
  const isGradient = kernel !== KERNELS[tf.Conv2D];
  const hasGradients = isGradient || trace.tileableConvolutions.get(key)?.hasGradients === true;
  trace.tileableConvolutions.set(key, { size, hasGradients });
}

/**
 * The latest convolution's result in each graph that is being traced. The next convolution waits for it. Otherwise
 * TensorFlow would run a convolution's two gradients at once, and hold the intermediates of both in memory. The wait
 * costs some time, because a single convolution keeps two cores only 75% busy.
 */
const previousResults = new WeakMap<Trace, GraphNode>();

/** The results of `memo` in each graph that is being traced. They are nodes, because tfjs disposes of a kernel's tensors. */
const memos = new WeakMap<Trace, Map<string, GraphNode>>();

/** Returns the tracer of one convolution. Its transforms wait for `awaited` and for the previous result. */
function tracerFor({ backend }: TfjsBackend, trace: Trace, awaited: GraphNode): KernelTracer {
  const nodeOf = (tensor: tf.Tensor): GraphNode => trace.node(backend.getInputTensorIds([tensor])[0] as number);
  const tensorOf = (node: GraphNode): tf.Tensor => backend.createOutputTensor(trace.register(node));
  const nodes = memos.get(trace) ?? new Map<string, GraphNode>();
  memos.set(trace, nodes);
  const memo: Memo = (key, make) => {
    const node = nodes.get(key) ?? nodeOf(make());
    nodes.set(key, node);
    return tensorOf(node);
  };
  // A key includes `awaited`, so the backward pass computes a forward result again instead of keeping it in memory.
  const shared = (name: string, x: tf.Tensor, make: () => tf.Tensor): tf.Tensor =>
    memo(`${name} ${keyOf(nodeOf(x))} ${keyOf(awaited)}`, make);
  return {
    memo,
    whenDue: (name, x, body) =>
      shared(name, x, () => {
        const predecessors = [awaited, previousResults.get(trace) ?? awaited].map(operationOf);
        const [due] = trace.runUncast('Identity', [typeAttribute('T', DT.FLOAT)], [nodeOf(x)], 1, predecessors);
        return body(tensorOf(due as GraphNode) as typeof x);
      }),
    // A slice along the first axis is a view in TensorFlow, so this copies nothing.
    images: (x, [begin, size]) =>
      shared(`images ${begin} ${size}`, x, () => tf.slice4d(x, [begin, 0, 0, 0], [size, -1, -1, -1])) as tf.Tensor4D,
    finish(result) {
      previousResults.set(trace, nodeOf(result));
      return result;
    },
  };
}

function isSuitable(
  [, mapHeight, mapWidth]: readonly [number, number, number, number],
  [height, width, inChannels = 0, outChannels = 0]: readonly number[],
  attributes: tf.NamedAttrMap,
): boolean {
  const { strides, dilations, pad, dataFormat } = attributes;
  const isOne = (value: unknown) => [value ?? 1].flat().every((each) => each === 1);
  return (
    height === 3 &&
    width === 3 &&
    Math.min(inChannels, outChannels) >= MIN_CHANNELS &&
    Math.min(mapHeight, mapWidth) >= MIN_SIDE &&
    isOne(strides) &&
    isOne(dilations) &&
    pad === 'same' &&
    (dataFormat ?? 'NHWC') === 'NHWC'
  );
}
