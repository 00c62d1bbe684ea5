import { createHash } from 'node:crypto';
import type { CApi, Pointer } from '../c-api/declarations.ts';
import { bytesPerElement, DT, numElements } from '../dtypes.ts';
import { TraceConstantError, TraceRandomError, TraceValueError } from '../errors.ts';
import type { ProgramDefinition } from '../engine.ts';
import {
  listLength,
  type OpAttribute,
  type TensorBinding,
  type TensorMetadata,
  type TensorValues,
} from '../native-binding.ts';
import { CancellationPoints } from './cancellation-points.ts';
import { generatedConstant } from './generated-constants.ts';
import {
  boolAttribute,
  functionAttribute,
  Graph,
  type GraphNode,
  operationOf,
  type Predecessor,
  typeAttribute,
  typeListAttribute,
} from './graph.ts';
import { inputTypes, LOW_TYPE, needsInt64 } from './precision.ts';
import { productFlops } from './product-flops.ts';
import { type AddedOp, Recomputation } from './recomputation.ts';
import { XlaClusters } from './xla-clusters.ts';

/** A larger constant is almost certainly data that should have been an input. */
const MAX_CONSTANT_BYTES = 65_536;

/** These ops keep a hidden random state, which could neither be resumed nor kept equal on all ranks. */
const RANDOM_OPS: ReadonlySet<string> = new Set([
  'Multinomial',
  'RandomGamma',
  'RandomShuffle',
  'RandomStandardNormal',
  'RandomUniform',
  'RandomUniformInt',
  'TruncatedNormal',
]);

/** Ids of symbolic tensors start here, above all eager ids, and are never reused. An id thus shows its kind. */
const FIRST_TRACED_ID = 2 ** 30;
let nextTracedId = FIRST_TRACED_ID;

export function isTracedId(id: number): boolean {
  return id >= FIRST_TRACED_ID;
}

export interface TraceOptions extends Pick<ProgramDefinition, 'precision' | 'cancellable' | 'xla'> {
  /** Whether bf16 is computed in fp32, on operands rounded to bf16. */
  readonly emulatesBf16: boolean;
  /** The convolutions that must not use Winograd's algorithm, by their `size` joined with `x`. Default: none. */
  readonly directConvolutions?: ReadonlySet<string>;
}

/** A 3×3 convolution that Winograd's algorithm can compute, tile by tile and with fewer multiplications. */
export interface TileableConvolution {
  /** [images, height, width, input channels, output channels]. */
  readonly size: readonly [number, number, number, number, number];
  readonly hasGradients: boolean;
}

/** A TensorFlow function that XLA compiles. */
export interface FusedFunction {
  readonly name: string;
  readonly outputs: readonly Pick<GraphNode, 'shape' | 'dtype'>[];
}

/** The callbacks that a trace needs from its caller. */
export interface TraceCallbacks {
  /** Returns the value of an eager tensor that the traced function has captured. */
  readEager(id: number): { readonly shape: readonly number[]; readonly dtype: number; readonly values: TensorValues };
  /** Describes the op and the line that is being traced, for error messages. */
  where(): string;
}

/**
 * Records tfjs's ops in a TensorFlow graph instead of running them, as `torch.fx` does, and applies mixed precision,
 * activation checkpointing and XLA's marks to each op. tfjs's autodiff works on it unchanged, because a symbolic tensor
 * still has an id, a shape and a type, and lacks only its values.
 */
export class Trace implements TensorBinding {
  readonly graph: Graph;
  /** `cancellation` adds the points where a run can be aborted, and `recomputation` does activation checkpointing. */
  readonly cancellation: CancellationPoints;
  readonly recomputation: Recomputation;
  readonly xla: XlaClusters;
  readonly directConvolutions: ReadonlySet<string>;
  /** The convolutions so far that suit Winograd's algorithm, by their `size` joined with `x`. */
  readonly tileableConvolutions: Map<string, TileableConvolution> = new Map();
  /** The element types in which the convolutions so far compute. */
  readonly convolutionTypes: Set<number | undefined> = new Set();
  /** The 16-bit type of mixed precision, or null in fp32. */
  readonly #lowType: number | null;
  readonly #emulatesBf16: boolean;
  readonly #callbacks: TraceCallbacks;
  /** These cache the graph's nodes: those of symbolic tensors, casts, captured eager tensors and XLA calls. */
  readonly #nodes = new Map<number, GraphNode>();
  readonly #casts = new Map<string, GraphNode>();
  readonly #captured = new Map<number, GraphNode>();
  readonly #calls = new Map<string, GraphNode[]>();
  #fp32Scopes = 0;
  #flops = 0;
  #refusedRead: TraceValueError | undefined;

