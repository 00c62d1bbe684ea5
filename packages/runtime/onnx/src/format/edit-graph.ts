// Rewrites a decoded graph in place, without changing what it computes. An initializer is a stored tensor, such as a
// weight. A node's attribute holds a subgraph in `g`, a tensor in `t` or an integer in `i`.
import { numElements } from '@circlet/common';
import type { onnx } from '../../generated/onnx.js';
import { MAX_GRAPH_CONSTANT_VALUES } from '../graph.ts';
import type { GraphProto } from './model-proto.ts';
import { FLOAT, floatTensor } from './onnx-parts.ts';
import { decodeTensor, shapeOf } from './tensor-proto.ts';

/** These values of TensorProto.DataType are float16, float64 and bfloat16. */
const OTHER_FLOATS: readonly unknown[] = [10, 11, 16];

/** Gives each weight its own initializer, so that it can be trained. Exporters inline weights and merge equal ones. */
export function separateWeights(graph: GraphProto): void {
  liftConstants(graph);
  untieAliases(graph);
  untieBatchNorms(graph);
}

/** Replaces the Constant nodes that hold weights with initializers. */
function liftConstants(graph: GraphProto): void {
  // A file without initializers, such as Paddle's, has all its weights in Constant nodes, so only scalars stay there.
  const maxValues = graph.initializer.length === 0 ? 1 : MAX_GRAPH_CONSTANT_VALUES;
  graph.node = graph.node.filter(({ opType, attribute, output }) => {
    const tensor = opType === 'Constant' ? attribute?.[0]?.t : null;
    if (tensor == null || numElements(shapeOf(tensor)) <= maxValues) return true;
    graph.initializer.push({ ...tensor, name: output?.[0] ?? '' });
    return false;
  });
}

/** The TorchScript exporter stores equal parameters once, and gives the others their names with an Identity. */
function untieAliases(graph: GraphProto): void {
  const initializers = new Map(graph.initializer.map((tensor) => [tensor.name, tensor]));
  graph.node = graph.node.filter(({ opType, name, input, output }) => {
    const original = initializers.get(input?.[0]);
    if (opType !== 'Identity' || original === undefined || !/^Identity_\d+$/.test(name ?? '')) return true;
    graph.initializer.push({ ...original, name: output?.[0] ?? '' });
    return false;
  });
}

/**
 * Copies the initializers that a batch norm shares. For example, an untrained scale and variance are both all ones, so
 * a graph optimizer stores them once. The scale then keeps that initializer, and the variance gets a copy.
 */
function untieBatchNorms(graph: GraphProto): void {
  const initializers = new Map(graph.initializer.map((tensor) => [tensor.name, tensor]));
  const norms = graph.node.filter(({ opType }) => opType === 'BatchNormalization');
  // A Shape op reads no values, so it may share a tensor.
  const otherOps = graph.node.filter(({ opType }) => opType !== 'BatchNormalization' && opType !== 'Shape');
  const readByOtherOps = new Set(otherOps.flatMap(({ input }) => input ?? []));
  const firstUses = new Map<string, { layer: string; position: number }>();
  norms.forEach((node, index) => {
    const inputs = node.input ?? [];
    // The inputs are x, scale, bias, mean and variance. Nodes that share the last four are one layer that runs twice.
    const layer = inputs.slice(1).join();
    node.input = inputs.map((name, position) => {
      const original = initializers.get(name);
      if (original === undefined) return name;
      const firstUse = firstUses.get(name) ?? { layer, position };
      firstUses.set(name, firstUse);
      const isShared = readByOtherOps.has(name) || firstUse.layer !== layer || firstUse.position !== position;
      if (!isShared) return name;
      const copy = `onnx::BatchNormalization_${index}_${position}`;
      graph.initializer.push({ ...original, name: copy });
      return copy;
    });
  });
}

/** Converts the other float types to float32 in stored tensors, in the targets of casts and in the graph's inputs. */
export function toFloat32(graph: GraphProto): void {
  for (const tensor of tensorsOf(graph).filter(({ dataType }) => OTHER_FLOATS.includes(dataType))) {
    const { shape, values } = decodeTensor(tensor);
    Object.assign(tensor, floatTensor(tensor.name ?? '', shape, values), { int32Data: [], doubleData: [] });
  }
  for (const { attribute } of nodesOf(graph).filter(({ opType }) => opType === 'Cast')) {
    for (const to of attribute ?? []) if (to.name === 'to' && OTHER_FLOATS.includes(Number(to.i))) to.i = FLOAT;
  }
  for (const { type } of graph.input) {
    if (type?.tensorType != null && OTHER_FLOATS.includes(type.tensorType.elemType)) type.tensorType.elemType = FLOAT;
  }
}

/** Returns a graph's nodes with those of its subgraphs. */
export function nodesOf(graph: onnx.GraphProto.$Properties): onnx.NodeProto.$Properties[] {
  return (graph.node ?? []).flatMap((node) => [node, ...(node.attribute ?? []).flatMap(({ g }) => nodesOf(g ?? {}))]);
}

export function tensorsOf(graph: GraphProto): onnx.TensorProto.$Properties[] {
  return [
    ...graph.initializer,
    ...nodesOf(graph).flatMap(({ attribute }) => (attribute ?? []).flatMap(({ t }) => t ?? [])),
  ];
}

export function renameTensor(graph: GraphProto, from: string, to: string): void {
  const renamed = (name: string): string => (name === from ? to : name);
  for (const node of nodesOf(graph)) {
    Object.assign(node, { input: node.input?.map(renamed), output: node.output?.map(renamed) });
  }
  for (const each of [...graph.initializer, ...graph.input, ...graph.output]) each.name = renamed(each.name ?? '');
}
