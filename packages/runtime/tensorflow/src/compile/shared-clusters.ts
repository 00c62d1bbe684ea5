// A cluster is a group of ops that XLA compiles together, such as one GELU. TensorFlow compiles every cluster
// separately, but a function only once. So this file replaces the 12 equal GELUs of a 12-block network with 12 calls
// of one function. A TensorFlow graph cannot be edited, so that happens while the graph is copied.
import type { Pointer } from '../c-api/declarations.ts';
import { numElements } from '../dtypes.ts';
import type { Runtime } from '../runtime.ts';
import { addFunction, type FunctionBody } from './add-function.ts';
import {
  Graph,
  type GraphNode,
  intAttribute,
  keyOf,
  type Predecessor,
  type RecordedOp,
  xlaCallAttributes,
} from './graph.ts';
import { type Cluster, findClusters, nonXlaAttributes, type Part, repeatedClusters } from './repeated-clusters.ts';

/** The graph is copied in units: a whole cluster, or any other op. */
type Unit = RecordedOp | Cluster;
const isCluster = (unit: Unit): unit is Cluster => 'ops' in unit;

const registeredNames = new WeakMap<Runtime, Set<string>>();

/** Registers a graph like {@link addFunction}, after it has replaced equal clusters with calls of one function. */
export function addFunctionSharingClusters(runtime: Runtime, name: string, body: FunctionBody): void {
  const ops = neededOps(body);
  const clusters = findClusters(ops, body);
  // Even a single cluster is better as a function, because TensorFlow's graph optimizer then cannot break it up.
  const order =
    clusters.length === 0
      ? null
      : (topologicalOrder(ops, clusters) ?? topologicalOrder(ops, repeatedClusters(clusters)));
  if (order === null) return addFunction(runtime, name, body);
  const graph = new Graph(runtime.api);
  try {
    const register = (cluster: Cluster): void => registerCluster(runtime, cluster, ops);
    addFunction(runtime, name, copyBody(graph, body, order, register));
  } finally {
    graph.delete();
  }
}

/** Copies the units into an empty graph, where each cluster becomes a call. A `GraphNode` is a tensor. */
function copyBody(graph: Graph, body: FunctionBody, units: Unit[], register: (cluster: Cluster) => void): FunctionBody {
  // An original op maps to its copy or its cluster's call. A cluster's exported tensor maps to a result of that call.
  const copiedOps = new Map<Pointer, Pointer>();
  const callResults = new Map<string, GraphNode>();
  // TensorFlow does not infer the shapes of a call's results, so it cannot drop the Reshapes that change nothing. There
  // are hundreds, and each costs the host time. This maps each Reshape to its input.
  const reshaped = new Map<Pointer, GraphNode>();
  const unreshaped = (node: GraphNode): GraphNode => {
    const input = reshaped.get(node.output.oper);
    return input !== undefined && hasShapeOf(input, node) ? unreshaped(input) : node;
  };
  const copyOf = (original: GraphNode): GraphNode => {
    const node = unreshaped(original);
    return callResults.get(keyOf(node)) ?? withOperation(node, copiedOps.get(node.output.oper) as Pointer);
  };
  const parts = new Map<string, Part>();
  for (const unit of units) {
    const waitsFor = controlInputs(unit, copiedOps);
    if (!isCluster(unit)) {
      if (unit.type === 'Reshape' && waitsFor.length === 0) reshaped.set(unit.operation, unit.inputs[0] as GraphNode);
      const op = withWholeVectors(unit, (node) => parts.get(keyOf(unreshaped(node))));
      copiedOps.set(unit.operation, copyOp(graph, op, copyOf, op.attributes, waitsFor));
      continue;
    }
    register(unit);
    // `exported` lists the tensors that are read outside the cluster. Equal ones share one of the call's `outputs`.
    const attributes = xlaCallAttributes(unit.name, unit.inputs, unit.outputs);
    const call = graph.addOperation('PartitionedCall', [unit.inputs.map(copyOf)], attributes, waitsFor);
    for (const { operation } of unit.ops) copiedOps.set(operation, call);
    for (const { node, outputIndex, part } of unit.exported) {
      const output = { ...(unit.outputs[outputIndex] as GraphNode), output: { oper: call, index: outputIndex } };
      const whole = part?.vector ?? node;
      const result = hasShapeOf(output, whole) ? output : graph.reshape(output, whole.shape);
      callResults.set(keyOf(whole), result);
      if (part === null) continue;
      callResults.set(keyOf(node), graph.slice(result, part.begin, numElements(node.shape)));
      parts.set(keyOf(node), part);
    }
  }
  // Effects are ops that must run although no output depends on them, such as variable updates.
  const effects = body.effects.map((effect) => copiedOps.get(effect) as Pointer);
  return { graph, inputs: body.inputs.map(copyOf), outputs: body.outputs.map(copyOf), effects };
}

