import { createHash } from 'node:crypto';
import type { Pointer } from '../c-api/declarations.ts';
import { DT } from '../dtypes.ts';
import type { Runtime } from '../runtime.ts';
import { addFunction, type FunctionBody } from './add-function.ts';
import { Graph, type GraphNode, type RecordedOp, xlaCallAttributes } from './graph.ts';

/** XLA is known to compile these ops. Only they may go into a shared function, which must be compiled whole. */
const COMPILABLE_OPS: ReadonlySet<string> = new Set(
  `Abs Add AddN AddV2 Cast Div Erf Exp Greater GreaterEqual Identity Less LessEqual LogicalAnd Max Maximum Mean Minimum
   Mul Neg RealDiv Relu Relu6 Reshape Rsqrt Select SelectV2 Sigmoid Softmax Sqrt Square Sub Sum Tanh`.split(/\s+/),
);

/** A cluster is a group of ops with the same `_XlaScope` attribute, such as one GELU, which XLA compiles together. */
interface Cluster {
  /** This hash of the ops, shapes and constants is equal for clusters that compute the same. */
  readonly name: string;
  readonly ops: readonly RecordedOp[];
  readonly inputs: readonly GraphNode[];
  readonly outputs: readonly GraphNode[];
  /** The values that other ops read, each with the index of the output that holds it. */
  readonly results: readonly { readonly node: GraphNode; readonly index: number }[];
}

/** Maps the values of a recorded graph to those of its copy, by {@link keyOf}. */
type Copies = Map<string, GraphNode>;

const registeredNames = new WeakMap<Runtime, Set<string>>();

/**
 * Registers a graph like {@link addFunction}, after it has replaced equal XLA clusters with calls of one function.
 * TensorFlow compiles each cluster by itself, but a function only once, so that all blocks of a network share it.
 */
export function addFunctionSharingClusters(runtime: Runtime, name: string, body: FunctionBody): void {
  const ops = neededOps(body);
  const clusters = repeatedClusters(ops, body);
  const order = clusters.length === 0 ? null : topologicalOrder(ops, clusters);
  if (order === null) return addFunction(runtime, name, body);
  const graph = new Graph(runtime.api);
  try {
    // A TensorFlow graph cannot be edited, so it is copied unit by unit. A unit is a single op or a whole cluster.
    const values: Copies = new Map();
    const copiedOps = new Map<Pointer, Pointer>();
    const controlInputsOf = (members: readonly RecordedOp[]) =>
      // An op of the same cluster has no copy yet, and needs no waiting for.
      [...new Set(members.flatMap(({ predecessors }) => predecessors.flatMap((op) => copiedOps.get(op) ?? [])))].map(
        (operation) => ({ operation, depth: 0 }),
      );
    const copyOf = (node: GraphNode): GraphNode =>
      values.get(keyOf(node)) ?? withOperation(node, copiedOps.get(node.output.oper) as Pointer);
    for (const unit of order) {
      if (!('ops' in unit)) {
        copiedOps.set(unit.operation, copyOp(graph, unit, copyOf, unit.attributes, controlInputsOf([unit])));
        continue;
      }
      registerCluster(runtime, unit, ops);
      const attributes = xlaCallAttributes(unit.name, unit.inputs, unit.outputs);
      const call = graph.addOperation(
        'PartitionedCall',
        [unit.inputs.map(copyOf)],
        attributes,
        controlInputsOf(unit.ops),
      );
      for (const { operation } of unit.ops) copiedOps.set(operation, call);
      // TensorFlow does not infer the shapes of a call's results, and a Reshape copies nothing.
      for (const { node, index } of unit.results) {
        values.set(keyOf(node), graph.reshape({ ...node, output: { oper: call, index } }, node.shape));
      }
    }
    const effects = body.effects.map((effect) => copiedOps.get(effect) as Pointer);
    addFunction(runtime, name, {
      graph,
      inputs: body.inputs.map(copyOf),
      outputs: body.outputs.map(copyOf),
      effects,
    });
  } finally {
    graph.delete();
  }
}

/** Drops dead ops, so that a cluster gets no output that only they would read. The others keep their order. */
function neededOps({ graph, inputs, outputs, effects }: FunctionBody): Map<Pointer, RecordedOp> {
  const needed = new Set([...[...inputs, ...outputs].map(({ output }) => output.oper), ...effects]);
  for (const op of graph.recorded.toReversed()) {
    if (needed.has(op.operation)) dependenciesOf(op).forEach((dependency) => needed.add(dependency));
  }
  return new Map(graph.recorded.filter(({ operation }) => needed.has(operation)).map((op) => [op.operation, op]));
}

