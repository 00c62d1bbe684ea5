// Turns each segment of a graph into a call of a function that XLA compiles. A TensorFlow graph cannot be edited, so that
// happens while the graph is copied. A function is named after its content, so equal segments are compiled only once, and a
// later launch finds them in XLA's cache. A `GraphNode` is a tensor: one output of an op.
import { createHash } from 'node:crypto';
import { serialize } from 'node:v8';
import type { Pointer } from '../c-api/declarations.ts';
import type { Runtime } from '../runtime.ts';
import { addFunction, type FunctionBody } from './add-function.ts';
import { Graph, type GraphNode, keyOf, type Predecessor, type RecordedOp, xlaCallAttributes } from './graph.ts';
import { divideIntoSegments, type Unit } from './xla-segments.ts';
import { isCompiled } from './xla-support.ts';

/** A segment, described as a function that can replace it. */
interface Segment {
  readonly ops: readonly RecordedOp[];
  readonly inputs: readonly GraphNode[];
  readonly outputs: readonly GraphNode[];
  readonly effects: readonly Pointer[];
}

const registeredNames = new WeakMap<Runtime, Set<string>>();

/** Registers a graph like {@link addFunction}, after it has replaced all that XLA can compile with calls. */
export function addCompiledFunction(runtime: Runtime, name: string, body: FunctionBody): void {
  const units = divideIntoSegments(body, (op) => isCompiled(runtime, op));
  const exported = exportedTensors(units, body);
  const effects = new Set(body.effects);
  using copy = new GraphCopy(runtime);
  for (const unit of units) {
    if ('op' in unit) {
      copy.addOp(unit.op);
      continue;
    }
    const ops = unit.segment;
    const own = ops.map(({ operation }) => operation).filter((operation) => effects.has(operation));
    const segment = { ops, inputs: inputsOf(ops), outputs: exported.get(unit) ?? [], effects: own };
    copy.addCall(registerSegment(runtime, segment), segment);
  }
  copy.register(name, body);
}

/** Returns the tensors that some ops read and do not compute. */
function inputsOf(ops: readonly RecordedOp[]): GraphNode[] {
  const own = new Set(ops.map(({ operation }) => operation));
  return unique(ops.flatMap(({ inputs }) => inputs.flat()).filter(({ output }) => !own.has(output.oper)));
}

/** Returns the tensors that each segment computes for later units, in the order in which it computes them. */
function exportedTensors(units: readonly Unit[], body: FunctionBody): Map<Unit, GraphNode[]> {
  const exported = new Map<Unit, GraphNode[]>();
  // Going backwards, this has the tensors that are read further on. The nearest segment that computes one provides it.
  const wanted = new Map<Pointer, GraphNode[]>();
  const want = (node: GraphNode): void => void wanted.getOrInsert(node.output.oper, []).push(node);
  body.outputs.forEach(want);
  const outside = new Set(units.flatMap((unit) => ('op' in unit ? unit.op : [])));
  for (const unit of units.toReversed()) {
    const ops = 'op' in unit ? [unit.op] : unit.segment;
    const providers = ops.filter((op) => !outside.has(op));
    exported.set(unit, unique(providers.flatMap(({ operation }) => wanted.get(operation) ?? [])));
    for (const { operation } of providers) wanted.delete(operation);
    inputsOf(ops).forEach(want);
  }
  return exported;
}

function unique(nodes: readonly GraphNode[]): GraphNode[] {
  return [...new Map(nodes.map((node) => [keyOf(node), node])).values()];
}

/** Adds a segment's function to the runtime, unless an equal segment of any graph has added it, and returns its name. */
function registerSegment(runtime: Runtime, segment: Segment): string {
  const name = nameOf(segment);
  const registered = registeredNames.getOrInsert(runtime, new Set());
  if (registered.has(name)) return name;
  using copy = new GraphCopy(runtime);
  for (const input of segment.inputs) copy.addPlaceholder(input);
  for (const op of segment.ops) copy.addOp(op);
  copy.register(name, segment);
  registered.add(name);
  return name;
}