/**
 * Makes a concatenation read a whole vector where it would read all of its parts in order, as it does with the two gradients
 * of a batch norm. TensorFlow then prunes the slices.
 */
function withWholeVectors(op: RecordedOp, partOf: (node: GraphNode) => Part | undefined): RecordedOp {
  if (op.type !== 'ConcatV2') return op;
  const [nodes, axis] = op.inputs as [readonly GraphNode[], GraphNode];
  const joined: GraphNode[] = [];
  // These are the vector whose first values the last nodes have supplied, and the position of the first of those nodes.
  let run: { vector: GraphNode; from: number; length: number } | undefined;
  for (const node of nodes) {
    const part = partOf(node);
    if (part?.begin === 0) run = { vector: part.vector, from: joined.length, length: 0 };
    if (part === undefined || part.begin !== run?.length || keyOf(part.vector) !== keyOf(run.vector)) run = undefined;
    joined.push(node);
    if (run === undefined) continue;
    run.length += numElements(node.shape);
    if (run.length === numElements(run.vector.shape)) joined.splice(run.from, Infinity, run.vector);
  }
  // TensorFlow refuses to concatenate a single tensor.
  if (joined.length < 2) return op;
  const attributes = op.attributes.map((one) => (one.name === 'N' ? intAttribute('N', joined.length) : one));
  return { ...op, inputs: [joined, axis], attributes };
}

/** Returns the copies of the ops that a unit waits for. Its own ops have no copy yet, so they are left out. */
function controlInputs(unit: Unit, copiedOps: ReadonlyMap<Pointer, Pointer>): Predecessor[] {
  const originals = (isCluster(unit) ? unit.ops : [unit]).flatMap(({ predecessors }) => predecessors);
  const copies = new Set(originals.flatMap((operation) => copiedOps.get(operation) ?? []));
  return [...copies].map((operation) => ({ operation, depth: 0 })); // `addOperation` ignores the depth.
}

/** Drops dead ops, so that a cluster gets no output that only they would read. The others keep their order. */
function neededOps({ graph, inputs, outputs, effects }: FunctionBody): Map<Pointer, RecordedOp> {
  const needed = new Set([...[...inputs, ...outputs].map(({ output }) => output.oper), ...effects]);
  for (const op of graph.recorded.toReversed()) {
    if (needed.has(op.operation)) dependenciesOf(op).forEach((dependency) => needed.add(dependency));
  }
  return new Map(graph.recorded.filter(({ operation }) => needed.has(operation)).map((op) => [op.operation, op]));
}

/** Sorts the units by Kahn's algorithm. Returns null if merging each cluster into one unit has created a cycle. */
function topologicalOrder(ops: ReadonlyMap<Pointer, RecordedOp>, clusters: readonly Cluster[]): Unit[] | null {
  const unitOf = new Map<Pointer, Unit>(ops);
  for (const cluster of clusters) for (const { operation } of cluster.ops) unitOf.set(operation, cluster);
  const units = new Set(unitOf.values());
  const numAwaited = new Map<Unit, number>();
  const dependents = new Map([...units].map((unit): [Unit, Unit[]] => [unit, []]));
  for (const unit of units) {
    const dependencies = (isCluster(unit) ? unit.ops : [unit]).flatMap(dependenciesOf);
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
    const placeholders = new Map(
      cluster.inputs.map((node) => [keyOf(node), graph.placeholder('x', node.shape, node.dtype)]),
    );
    const copiedOps = new Map<Pointer, Pointer>();
    const copyOf = (node: GraphNode): GraphNode => {
      const { oper } = node.output;
      const placeholder = placeholders.get(keyOf(node));
      if (placeholder !== undefined) return placeholder;
      // An op without a copy is a constant from outside the cluster, which is copied on demand.
      return withOperation(node, copiedOps.get(oper) ?? copyOp(graph, ops.get(oper) as RecordedOp, copyOf));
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
  predecessors: readonly Predecessor[] = [],
): Pointer {
  // Constants and placeholders copy themselves, with their callback `addSource`.
  if (addSource !== undefined) return addSource(graph).output.oper;
  const copies = inputs.map((input) => ('output' in input ? copyOf(input) : input.map(copyOf)));
  return graph.addOperation(type, copies, attributes, predecessors);
}

function dependenciesOf({ inputs, predecessors }: RecordedOp): Pointer[] {
  return [...inputs.flat().map(({ output }) => output.oper), ...predecessors];
}

function hasShapeOf(node: GraphNode, other: GraphNode): boolean {
  return node.isStatic && node.shape.join() === other.shape.join();
}

function withOperation(node: GraphNode, oper: Pointer): GraphNode {
  return { ...node, output: { oper, index: node.output.index } };
}