/** Groups the ops by scope, finds the values that are read outside each scope, and keeps the clusters that recur. */
function repeatedClusters(ops: ReadonlyMap<Pointer, RecordedOp>, body: FunctionBody): Cluster[] {
  const scopes = new Map<unknown, { readonly members: RecordedOp[]; readonly outputs: Map<string, GraphNode> }>();
  const noteRead = (node: GraphNode, readerScope?: unknown): void => {
    const scope = scopeOf(ops.get(node.output.oper) as RecordedOp);
    if (scope !== readerScope) scopes.get(scope)?.outputs.set(keyOf(node), node);
  };
  for (const op of ops.values()) {
    const scope = scopeOf(op);
    if (scope !== undefined && !scopes.has(scope)) scopes.set(scope, { members: [], outputs: new Map() });
    scopes.get(scope)?.members.push(op);
    op.inputs.flat().forEach((node) => noteRead(node, scope));
  }
  if (scopes.size === 0) return [];
  body.outputs.forEach((node) => noteRead(node));
  const clusters = [...scopes.values()].flatMap(
    ({ members, outputs }) => maybeCluster(members, [...outputs.values()], ops) ?? [],
  );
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
  const inputs: GraphNode[] = [];
  /** Names a value independently of its graph. A value from outside is added to `inputs` when it is first seen. */
  const describeAndCollectInput = (node: GraphNode): string => {
    const { oper, index } = node.output;
    if (positions.has(oper)) return `op ${positions.get(oper)}:${index}`;
    const constantKey = ops.get(oper)?.constantKey;
    if (constantKey !== undefined) return `constant ${constantKey}`;
    return `input ${findOrAppend(inputs, node, keyOf)} ${node.dtype} ${node.shape.join()}`;
  };
  const lines = members.map((op) => [op.type, nonXlaAttributes(op), op.inputs.flat().map(describeAndCollectInput)]);
  // Sorting gives equal clusters the same order of outputs.
  readOutside.sort((a, b) => describeAndCollectInput(a).localeCompare(describeAndCollectInput(b), 'en'));
  const { outputs, results } = deduplicateOutputs(members, readOutside);
  // TensorFlow keeps int32 tensors on the host, and XLA compiles again whenever one that is a shape changes.
  if ([...inputs, ...outputs].some(({ dtype, isStatic }) => dtype === DT.INT32 || !isStatic)) return null;
  const hash = createHash('sha256').update(JSON.stringify([lines, outputs.map(describeAndCollectInput)]));
  return { name: `circlet_cluster_${hash.digest('hex').slice(0, 32)}`, ops: members, inputs, outputs, results };
}

/**
 * Chooses one output for all values that hold the same numbers, since XLA would write each. They are common, because
 * tfjs saves a clone of a tensor for the backward pass, which is then cast again.
 */
function deduplicateOutputs(
  members: readonly RecordedOp[],
  readOutside: readonly GraphNode[],
): Pick<Cluster, 'outputs' | 'results'> {
  // This is common subexpression elimination: a value's content is the key of the first value that equals it.
  const contents = new Map<Pointer, string>();
  const firstKeyBySignature = new Map<string, string>();
  // Every compilable op has one output.
  const contentOf = (node: GraphNode): string => contents.get(node.output.oper) ?? keyOf(node);
  for (const op of members) {
    const operands = op.inputs.flat();
    const signature = JSON.stringify([
      op.type,
      nonXlaAttributes(op),
      operands.map((node) => [contentOf(node), node.shape]),
    ]);
    if (!firstKeyBySignature.has(signature)) firstKeyBySignature.set(signature, `${op.operation}:0`);
    const isView = op.type === 'Identity' || op.type === 'Reshape';
    contents.set(
      op.operation,
      isView ? contentOf(operands[0] as GraphNode) : (firstKeyBySignature.get(signature) as string),
    );
  }
  const outputs: GraphNode[] = [];
  const results = readOutside.map((node) => ({ node, index: findOrAppend(outputs, node, contentOf) }));
  return { outputs, results };
}

