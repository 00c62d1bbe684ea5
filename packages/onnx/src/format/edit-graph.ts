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

/** Makes each of the original network's tensors an initializer of its own. */
export function separateWeights(graph: GraphProto): void {
  liftConstants(graph);
  untieAliases(graph);
  untieBatchNorms(graph);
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

/** Makes initializers of the large Constant nodes, and of all arrays in a file that has its weights in such nodes, as Paddle's do. */
function liftConstants(graph: GraphProto): void {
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
 * Gives each batch norm its own copy of any initializer that it shares, because graph optimizers merge equal ones, such
 * as an untrained scale and variance. Nodes with the same four tensors are one layer that runs twice.
 */
function untieBatchNorms(graph: GraphProto): void {
  const initializers = new Map(graph.initializer.map((tensor) => [tensor.name, tensor]));
  const norms = graph.node.filter(({ opType }) => opType === 'BatchNormalization');
  const others = graph.node.filter(({ opType }) => opType !== 'BatchNormalization' && opType !== 'Shape');
  // Only an initializer's owner keeps it. That is any other op (''), or else the first batch norm input to read it.
  const owners = new Map(others.flatMap(({ input }) => (input ?? []).map((name) => [name, ''])));
  norms.forEach((node, index) => {
    const inputs = node.input ?? [];
    node.input = inputs.map((name, position) => {
      const original = initializers.get(name);
      // The names of its four tensors identify a layer, and `position` says which of them this is.
      const owner = `${position} ${inputs.slice(1).join()}`;
      if (!owners.has(name)) owners.set(name, owner);
      if (original === undefined || owners.get(name) === owner) return name;
      const copy = `onnx::BatchNormalization_${index}_${position}`;
      graph.initializer.push({ ...original, name: copy });
      return copy;
    });
  });
}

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
