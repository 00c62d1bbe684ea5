import { numElements } from '@circlet/common/values';
import { consumersOf, MAX_GRAPH_CONSTANT_VALUES, type OnnxGraph, type OnnxNode, subgraphsOf } from './graph.ts';
import { FILTER_ORDER } from './ops/windows.ts';
import { opOf } from './plan.ts';
import { type AxisOrder, identityOrder } from './value.ts';

/** An initializer (a tensor stored in the file) that is a parameter or a running statistic. */
export interface OnnxWeight {
  /** The shape in the file. */
  readonly shape: readonly number[];
  /** The order of its axes in Circlet, which is the one that its op computes with. */
  readonly order: AxisOrder;
  /** `bias` is also the fallback for a parameter of no known role, such as a class token. */
  readonly role: 'weight' | 'bias' | 'norm-scale' | 'norm-offset' | 'prelu' | 'buffer';
  /** A large constant, such as a table of positions, is a frozen parameter, so that it is not stored in the graph. */
  readonly isFrozen?: boolean;
}

type Role = OnnxWeight['role'];

const NORM: readonly Role[] = ['norm-scale', 'norm-offset'];

/** The roles of each op's inputs after the first. */
const INPUT_ROLES: ReadonlyMap<string, readonly Role[]> = new Map<string, readonly Role[]>([
  ['Conv', ['weight', 'bias']],
  ['ConvTranspose', ['weight', 'bias']],
  ['Gemm', ['weight', 'bias']],
  ['MatMul', ['weight']],
  ['PRelu', ['prelu']],
  ['BatchNormalization', [...NORM, 'buffer', 'buffer']],
  ['LayerNormalization', NORM],
  ['InstanceNormalization', NORM],
  ['GroupNormalization', NORM],
]);

/** Most files do not tell PyTorch's buffers from its parameters, so the usual names of buffers must do. */
const BUFFER_NAME =
  /(^|[._])(masks?|mean|std|var|eps|freqs?|bands|periods|coords|coords_table|filt|sin|cos|k_bias|rope\.pos_embed\w*)$/i;

/** Exporters make up such names for literals, and for what they compute from parameters: `onnx::MatMul_7`, `val_12`, `view`. */
const GENERATED_NAME =
  /^(onnx::|\/|\d+$|const|[^./]*_\d+$|(add|cat|clone|div|expand|full|masked_fill|mul|ones|permute|repeat|stack|unsqueeze|view|where|zeros)$)/i;

/**
 * Returns the initializers that become parameters or buffers. All others are constants. The choice does not depend on
 * the values, so a graph may be stored without those of these initializers.
 */
export function onnxWeights(graph: OnnxGraph): Map<string, OnnxWeight> {
  const withBranches = (nodes: readonly OnnxNode[]): OnnxNode[] =>
    nodes.flatMap((node) => [...subgraphsOf(node).flatMap((branch) => withBranches(branch.nodes)), node]);
  const nodes = withBranches(graph.nodes);
  const consumers = consumersOf(nodes);
  const constants = requiredConstants(nodes);
  const weights = new Map<string, OnnxWeight>();
  for (const [name, { dtype, shape }] of graph.initializers) {
    const readers = consumers.get(name) ?? [];
    if (dtype !== 'float32' || numElements(shape) === 0 || constants.has(name)) continue;
    const isDeclared = graph.parameters?.has(name) === true;
    const role = readers.map((node) => roleIn(node, name, shape, isDeclared)).find((each) => each !== undefined);
    const order = orderFor(readers, name, shape.length);
    if (role !== undefined) weights.set(name, { shape, role, order });
    else if (numElements(shape) > MAX_GRAPH_CONSTANT_VALUES)
      weights.set(name, { shape, role: 'bias', order, isFrozen: true });
  }
  return weights;
}

/** Returns the tensors from which shapes, axes and the like are computed. */
function requiredConstants(nodes: readonly OnnxNode[]): Set<string> {
  const names = new Set<string>();
  for (const node of nodes.toReversed()) {
    if (node.opType === 'Shape' || node.opType === 'Size') continue; // These do not read their input's values.
    // An If needs a constant condition, and a node whose output must be constant needs all its inputs to be so.
    const needsAllInputs = node.opType === 'If' || node.outputs.some((name) => names.has(name));
    // CastLike reads only the type of its second input.
    const read = node.opType === 'CastLike' ? node.inputs.slice(0, 1) : node.inputs;
    const positions = opOf(node)?.constantInputs ?? [];
    read.forEach((name, position) => {
      if (name !== '' && (needsAllInputs || positions.includes(position))) names.add(name);
    });
  }
  return names;
}

/**
 * Guesses an initializer's role from one node that reads it, or returns undefined for a constant. A declared parameter
 * trains. So does a tensor with a name from PyTorch, unless it looks like a buffer or a literal. A tensor with a
 * generated name trains only where a layer's parameter would be.
 */
function roleIn(
  { opType, inputs }: OnnxNode,
  name: string,
  shape: readonly number[],
  isDeclared: boolean,
): Role | undefined {
  const role = INPUT_ROLES.get(opType)?.[inputs.indexOf(name) - 1];
  if (role === 'buffer') return role;
  if (!isDeclared && BUFFER_NAME.test(name)) return undefined;
  const numNonUnitAxes = shape.filter((size) => size > 1).length;
  if (isDeclared || !GENERATED_NAME.test(name)) {
    if (role !== undefined) return role;
    const isScalarLiteral = !isDeclared && shape.length === 0 && !name.includes('.');
    if (isScalarLiteral) return undefined;
    return numNonUnitAxes > 1 && /weight$/.test(name) ? 'weight' : 'bias';
  }
  // An exporter may give a constant bias to a layer that has none. But if the weight's name is generated too, a batch
  // norm was folded into the layer, and the bias is real.
  if (role === 'bias') return GENERATED_NAME.test(inputs[1] ?? '') ? role : undefined;
  if (role === 'weight' || role === 'prelu' || opType === 'BatchNormalization') return role;
  // A vector that was reshaped to broadcast is a layer's scale or bias. A larger table may be a mask.
  if (numNonUnitAxes !== 1) return undefined;
  if (opType === 'Mul') return 'norm-scale';
  return opType === 'Add' ? 'bias' : undefined;
}

/**
 * Returns the order of axes in which TensorFlow computes with a weight: HWIO or WIO for filters, and IO for matrices.
 */
function orderFor(readers: readonly OnnxNode[], name: string, rank: number): AxisOrder {
  const isFilter = readers.some(({ opType, inputs }) => opType.startsWith('Conv') && inputs[1] === name);
  if (isFilter && (rank === 3 || rank === 4)) return rank === 4 ? FILTER_ORDER : [2, 1, 0];
  const isTransposed = readers.some(
    ({ opType, inputs, attributes }) =>
      opType === 'Transpose' || (opType === 'Gemm' && inputs[1] === name && attributes['transB'] === 1),
  );
  return rank === 2 && isTransposed ? [1, 0] : identityOrder(rank);
}