/** Returns the index of the entry that has the same key as `node`, and appends `node` if there is none. */
function findOrAppend(nodes: GraphNode[], node: GraphNode, key: (node: GraphNode) => string): number {
  const index = nodes.findIndex((other) => key(other) === key(node));
  if (index !== -1) return index;
  nodes.push(node);
  return nodes.length - 1;
}

/** Orders the clusters and the other ops, each after all that it needs. Returns null if a cluster would need itself. */
function topologicalOrder(
  ops: ReadonlyMap<Pointer, RecordedOp>,
  clusters: readonly Cluster[],
): (RecordedOp | Cluster)[] | null {
  type Unit = RecordedOp | Cluster;
  const unitOf = new Map<Pointer, Unit>(ops);
  for (const cluster of clusters) for (const { operation } of cluster.ops) unitOf.set(operation, cluster);
  const units = new Set(unitOf.values());
  const numAwaited = new Map<Unit, number>();
  const dependents = new Map([...units].map((unit): [Unit, Unit[]] => [unit, []]));
  for (const unit of units) {
    const dependencies = ('ops' in unit ? unit.ops : [unit]).flatMap(dependenciesOf);
    const awaited = new Set(dependencies.map((operation) => unitOf.get(operation) as Unit));
    awaited.delete(unit);
    numAwaited.set(unit, awaited.size);
    awaited.forEach((other) => dependents.get(other)?.push(unit));
  }
  const order = [...units].filter((unit) => numAwaited.get(unit) === 0);
  // The loop also visits the units that it appends.
  for (const unit of order) {
    for (const dependent of dependents.get(unit) ?? []) {
      const numLeft = (numAwaited.get(dependent) ?? 0) - 1;
      numAwaited.set(dependent, numLeft);
      if (numLeft === 0) order.push(dependent);
    }
  }
  return order.length === units.size ? order : null;
}

/** Adds a cluster's function to the runtime, unless an equal cluster of any graph has added it. */
function registerCluster(runtime: Runtime, cluster: Cluster, ops: ReadonlyMap<Pointer, RecordedOp>): void {
  const registered = registeredNames.get(runtime) ?? new Set();
  registeredNames.set(runtime, registered);
  if (registered.has(cluster.name)) return;
  const graph = new Graph(runtime.api);
  try {
    const values: Copies = new Map(
      cluster.inputs.map((node) => [keyOf(node), graph.placeholder('x', node.shape, node.dtype)]),
    );
    const copiedOps = new Map<Pointer, Pointer>();
    const copyOf = (node: GraphNode): GraphNode => {
      const { oper } = node.output;
      const input = values.get(keyOf(node));
      // A value that is neither an input nor computed here is a constant.
      return input ?? withOperation(node, copiedOps.get(oper) ?? copyOp(graph, ops.get(oper) as RecordedOp, copyOf));
    };
    for (const op of cluster.ops) copiedOps.set(op.operation, copyOp(graph, op, copyOf, nonXlaAttributes(op)));
    const [inputs, outputs] = [cluster.inputs.map(copyOf), cluster.outputs.map(copyOf)];
    addFunction(runtime, cluster.name, { graph, inputs, outputs, effects: [] });
    registered.add(cluster.name);
  } finally {
    graph.delete();
  }
}

function copyOp(
  graph: Graph,
  { type, inputs, addSource }: RecordedOp,
  copyOf: (node: GraphNode) => GraphNode,
  attributes: RecordedOp['attributes'] = [],
  predecessors: Parameters<Graph['addOperation']>[3] = [],
): Pointer {
  if (addSource !== undefined) return addSource(graph).output.oper;
  const copies = inputs.map((input) => ('output' in input ? copyOf(input) : input.map(copyOf)));
  return graph.addOperation(type, copies, attributes, predecessors);
}

function dependenciesOf({ inputs, predecessors }: RecordedOp): Pointer[] {
  return [...inputs.flat().map(({ output }) => output.oper), ...predecessors];
}

function scopeOf({ attributes }: RecordedOp): unknown {
  return attributes.find(({ name }) => name === '_XlaScope')?.value;
}

function nonXlaAttributes({ attributes }: RecordedOp): RecordedOp['attributes'] {
  return attributes.filter(({ name }) => !name.startsWith('_Xla'));
}

function withOperation(node: GraphNode, oper: Pointer): GraphNode {
  return { ...node, output: { oper, index: node.output.index } };
}

function keyOf({ output }: GraphNode): string {
  return `${output.oper}:${output.index}`;
}
