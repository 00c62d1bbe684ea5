// Finds the clusters of a graph, and those that are equal. A cluster is a group of ops with the same `_XlaScope`
// attribute, such as one GELU, which XLA compiles together. A `GraphNode` is a tensor: one output of an op.
// Clusters are compared by a hash of their listing, in which tensors are named by position. The listing of relu(x + y)
// is roughly "Add(input 0, input 1), Relu(op 0)", wherever it stands in the graph.
import { createHash } from 'node:crypto';
import type { Pointer } from '../c-api/declarations.ts';
import { DT } from '../dtypes.ts';
import type { FunctionBody } from './add-function.ts';
import { type GraphNode, keyOf, type RecordedOp } from './graph.ts';
import { opScopes } from './op-scopes.ts';

/** XLA is known to compile these ops. Only they may go into a shared function, which must be compiled whole. */
const COMPILABLE_OPS: ReadonlySet<string> = new Set(
  `Abs Add AddN AddV2 Atanh Cast Div Equal Erf Exp Greater GreaterEqual Less LessEqual Log LogicalAnd Max Maximum Mean
   Minimum Mul Neg RealDiv Relu Relu6 Rsqrt Select SelectV2 Sigmoid Softmax Sqrt Square Sub Sum Tanh ZerosLike
   ConcatV2 ExpandDims Identity Pack PadV2 Reshape Slice SplitV Transpose
   BatchMatMulV2 Conv2D Conv2DBackpropFilter Conv2DBackpropInput MatMul`.split(/\s+/),
);

/** A cluster, described as a function that can replace it. */
export interface Cluster {
  /** This hash of the ops, shapes and constants is equal for clusters that compute the same. */
  readonly name: string;
  readonly ops: readonly RecordedOp[];
  readonly inputs: readonly GraphNode[];
  readonly outputs: readonly GraphNode[];
  /** The tensors that are read outside the cluster. Those with equal values share one of the `outputs`. */
  readonly exported: readonly Exported[];
}

interface Exported {
  readonly node: GraphNode;
  readonly outputIndex: number;
  /** If this is set, the output is the vector from which the tensor was sliced. */
  readonly part: Part | null;
}

/** Says from where in a vector a tensor was sliced. */
export interface Part {
  readonly vector: GraphNode;
  readonly begin: number;
}

/** Groups the ops by scope, finds the values that are read outside each scope, and keeps those that can be functions. */
export function findClusters(ops: ReadonlyMap<Pointer, RecordedOp>, body: FunctionBody): Cluster[] {
  const scopeOf = opScopes(ops, body);
  const scopes = new Map<unknown, { readonly members: RecordedOp[]; readonly readOutside: Map<string, GraphNode> }>();
  const markIfReadOutside = (node: GraphNode, readerScope?: unknown): void => {
    const scope = scopeOf(ops.get(node.output.oper) as RecordedOp);
    if (scope !== readerScope) scopes.get(scope)?.readOutside.set(keyOf(node), node);
  };
  for (const op of ops.values()) {
    const scope = scopeOf(op);
    if (scope !== undefined && !scopes.has(scope)) scopes.set(scope, { members: [], readOutside: new Map() });
    scopes.get(scope)?.members.push(op);
    op.inputs.flat().forEach((node) => markIfReadOutside(node, scope));
  }
  if (scopes.size === 0) return [];
  body.outputs.forEach((node) => markIfReadOutside(node));
  return [...scopes.values()].flatMap(
    ({ members, readOutside }) => maybeCluster(members, [...readOutside.values()], ops) ?? [],
  );
}

/** Keeps the clusters that occur more than once. */
export function repeatedClusters(clusters: readonly Cluster[]): Cluster[] {
  const counts = new Map<string, number>();
  for (const { name } of clusters) counts.set(name, (counts.get(name) ?? 0) + 1);
  return clusters.filter(({ name }) => counts.get(name) !== 1);
}