/** Hashes a listing in which tensors are named by position. That of relu(x + y) is roughly "Add(0, 1), Relu(2)". */
function nameOf({ ops, inputs, outputs }: Segment): string {
  const inputPositions = new Map(inputs.map((node, position) => [keyOf(node), position]));
  const opPositions = new Map(ops.map(({ operation }, position) => [operation, position]));
  const label = (node: GraphNode): unknown =>
    inputPositions.get(keyOf(node)) ?? [opPositions.get(node.output.oper), node.output.index];
  const hash = createHash('sha256');
  hash.update(JSON.stringify([inputs.map(({ dtype, shape }) => [dtype, shape]), outputs.map(label)]));
  for (const { type, attributes, inputs: operands, valuesSpec, values } of ops) {
    // An attribute with an underscore only keeps TensorFlow from merging equal ops.
    const settings = attributes.filter(({ name }) => !name.startsWith('_'));
    hash.update(JSON.stringify([type, settings, operands.flat().map(label), valuesSpec]));
    if (values !== undefined) hash.update(serialize(values));
  }
  return `circlet_segment_${hash.digest('hex').slice(0, 32)}`;
}

/** A new graph, which knows what stands for each op and tensor of the original. */
class GraphCopy implements Disposable {
  readonly #runtime: Runtime;
  readonly #graph: Graph;
  /** An op maps to its copy, or to the call of its segment. */
  readonly #ops = new Map<Pointer, Pointer>();
  /** This has the placeholders and the results of calls. */
  readonly #tensors = new Map<string, GraphNode['output']>();

  /**
   * The next call waits for these ops. So all ranks call NCCL in one order, and a bucket's copy to the host is queued before the
   * next segment's kernels, for all of which it would otherwise wait.
   */
  #beforeNextCall: Predecessor[] = [];

  constructor(runtime: Runtime) {
    this.#runtime = runtime;
    this.#graph = new Graph(runtime.api);
  }

  addPlaceholder(node: GraphNode): void {
    this.#tensors.set(keyOf(node), this.#graph.placeholder('x', node.isStatic ? node.shape : null, node.dtype).output);
  }

  addOp(op: RecordedOp): void {
    const { operation, type, inputs, attributes, addSource } = op;
    const copies = inputs.map((input) => ('output' in input ? this.#copyOf(input) : input.map(this.#copyOf)));
    // Constants and placeholders copy themselves.
    const copy =
      addSource?.(this.#graph).output.oper ?? this.#graph.addOperation(type, copies, attributes, this.#awaited([op]));
    this.#ops.set(operation, copy);
    if (type === 'Snapshot') this.#beforeNextCall.push({ operation: copy, depth: 0 });
  }

  addCall(name: string, { ops, inputs, outputs, effects }: Segment): void {
    const type = effects.length === 0 ? 'PartitionedCall' : 'StatefulPartitionedCall';
    const attributes = xlaCallAttributes(name, inputs, outputs);
    const awaited = [...this.#beforeNextCall, ...this.#awaited(ops)];
    const call = this.#graph.addOperation(type, [inputs.map(this.#copyOf)], attributes, awaited);
    this.#beforeNextCall = [{ operation: call, depth: 0 }];
    for (const { operation } of ops) this.#ops.getOrInsert(operation, call);
    for (const [index, node] of outputs.entries()) this.#tensors.set(keyOf(node), { oper: call, index });
  }

  register(name: string, { inputs, outputs, effects }: Omit<FunctionBody, 'graph'>): void {
    addFunction(this.#runtime, name, {
      graph: this.#graph,
      inputs: inputs.map(this.#copyOf),
      outputs: outputs.map(this.#copyOf),
      effects: [...new Set(effects.map((effect) => this.#ops.get(effect) as Pointer))],
    });
  }

  [Symbol.dispose](): void {
    this.#graph.delete();
  }

  readonly #copyOf = (node: GraphNode): GraphNode => {
    const { oper, index } = node.output;
    return { ...node, output: this.#tensors.get(keyOf(node)) ?? { oper: this.#ops.get(oper) as Pointer, index } };
  };

  /** Returns the copies of the ops that these wait for. An op without a copy is one of them, or has run before this graph. */
  #awaited(ops: readonly RecordedOp[]): Predecessor[] {
    const copies = ops.flatMap(({ predecessors }) => predecessors).flatMap((each) => this.#ops.get(each) ?? []);
    return [...new Set(copies)].map((operation) => ({ operation, depth: 0 })); // `addOperation` ignores the depth.
  }
}