  constructor(
    api: CApi,
    { precision, emulatesBf16, cancellable = true, xla = false, directConvolutions = new Set() }: TraceOptions,
    callbacks: TraceCallbacks,
  ) {
    this.graph = new Graph(api);
    this.cancellation = new CancellationPoints(this.graph, cancellable);
    this.recomputation = new Recomputation((op, predecessors, original) => this.#addOp(op, predecessors, original));
    this.xla = new XlaClusters(xla);
    this.directConvolutions = directConvolutions;
    this.#lowType = LOW_TYPE[precision];
    this.#emulatesBf16 = emulatesBf16;
    this.#callbacks = callbacks;
  }

  /** Keeps every op that `body` adds in fp32. */
  fp32Scope<T>(body: () => T): T {
    this.#fp32Scopes++;
    try {
      return body();
    } finally {
      this.#fp32Scopes--;
    }
  }

  /** Gives a node a tensor id, under which tfjs can use it as a symbolic tensor. */
  register(node: GraphNode): TensorMetadata {
    const id = nextTracedId++;
    this.#nodes.set(id, node);
    // tfjs has no 16-bit types, so it sees float32. `operands` casts the value wherever an op needs another type.
    return { id, shape: [...node.shape], dtype: node.dtype === this.#lowType ? DT.FLOAT : node.dtype };
  }

  /** Returns the node of a tensor id. An eager tensor is captured, which means that it becomes a constant. */
  node(id: number): GraphNode {
    const node = this.#nodes.get(id) ?? this.#captured.get(id);
    if (node !== undefined) {
      return node;
    }
    if (isTracedId(id)) {
      throw new TraceValueError(this.#callbacks.where(), 'uses a tensor of another trace');
    }
    const { shape, dtype, values } = this.#callbacks.readEager(id);
    const captured = this.#constant(shape, dtype, values);
    this.#captured.set(id, captured);
    return captured;
  }

  /** The floating-point operations of all convolutions and matrix products so far, without recomputed ones. */
  get flops(): number {
    return this.#flops;
  }

  /** Counts the ops that `body` adds as `flops` floating-point operations, instead of their real number. */
  countedAs<T>(flops: number, body: () => T): T {
    const before = this.#flops;
    const value = body();
    this.#flops = before + flops;
    return value;
  }

  /** Returns a tensor as float32, which outputs, variables and collective ops need. */
  float32(id: number): GraphNode {
    const node = this.node(id);
    return node.dtype === this.#lowType ? this.#cast(node, DT.FLOAT) : node;
  }

  /** Casts float32 tensors to 16 bits in one op, as one concatenated vector. Later ops read their slice of it. */
  castTogether(nodes: readonly GraphNode[], concatenated?: GraphNode): void {
    const { graph } = this;
    const lowType = this.#lowType;
    if (lowType === null || nodes.length < 2) return;
    const lengths = nodes.map(({ shape }) => numElements(shape));
    const parts = graph.split(graph.cast(concatenated ?? graph.concat(nodes), lowType), lengths);
    nodes.forEach((node, index) => {
      // Collective ops start in the order of their depth in the graph. The slice gets the depth that a separate cast
      // would have, so that this order does not change.
      const cast = { ...graph.reshape(parts[index] as GraphNode, node.shape), depth: node.depth + 1 };
      this.#casts.set(castKey(node, lowType), cast);
    });
  }

  createTensor(shape: readonly number[], dtype: number, values: TensorValues): number {
    return this.register(this.#constant(shape, dtype, values)).id;
  }

  /** Forgets a captured eager tensor, whose id may now be reused. Its node stays in the graph. */
  deleteTensor(id: number): void {
    this.#captured.delete(id);
  }

  has(id: number): boolean {
    return this.#nodes.has(id);
  }

  /** The error from reading a symbolic tensor's values. It is kept because an async read fails after tracing ends. */
  get refusedRead(): TraceValueError | undefined {
    return this.#refusedRead;
  }

  tensorDataSync(_id: number): TensorValues {
    this.#refusedRead = new TraceValueError(
      this.#callbacks.where(),
      'reads a value that exists only when the program runs',
    );
    throw this.#refusedRead;
  }

  executeOp(
    name: string,
    attributes: readonly OpAttribute[],
    inputIds: readonly number[],
    numOutputs: number,
  ): TensorMetadata[] {
    if (RANDOM_OPS.has(name)) {
      throw new TraceRandomError(this.#callbacks.where());
    }
    const inputs = inputIds.map((id) => this.node(id));
    const widen = (node: GraphNode) => this.#cast(node, DT.INT64);
    const outputs = needsInt64(name, inputs)
      ? this.run(name, [typeAttribute('T', DT.INT64)], inputs.map(widen), numOutputs)
      : this.run(name, attributes, inputs, numOutputs);
    // Only the first output is checked. Batch norm's reserve outputs, which its gradient reads, may have any shape.
    if (outputs[0]?.isStatic === false) {
      throw new TraceValueError(this.#callbacks.where(), 'makes a tensor whose shape depends on values');
    }
    return outputs.map((node) => this.register(node));
  }

  /**
   * Calls a function that XLA compiles, on inputs that keep their types. A repeated call with the same inputs and first
   * awaited value returns the first results.
   *
   * @param awaited - The call waits for these values. Neither this method nor TensorFlow merges calls that wait for
   * different ones.
   */
  callFused(
    { name, outputs }: FusedFunction,
    inputs: readonly GraphNode[],
    awaited: readonly GraphNode[] = [],
  ): GraphNode[] {
    const ids = [...inputs, ...awaited.slice(0, 1)].map(({ output }) => `${output.oper}:${output.index}`);
    const key = [name, ...ids].join(' ');
    const known = this.#calls.get(key);
    if (known !== undefined) return known;
    const typesOf = (values: FusedFunction['outputs']): number[] => values.map(({ dtype }) => dtype);
    const attributes = [
      typeListAttribute('Tin', typesOf(inputs)),
      typeListAttribute('Tout', typesOf(outputs)),
      functionAttribute('f', name),
      boolAttribute('_XlaMustCompile', true),
    ];
    const results = this.runUncast('PartitionedCall', attributes, inputs, outputs.length, awaited.map(operationOf));
    // TensorFlow does not infer the shapes of a call's results; a Reshape costs nothing when it runs.
    const shaped = outputs.flatMap(({ shape, dtype }, index) => {
      const dims = this.graph.constant([shape.length], DT.INT32, Int32Array.from(shape));
      const types = [typeAttribute('T', dtype), typeAttribute('Tshape', DT.INT32)];
      return this.runUncast('Reshape', types, [results[index] as GraphNode, dims], 1);
    });
    this.#calls.set(key, shaped);
    return shaped;
  }

  /** The type in which a matrix product that is added now would read its operands. */
  get productType(): number {
    return this.#fp32Scopes > 0 ? DT.FLOAT : (this.#lowType ?? DT.FLOAT);
  }

  /** Casts an op's operands as the rules of mixed precision demand. */
  operands(op: string, nodes: readonly GraphNode[]): readonly GraphNode[] {
    if (this.#lowType === null) return nodes;
    const types = inputTypes(op, nodes, this.#lowType, this.#fp32Scopes > 0);
    return nodes.map((node, index) => {
      const type = types[index] ?? node.dtype;
      // Emulation rounds to bf16 and widens again at once, so the elementwise ops that follow stay in fp32.
      return this.#emulatesBf16 && type === DT.BFLOAT16
        ? this.#cast(this.#cast(node, DT.BFLOAT16), DT.FLOAT)
        : this.#cast(node, type);
    });
  }

  /** Adds an op with the precision rules applied. */
  run(
    name: string,
    attributes: readonly OpAttribute[],
    originalInputs: readonly GraphNode[],
    numOutputs: number,
  ): GraphNode[] {
    const inputs = originalInputs.map((node) => this.recomputation.insteadOf(node));
    const operands = this.operands(name, inputs);
    const [first] = operands;
    const lowType = this.#lowType;
    const isLow = (node: GraphNode | undefined) => node?.dtype === lowType;
    const adapted =
      lowType !== null && (isLow(first) || (first?.dtype !== DT.FLOAT && operands.some(isLow)))
        ? attributes.map((a) => (a.name === 'T' && a.value === DT.FLOAT ? typeAttribute('T', lowType) : a))
        : attributes;
    const outputs = this.runUncast(name, adapted, operands, numOutputs);
    const inputShapes = inputs.map(({ shape }) => shape);
    this.#flops += productFlops(name, inputShapes, outputs[0]?.shape ?? []);
    return outputs;
  }

  /** Adds an op whose inputs keep their types. */
  runUncast(
    type: string,
    attributes: readonly OpAttribute[],
    originalInputs: readonly GraphNode[],
    numOutputs: number,
    predecessors: readonly Predecessor[] = [],
  ): GraphNode[] {
    const operands = originalInputs.map((node) => this.recomputation.insteadOf(node));
    const numListed = listLength(type, operands.length);
    const inputs = numListed === null ? operands : [operands.slice(0, numListed), ...operands.slice(numListed)];
    const op = { type, inputs, attributes, numOutputs };
    const outputs = this.#addOp(op, predecessors);
    this.recomputation.record(op, outputs);
    return outputs;
  }

  #addOp(op: AddedOp, predecessors: readonly Predecessor[], original?: Pointer): GraphNode[] {
    const { type, inputs, numOutputs } = op;
    const before = [...predecessors, ...this.cancellation.before(type)];
    const add = (attributes: readonly OpAttribute[]) => this.graph.add(type, inputs, attributes, numOutputs, before);
    const outputs = this.xla.mark(op, add, original);
    this.cancellation.after(type, outputs[0]);
    if (type === 'Conv2D') this.convolutionTypes.add(outputs[0]?.dtype);
    return outputs;
  }

  /** Hashes the sequence of op types, so ranks can check that their graphs match. Constants are checked elsewhere. */
  hash(): string {
    return createHash('sha256').update(this.graph.opTypes.join(',')).digest('hex');
  }

  #cast(node: GraphNode, dtype: number): GraphNode {
    if (node.dtype === dtype) {
      return node;
    }
    // Each layer that XLA fuses gets its own cast to float32. If it shared the cast with its backward pass, the float32
    // copy would be written to memory and kept.
    const key = castKey(node, dtype) + (dtype === DT.FLOAT ? (this.xla.layerCluster ?? '') : '');
    const known = this.#casts.get(key);
    if (known !== undefined) {
      return this.recomputation.insteadOf(known);
    }
    const attributes = [typeAttribute('SrcT', node.dtype), typeAttribute('DstT', dtype)];
    const [cast] = this.runUncast('Cast', attributes, [node], 1) as [GraphNode];
    this.#casts.set(key, cast);
    return cast;
  }

  #constant(shape: readonly number[], dtype: number, values: TensorValues): GraphNode {
    const bytes = dtype === DT.STRING ? 0 : numElements(shape) * bytesPerElement(dtype);
    const isLarge = bytes > MAX_CONSTANT_BYTES;
    const generated = generatedConstant(this.graph, shape, dtype, values, isLarge);
    if (generated !== null) {
      return generated;
    }
    if (isLarge) {
      throw new TraceConstantError(this.#callbacks.where(), shape, bytes, MAX_CONSTANT_BYTES);
    }
    return this.graph.constant(shape, dtype, values);
  }
}

function castKey({ output }: GraphNode, dtype: number): string {
  return `${output.oper}:${output.index}:${dtype}`;
}