/** Describes ops as a function, or returns null if they cannot be one. Small constants become part of it. */
function maybeCluster(
  members: readonly RecordedOp[],
  readOutside: GraphNode[],
  ops: ReadonlyMap<Pointer, RecordedOp>,
): Cluster | null {
  if (readOutside.length === 0 || members.some(({ type }) => !COMPILABLE_OPS.has(type))) return null;
  const positions = new Map(members.map(({ operation }, position) => [operation, position]));
  // Only a small constant has a `constantKey`, which spells out its type, shape and values.
  const isInput = ({ output }: GraphNode): boolean =>
    !positions.has(output.oper) && ops.get(output.oper)?.constantKey === undefined;
  const operands = members.flatMap((op) => op.inputs.flat());
  const inputs = uniqueBy(operands.filter(isInput), keyOf);
  const inputKeys = inputs.map(keyOf);

  const nameInListing = (node: GraphNode): string => {
    const { oper, index } = node.output;
    if (positions.has(oper)) return `op ${positions.get(oper)}:${index}`;
    const constantKey = ops.get(oper)?.constantKey;
    if (constantKey !== undefined) return `constant ${constantKey}`;
    return `input ${inputKeys.indexOf(keyOf(node))} ${node.dtype} ${node.shape.join()}`;
  };
  const listing = members.map((op) => [op.type, nonXlaAttributes(op), op.inputs.flat().map(nameInListing)]);
  // Sorting gives equal clusters the same order of outputs.
  readOutside.sort((a, b) => nameInListing(a).localeCompare(nameInListing(b), 'en'));
  // XLA would launch a kernel to copy each part of a vector, so the cluster returns the whole.
  const parts = readOutside.map((node) => partOfVector(node, ops, positions));
  const wholes = readOutside.map((node, index) => parts[index]?.vector ?? node);
  const { outputs, outputIndices } = deduplicateOutputs(members, wholes);
  const exported = readOutside.map((node, index) => ({
    node,
    outputIndex: outputIndices[index] as number,
    part: parts[index] ?? null,
  }));
  // TensorFlow keeps int32 tensors on the host, and XLA compiles again whenever one that is a shape changes.
  if ([...inputs, ...outputs].some(({ dtype, isStatic }) => dtype === DT.INT32 || !isStatic)) return null;
  const hash = createHash('sha256').update(JSON.stringify([listing, outputs.map(nameInListing)]));
  return { name: `circlet_cluster_${hash.digest('hex').slice(0, 32)}`, ops: members, inputs, outputs, exported };
}

/** Returns the vector and the position from which a tensor was sliced, if the cluster computes that vector. */
function partOfVector(
  node: GraphNode,
  ops: ReadonlyMap<Pointer, RecordedOp>,
  members: ReadonlyMap<Pointer, unknown>,
): Part | null {
  const { type, inputs } = ops.get(node.output.oper) as RecordedOp;
  const [source, start] = inputs.flat();
  if (source?.shape.length !== 1 || node.shape.length !== 1 || !members.has(source.output.oper)) return null;
  if (type === 'Identity' || type === 'Reshape') return partOfVector(source, ops, members);
  const begin = type === 'Slice' ? ops.get((start as GraphNode).output.oper)?.values?.[0] : undefined;
  return begin === undefined ? null : { vector: source, begin: Number(begin) };
}

/**
 * Chooses one output for all values that hold the same numbers, since XLA would write each. They are common, because
 * tfjs saves a clone of a tensor for the backward pass, which is then cast again.
 */
function deduplicateOutputs(
  members: readonly RecordedOp[],
  readOutside: readonly GraphNode[],
): { outputs: GraphNode[]; outputIndices: number[] } {
  // This is value numbering, as in a compiler: equal ops with equal operands get the same ID.
  const idByOp = new Map<Pointer, string>();
  const idByExpression = new Map<string, string>();
  // A tensor from outside the cluster has its key as its ID, and so has each part of a split.
  const idOf = (node: GraphNode): string => idByOp.get(node.output.oper) ?? keyOf(node);
  for (const op of members) {
    const operands = op.inputs.flat();
    if (op.type === 'SplitV') continue;
    const isView = op.type === 'Identity' || op.type === 'Reshape';
    if (isView) {
      idByOp.set(op.operation, idOf(operands[0] as GraphNode));
      continue;
    }
    const operandIds = operands.map((node) => [idOf(node), node.shape]);
    const expression = JSON.stringify([op.type, nonXlaAttributes(op), operandIds]);
    const id = idByExpression.get(expression) ?? `${op.operation}:0`;
    idByExpression.set(expression, id);
    idByOp.set(op.operation, id);
  }
  const outputs = uniqueBy(readOutside, idOf);
  const outputIds = outputs.map(idOf);
  return { outputs, outputIndices: readOutside.map((node) => outputIds.indexOf(idOf(node))) };
}

/** Keeps the first tensor with each key. */
function uniqueBy(nodes: readonly GraphNode[], key: (node: GraphNode) => string): GraphNode[] {
  const keys = nodes.map(key);
  return nodes.filter((node, index) => keys.indexOf(key(node)) === index);
}

export function nonXlaAttributes({ attributes }: RecordedOp): RecordedOp['attributes'] {
  return attributes.filter(({ name }) => !name.startsWith('_Xla'));
}
