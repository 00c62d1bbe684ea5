import type { OnnxNode } from '@circlet/onnx';
import type { GraphOp, GraphValue, Padding } from '../graph/graph.ts';

// Compares the ops of a traced Circlet network ("ours") with the nodes of an ONNX file, to identify the file's weights.

/** An ONNX graph as it is walked, from its first output back to its input. */
export interface LinkedGraph {
  readonly producers: ReadonlyMap<string, OnnxNode>;
  readonly output: string;
}

/** The ONNX op types that may stand for each op. Graphs with other ops cannot be matched. */
const OP_TYPES: Readonly<Partial<Record<GraphOp['kind'], readonly string[]>>> = {
  convolution: ['Conv'],
  batchNorm: ['BatchNormalization'],
  prelu: ['PRelu'],
  relu: ['Relu'],
  maxPool: ['MaxPool'],
  mean: ['ReduceMean', 'GlobalAveragePool', 'AveragePool'],
  linear: ['Gemm'],
  add: ['Add', 'Sum'],
};

/** These ONNX ops change no value, so matching skips them. */
const TRANSPARENT = ['Identity', 'Dropout', 'Flatten', 'Reshape', 'Squeeze', 'Unsqueeze'];

/** At most this many of them are skipped in a row. Exporters write two or three. */
const MAX_TRANSPARENT = 8;

/** A classifier after the embeddings consists of these ops. */
const CLASSIFIER = ['Gemm', 'Softmax'];

/** The two inputs of an addition are told apart by this many preceding ops, which covers every residual block. */
const MAX_STEPS = 6;

/** Tells whether an ONNX node has an op's type and attributes. */
export function isSameOp(op: GraphOp, { opType, attributes }: OnnxNode): boolean {
  if (OP_TYPES[op.kind]?.includes(opType) !== true) return false;
  const integers = (key: string): number[] | undefined =>
    attributes[key] === undefined ? undefined : [attributes[key]].flat().filter((value) => typeof value === 'number');
  const attributeEquals = (key: string, wanted: number, onnxDefault = 1): boolean =>
    (integers(key) ?? [onnxDefault]).every((value) => value === wanted);
  if (op.kind === 'linear')
    return integers('transB')?.[0] === 1 && attributeEquals('alpha', 1) && attributeEquals('beta', 1);
  if (opType === 'AveragePool')
    return op.kind === 'mean' && integers('kernel_shape')?.join() === op.x.shape.slice(1, 3).join();
  if (op.kind === 'maxPool') {
    return (
      integers('kernel_shape')?.join() === op.size.join() &&
      (integers('strides') ?? [1, 1]).join() === op.stride.join() &&
      attributeEquals('pads', op.padding, /* onnxDefault */ 0) &&
      attributeEquals('ceil_mode', 0, /* onnxDefault */ 0)
    );
  }
  if (op.kind !== 'convolution') return true;
  const [top = 0, left = 0, bottom = 0, right = 0] = integers('pads') ?? [];
  const padding: Padding = [top, bottom, left, right];
  return (
    attributeEquals('strides', op.stride) &&
    (integers('dilations') ?? [1, 1]).join() === (op.dilation ?? [1, 1]).join() &&
    attributeEquals('group', op.groups ?? 1) &&
    op.padding.join() === padding.join()
  );
}

/** Returns the node that computes a value, or undefined for a graph input. */
export function producerOf({ producers }: LinkedGraph, name: string): OnnxNode | undefined {
  let node = producers.get(name);
  // The loop is bounded, because a corrupt graph may have a cycle.
  for (
    let skipsLeft = MAX_TRANSPARENT;
    skipsLeft > 0 && node !== undefined && TRANSPARENT.includes(node.opType);
    skipsLeft -= 1
  ) {
    node = producers.get(node.inputs[0] ?? '');
  }
  return node;
}

/** Skips the flatten ops that lead to a value. */
export function unflattened(value: GraphValue): GraphValue {
  return value.kind === 'computed' && value.op.kind === 'flatten' ? unflattened(value.op.x) : value;
}

/** Returns the node that computes the embeddings, skipping a classifier after it, or undefined if there is none. */
export function embeddingsOf(graph: LinkedGraph, output: GraphValue): OnnxNode | undefined {
  let node = producerOf(graph, graph.output);
  for (let skipsLeft = CLASSIFIER.length; skipsLeft > 0 && !isAlike(graph, output, node); skipsLeft -= 1) {
    if (node === undefined || !CLASSIFIER.includes(node.opType)) return undefined;
    node = producerOf(graph, node.inputs[0] ?? '');
  }
  return node;
}

/** Tells whether the ops that lead to a value match those that lead to an ONNX node. Batch norms may be folded. */
export function isAlike(
  graph: LinkedGraph,
  value: GraphValue,
  node: OnnxNode | undefined,
  steps: number = MAX_STEPS,
): boolean {
  const ours = unflattened(value);
  if (steps === 0) return true;
  // If either graph has reached its input, both must have.
  if (ours.kind !== 'computed' || node === undefined) return ours.kind !== 'computed' && node === undefined;
  const { op } = ours;
  if (op.kind === 'batchNorm' && !isSameOp(op, node)) return isAlike(graph, op.x, node, steps);
  if (!isSameOp(op, node)) return false;
  const [first, second] = node.inputs.map((name) => producerOf(graph, name));
  const matchesInputs = (a: GraphValue, b: GraphValue): boolean =>
    isAlike(graph, a, first, steps - 1) && isAlike(graph, b, second, steps - 1);
  if (op.kind === 'add') return matchesInputs(op.a, op.b) || matchesInputs(op.b, op.a);
  // Every other op in `OP_TYPES` has the single input `x`. The `in` test only narrows the type.
  return !('x' in op) || isAlike(graph, op.x, first, steps - 1);
}
