import { createHash } from 'node:crypto';
import type { CApi, Pointer } from '../c-api/declarations.ts';
import { bytesPerElement, DT, numElements } from '../dtypes.ts';
import { TraceConstantError, TraceRandomError, TraceValueError } from '../errors.ts';
import type { ProgramDefinition } from '../engine.ts';
import {
  inputGroups,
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
import { inputTypes, LOW_TYPE } from './precision.ts';
import { productFlops } from './product-flops.ts';
import { type AddedOp, Recomputation } from './recomputation.ts';
import { needsInt64 } from './wide-comparisons.ts';
import { XlaClusters } from './xla-clusters.ts';

/** Beyond this a constant is almost certainly data that should have been an input. */
const MAX_CONSTANT_BYTES = 65_536;

/** Ops that draw from a state of their own: neither resumable nor equal on all ranks. */
const RANDOM_OPS: ReadonlySet<string> = new Set([
  'Multinomial',
  'RandomGamma',
  'RandomShuffle',
  'RandomStandardNormal',
  'RandomUniform',
  'RandomUniformInt',
  'TruncatedNormal',
]);

/**
 * Ids of traced values start here, above every id of the eager binding, and are never used twice in a process: an id says
 * on which side a tensor lives.
 */
const FIRST_TRACED_ID = 2 ** 30;
let nextTracedId = FIRST_TRACED_ID;

export function isTracedId(id: number): boolean {
  return id >= FIRST_TRACED_ID;
}

export interface TraceOptions extends Pick<ProgramDefinition, 'precision' | 'cancellable' | 'xla'> {
  /** Whether bf16 is to be computed in fp32, on operands rounded to bf16. */
  readonly emulatesBf16: boolean;
  /** The keys of the convolutions that stay direct although Winograd's algorithm suits them. Default: none. */
  readonly directConvolutions?: ReadonlySet<string>;
}

/** A convolution that Winograd's algorithm suits. */
export interface TileableConvolution {
  /** [images, height, width, input channels, output channels]. */
  readonly size: readonly [number, number, number, number, number];
  readonly hasGradients: boolean;
}

/** A function of the eager context that turns one float32 tensor into another. */
export interface FusedFunction {
  readonly name: string;
  /** Of its result. */
  readonly shape: readonly number[];
}

/** What the trace asks of the world around it. */
export interface TraceSurroundings {
  /** Value of an eager tensor that the body captured. */
  readEager(id: number): { readonly shape: readonly number[]; readonly dtype: number; readonly values: TensorValues };
  /** Where the trace is now, for messages. */
  where(): string;
}

/**
 * The binding that writes ops into a graph instead of running them. tfjs's own autodiff runs on it unchanged: a tensor is
 * an id, a shape and a type; only its values are missing.
 */
export class Trace implements TensorBinding {
  readonly graph: Graph;
  readonly cancellation: CancellationPoints;
  readonly recomputation: Recomputation;
  readonly xla: XlaClusters;
  readonly directConvolutions: ReadonlySet<string>;
  /** The convolutions so far that suit Winograd's algorithm, by their keys. */
  readonly tileableConvolutions: Map<string, TileableConvolution> = new Map();
  /** The element types in which the convolutions so far compute. */
  readonly convolutionTypes: Set<number | undefined> = new Set();
  /** The 16-bit type of mixed precision, or null in fp32. */
  readonly #lowType: number | null;
  readonly #emulatesBf16: boolean;
  readonly #surroundings: TraceSurroundings;
  readonly #nodes = new Map<number, GraphNode>();
  readonly #casts = new Map<string, GraphNode>();
  readonly #captured = new Map<number, GraphNode>();
  readonly #calls = new Map<string, GraphNode>();
  #fp32Scopes = 0;
  #flops = 0;
  #refusedRead: TraceValueError | undefined;

  constructor(
    api: CApi,
    { precision, emulatesBf16, cancellable = true, xla = false, directConvolutions = new Set() }: TraceOptions,
    surroundings: TraceSurroundings,
  ) {
    this.graph = new Graph(api);
    this.cancellation = new CancellationPoints(this.graph, cancellable);
    this.recomputation = new Recomputation((op, predecessors, original) => this.#addOp(op, predecessors, original));
    this.xla = new XlaClusters(xla);
    this.directConvolutions = directConvolutions;
    this.#lowType = LOW_TYPE[precision];
    this.#emulatesBf16 = emulatesBf16;
    this.#surroundings = surroundings;
  }

  /** Everything traced inside stays fp32. */
  fp32Scope<T>(body: () => T): T {
    this.#fp32Scopes++;
    try {
      return body();
    } finally {
      this.#fp32Scopes--;
    }
  }

  register(node: GraphNode): TensorMetadata {
    const id = nextTracedId++;
    this.#nodes.set(id, node);
    // tfjs knows no 16-bit types: to it the value is float32, and inputTypes() casts where an op needs the other.
    return { id, shape: [...node.shape], dtype: node.dtype === this.#lowType ? DT.FLOAT : node.dtype };
  }

  node(id: number): GraphNode {
    const node = this.#nodes.get(id) ?? this.#captured.get(id);
    if (node !== undefined) {
      return node;
    }
    if (isTracedId(id)) {
      throw new TraceValueError(this.#surroundings.where(), 'uses a tensor of another trace');
    }
    const { shape, dtype, values } = this.#surroundings.readEager(id);
    const captured = this.#constant(shape, dtype, values);
    this.#captured.set(id, captured);
    return captured;
  }

  /** Of all convolutions and matrix products so far; those that are computed again count once. */
  get flops(): number {
    return this.#flops;
  }

  /** Ops that the body adds count as so many floating-point operations, whatever they are. */
  countedAs<T>(flops: number, body: () => T): T {
    const before = this.#flops;
    const value = body();
    this.#flops = before + flops;
    return value;
  }

  /** The value as float32, for outputs, variables and ports. */
  float32(id: number): GraphNode {
    const node = this.node(id);
    return node.dtype === this.#lowType ? this.#cast(node, DT.FLOAT) : node;
  }

  /** Casts float32 values to the program's 16-bit type as one vector. Ops that need one of them in that type then take its part. */
  castTogether(nodes: readonly GraphNode[]): void {
    const { graph } = this;
    const lowType = this.#lowType;
    if (lowType === null || nodes.length < 2) return;
    const lengths = nodes.map(({ shape }) => numElements(shape));
    const parts = graph.split(graph.cast(graph.concat(nodes), lowType), lengths);
    nodes.forEach((node, index) => {
      // It counts as deep as a cast of its own, so the start order of ports stays as it is.
      const cast = { ...graph.reshape(parts[index] as GraphNode, node.shape), depth: node.depth + 1 };
      this.#casts.set(castKey(node, lowType), cast);
    });
  }

  createTensor(shape: readonly number[], dtype: number, values: TensorValues): number {
    return this.register(this.#constant(shape, dtype, values)).id;
  }

  /** Nodes stay in the graph; a captured eager tensor's id may be given to another one now. */
  deleteTensor(id: number): void {
    this.#captured.delete(id);
  }

  has(id: number): boolean {
    return this.#nodes.has(id);
  }

  /** A read whose error the body may not have seen: that of an asynchronous op comes too late for it. */
  get refusedRead(): TraceValueError | undefined {
    return this.#refusedRead;
  }

  tensorDataSync(_id: number): TensorValues {
    throw (this.#refusedRead = new TraceValueError(
      this.#surroundings.where(),
      'reads a value that exists only when the program runs',
    ));
  }

  executeOp(
    name: string,
    attributes: readonly OpAttribute[],
    inputIds: readonly number[],
    numOutputs: number,
  ): TensorMetadata[] {
    if (RANDOM_OPS.has(name)) {
      throw new TraceRandomError(this.#surroundings.where());
    }
    const inputs = inputIds.map((id) => this.node(id));
    const outputs = needsInt64(name, inputs)
      ? this.run(
          name,
          [typeAttribute('T', DT.INT64)],
          inputs.map((node) => this.#cast(node, DT.INT64)),
          numOutputs,
        )
      : this.run(name, attributes, inputs, numOutputs);
    // Only the first: the reserves of fused ops, which go to their gradient alone, may have any shape.
    if (outputs[0]?.isStatic === false) {
      throw new TraceValueError(this.#surroundings.where(), 'makes a tensor whose shape depends on values');
    }
    return outputs.map((node) => this.register(node));
  }

  /**
   * Calls a function that XLA compiles. The same call is made once.
   * @param after what must be there first. Calls that wait for something else are not merged, by TensorFlow neither.
   * @param notBefore waited for too where the call is new
   */
  callFused(
    { name, shape }: FusedFunction,
    x: GraphNode,
    after: GraphNode,
    notBefore: readonly GraphNode[] = [],
  ): GraphNode {
    const key = [name, ...[x, after].map(({ output }) => `${output.oper}:${output.index}`)].join(' ');
    const known = this.#calls.get(key);
    if (known !== undefined) return known;
    const attributes = [
      typeListAttribute('Tin', [DT.FLOAT]),
      typeListAttribute('Tout', [DT.FLOAT]),
      functionAttribute('f', name),
      boolAttribute('_XlaMustCompile', true),
    ];
    const [result] = this.run('PartitionedCall', attributes, [x], 1, [after, ...notBefore].map(operationOf)) as [
      GraphNode,
    ];
    // TensorFlow does not infer the shape of a call's result; the Reshape costs nothing when it runs.
    const dims = this.graph.constant([shape.length], DT.INT32, Int32Array.from(shape));
    const reshape = [typeAttribute('T', DT.FLOAT), typeAttribute('Tshape', DT.INT32)];
    const [shaped] = this.run('Reshape', reshape, [result, dims], 1) as [GraphNode];
    this.#calls.set(key, shaped);
    return shaped;
  }

  /** What an op takes for these operands by the precision rules. */
  operands(op: string, nodes: readonly GraphNode[]): readonly GraphNode[] {
    if (this.#lowType === null) return nodes;
    const types = inputTypes(op, nodes, this.#lowType, this.#fp32Scopes > 0);
    return nodes.map((node, index) => {
      const type = types[index] ?? node.dtype;
      // No value is bf16 for longer than its rounding, so what follows such values in elementwise ops stays fp32.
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
    predecessors: readonly Predecessor[] = [],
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
    const groups = inputGroups(name, operands.length);
    const grouped = groups === null ? operands : [operands.slice(...groups.list), ...operands.slice(groups.list[1])];
    const outputs = this.#addAndRecord({ type: name, inputs: grouped, attributes: adapted, numOutputs }, predecessors);
    this.#flops += productFlops(
      name,
      inputs.map(({ shape }) => shape),
      outputs[0]?.shape ?? [],
    );
    return outputs;
  }

  #addAndRecord(op: AddedOp, predecessors: readonly Predecessor[] = []): GraphNode[] {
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

  /** Equal for equal programs: op types in order. Constants' values are left to the recipe's hash. */
  hash(): string {
    return createHash('sha256').update(this.graph.opTypes.join(',')).digest('hex');
  }

  #cast(node: GraphNode, dtype: number): GraphNode {
    if (node.dtype === dtype) {
      return node;
    }
    // A fused layer widens its own operands. If it shared that cast with its gradient, the float32 copy would be written and kept.
    const key = castKey(node, dtype) + (dtype === DT.FLOAT ? (this.xla.layerCluster ?? '') : '');
    const known = this.#casts.get(key);
    if (known !== undefined) {
      return this.recomputation.insteadOf(known);
    }
    const attributes = [typeAttribute('SrcT', node.dtype), typeAttribute('DstT', dtype)];
    const [cast] = this.#addAndRecord({ type: 'Cast', inputs: [node], attributes, numOutputs: 1 }) as [GraphNode];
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
      throw new TraceConstantError(this.#surroundings.where(), shape, bytes, MAX_CONSTANT_BYTES);
    }
    return this.graph.constant(shape, dtype, values);
  }
}

function castKey({ output }: GraphNode, dtype: number): string {
  return `${output.oper}:${output.index}:${dtype}`;
}
