import type { CApi, GraphOutput, Pointer } from '../c-api/declarations.ts';
import { DT, numElements, toDims } from '../dtypes.ts';
import { isList } from '../eager/op-attributes.ts';
import { newHostTensor } from '../eager/host-tensor.ts';
import { ATTRIBUTE, type OpAttribute, type TensorValues } from '../native-binding.ts';
import { checked } from '../status.ts';
import { PeakMemory } from './peak-memory.ts';

/** One output of an op in a graph under construction: a symbolic tensor. */
export interface GraphNode {
  readonly output: GraphOutput;
  readonly dtype: number;
  /** The shape is empty if TensorFlow does not even know the rank, as for resources and dequeued values. */
  readonly shape: readonly number[];
  /** Whether TensorFlow could infer the size of every axis. */
  readonly isStatic: boolean;
  /** Whether the value depends only on constants. TensorFlow may then compute it once and reuse its memory. */
  readonly isConstant: boolean;
  /** The number of ops on the longest path from the inputs, with control edges. All-reduces start in this order. */
  readonly depth: number;
}

/** A control dependency: an op for which another one waits without reading its outputs. */
export interface Predecessor {
  readonly operation: Pointer;
  readonly depth: number;
}

/** Equal constants with at most this many elements share one node. */
const MAX_SHARED_ELEMENTS = 16;

const NO_INPUTS = { inputs: [], attributes: [], predecessors: [] } as const;

type InputGroup = GraphNode | readonly GraphNode[];

/** An op of a graph, with all that is needed to add it to another one. */
export interface RecordedOp {
  readonly operation: Pointer;
  readonly type: string;
  readonly inputs: readonly InputGroup[];
  readonly attributes: readonly OpAttribute[];
  predecessors: readonly Pointer[];
  /** Adds a copy of a source op (a constant or a placeholder) to another graph. Ops with inputs lack this. */
  readonly addSource?: (graph: Graph) => GraphNode;
  /** The values of a constant. */
  readonly values?: TensorValues;
  readonly valuesSpec?: Pick<GraphNode, 'shape' | 'dtype'>;
}

/** Builds a TensorFlow graph op by op. TensorFlow infers the shapes as the ops are added. */
export class Graph {
  readonly api: CApi;
  readonly pointer: Pointer;
  /** The op types in the order of their addition. Ranks compare a hash of them to check that their graphs match. */
  readonly opTypes: string[] = [];
  readonly peakMemory: PeakMemory = new PeakMemory();
  readonly #constants = new Map<string, GraphNode>();
  /** With `isRecorded`, this lists the ops in order. A graph cannot be edited, so rewrites copy it from this list. */
  readonly recorded: RecordedOp[] = [];
  readonly #isRecorded: boolean;
  #nextNameSuffix = 0;

  constructor(api: CApi, isRecorded: boolean = false) {
    this.api = api;
    this.#isRecorded = isRecorded;
    this.pointer = api.TF_NewGraph();
  }

  /** Adds an op with `numOutputs` outputs. An input is an array if the op takes a list there, as Concat does. */
  add(
    type: string,
    inputs: readonly InputGroup[],
    attributes: readonly OpAttribute[],
    numOutputs: number,
    predecessors: readonly Predecessor[] = [],
  ): GraphNode[] {
    const operation = this.addOperation(type, inputs, attributes, predecessors);
    const operands = inputs.flat() as readonly GraphNode[];
    const depth = 1 + Math.max(0, ...[...operands, ...predecessors].map((predecessor) => predecessor.depth));
    const isConstant = operands.every((input) => input.isConstant);
    const outputs = Array.from({ length: numOutputs }, (_, index) =>
      this.#describeOutput({ oper: operation, index }, depth, isConstant),
    );
    this.peakMemory.record(type, operands, outputs);
    return outputs;
  }

  /** Works like `add` with `numOutputs` = 1, and returns that output. */
  add1(type: string, inputs: readonly InputGroup[], attributes: readonly OpAttribute[]): GraphNode {
    return this.add(type, inputs, attributes, 1)[0] as GraphNode;
  }

  /** Adds an op and returns the op itself, for ops that run for their side effects. */
  addOperation(
    type: string,
    inputs: readonly InputGroup[],
    attributes: readonly OpAttribute[],
    predecessors: readonly Predecessor[] = [],
  ): Pointer {
    const { api } = this;
    const description = api.TF_NewOperation(this.pointer, type, `${type}_${this.#nextNameSuffix++}`);
    for (const input of inputs) {
      if (Array.isArray(input)) {
        const outputs = (input as readonly GraphNode[]).map((node) => node.output);
        api.TF_AddInputList(description, outputs, outputs.length);
      } else {
        api.TF_AddInput(description, (input as GraphNode).output);
      }
    }
    for (const { operation } of predecessors) {
      api.TF_AddControlInput(description, operation);
    }
    for (const attribute of attributes) {
      setGraphAttribute(api, description, attribute);
    }
    this.opTypes.push(type);
    const operation = checked(api, type, (status) => api.TF_FinishOperation(description, status));
    if (this.#isRecorded) {
      this.recorded.push({
        operation,
        type,
        inputs,
        attributes,
        predecessors: predecessors.map((one) => one.operation),
      });
    }
    return operation;
  }

  /** Makes a recorded op wait for another op, which may have been added later. */
  addControlEdge(from: Pointer, to: RecordedOp): void {
    this.api.TF_AddOperationControlInput(this.pointer, to.operation, from);
    to.predecessors = [...to.predecessors, from];
  }

  /** Adds a constant. Small equal ones share a node, because tfjs creates the same ones thousands of times. */
  constant(shape: readonly number[], dtype: number, values: TensorValues): GraphNode {
    if (dtype === DT.STRING || values.length > MAX_SHARED_ELEMENTS) {
      return this.#addConstant(shape, dtype, values);
    }
    // −0 and 0 have different bits, so they need different keys.
    const numbers = Array.from(values as ArrayLike<number | bigint>, (value) =>
      Object.is(value, -0) ? '-0' : `${value}`,
    );
    const key = `${dtype}:${shape.join(',')}:${numbers.join(',')}`;
    const node = this.#constants.get(key) ?? this.#addConstant(shape, dtype, values);
    this.#constants.set(key, node);
    return node;
  }

  #addConstant(shape: readonly number[], dtype: number, values: TensorValues): GraphNode {
    const { api } = this;
    const tensor = newHostTensor(api, shape, dtype, values);
    try {
      const description = api.TF_NewOperation(this.pointer, 'Const', `Const_${this.#nextNameSuffix++}`);
      checked(api, 'Const', (status) => api.TF_SetAttrTensor(description, 'value', tensor, status));
      api.TF_SetAttrType(description, 'dtype', dtype);
      this.opTypes.push('Const');
      const operation = checked(api, 'Const', (status) => api.TF_FinishOperation(description, status));
      if (this.#isRecorded) {
        // The caller may change its array afterwards.
        const copy = values.slice();
        const addSource = (graph: Graph): GraphNode => graph.constant(shape, dtype, copy);
        const valuesSpec = { shape, dtype };
        this.recorded.push({ operation, type: 'Const', ...NO_INPUTS, addSource, values: copy, valuesSpec });
      }
      return this.#describeOutput({ oper: operation, index: 0 }, /* depth */ 0, /* isConstant */ true);
    } finally {
      api.TF_DeleteTensor(tensor);
    }
  }

  /** @param shape - It is null if even the rank is unknown. */
  placeholder(name: string, shape: readonly number[] | null, dtype: number): GraphNode {
    const { api } = this;
    const validName = name.replaceAll(/[^A-Za-z0-9_]/g, '_');
    const description = api.TF_NewOperation(this.pointer, 'Placeholder', `${validName}_${this.#nextNameSuffix++}`);
    api.TF_SetAttrType(description, 'dtype', dtype);
    api.TF_SetAttrShape(description, 'shape', toDims(shape ?? []), shape?.length ?? -1);
    const operation = checked(api, 'Placeholder', (status) => api.TF_FinishOperation(description, status));
    const addSource = (graph: Graph): GraphNode => graph.placeholder(name, shape, dtype);
    if (this.#isRecorded) this.recorded.push({ operation, type: 'Placeholder', ...NO_INPUTS, addSource });
    return this.#describeOutput({ oper: operation, index: 0 }, /* depth */ 0, /* isConstant */ false);
  }

  cast(node: GraphNode, dtype: number): GraphNode {
    return this.add1('Cast', [node], [typeAttribute('SrcT', node.dtype), typeAttribute('DstT', dtype)]);
  }

  reshape(node: GraphNode, shape: readonly number[]): GraphNode {
    const dims = this.constant([shape.length], DT.INT32, Int32Array.from(shape));
    return this.add1('Reshape', [node, dims], [typeAttribute('T', node.dtype), typeAttribute('Tshape', DT.INT32)]);
  }

  /** Flattens tensors of one type, and concatenates them into one vector. */
  concat(nodes: readonly GraphNode[], attributes: readonly OpAttribute[] = []): GraphNode {
    const parts = nodes.map((node) => this.reshape(node, [numElements(node.shape)]));
    const [first] = parts as [GraphNode];
    if (parts.length === 1) return first;
    const axis = this.constant([], DT.INT32, Int32Array.of(0));
    const types = [typeAttribute('T', first.dtype), typeAttribute('Tidx', DT.INT32)];
    return this.add1('ConcatV2', [parts, axis], [intAttribute('N', parts.length), ...types, ...attributes]);
  }

  /** Returns a range of a vector. TensorFlow copies nothing if it starts at an aligned address. */
  slice(vector: GraphNode, begin: number, length: number): GraphNode {
    const range = [begin, length].map((value) => this.constant([1], DT.INT32, Int32Array.of(value)));
    return this.add1('Slice', [vector, ...range], [typeAttribute('T', vector.dtype), typeAttribute('Index', DT.INT32)]);
  }

  /** Cuts a vector into parts. TensorFlow copies nothing if every part starts at an aligned address. */
  split(vector: GraphNode, lengths: readonly number[], attributes: readonly OpAttribute[] = []): GraphNode[] {
    if (lengths.length === 1) return [vector];
    const count = lengths.length;
    const sizes = this.constant([count], DT.INT32, Int32Array.from(lengths));
    const axis = this.constant([], DT.INT32, Int32Array.of(0));
    const types = [typeAttribute('T', vector.dtype), typeAttribute('Tlen', DT.INT32)];
    return this.add(
      'SplitV',
      [vector, sizes, axis],
      [intAttribute('num_split', count), ...types, ...attributes],
      count,
    );
  }

  /** Reinterprets the bytes as another type. For example, bfloat16 [N, 2] becomes float32 [N], and the reverse. */
  bitcast(node: GraphNode, dtype: number): GraphNode {
    return this.add1('Bitcast', [node], [typeAttribute('T', node.dtype), typeAttribute('type', dtype)]);
  }

  delete(): void {
    this.recorded.length = 0;
    this.api.TF_DeleteGraph(this.pointer);
  }

  #describeOutput(output: GraphOutput, depth: number, isConstant: boolean): GraphNode {
    const shape = this.#shape(output);
    return {
      output,
      dtype: this.api.TF_OperationOutputType(output),
      shape: shape ?? [],
      isStatic: shape !== null && shape.every((size) => size >= 0),
      isConstant,
      depth,
    };
  }

  /** Returns the inferred shape, with −1 for unknown sizes, or null if the rank is unknown. */
  #shape(output: GraphOutput): number[] | null {
    const { api } = this;
    return checked(api, 'shape', (status) => {
      const rank = api.TF_GraphGetTensorNumDims(this.pointer, output, status);
      if (rank < 0) {
        return null;
      }
      const dims = new BigInt64Array(Math.max(rank, 1));
      api.TF_GraphGetTensorShape(this.pointer, output, dims, rank, status);
      return Array.from(dims.subarray(0, rank), Number);
    });
  }
}

/** Returns the op that computes a value, for use as a control dependency. */
export function operationOf(node: GraphNode): Predecessor {
  return { operation: node.output.oper, depth: node.depth };
}

/** Returns a string that identifies the node within its graph. */
export function keyOf({ output }: GraphNode): string {
  return `${output.oper}:${output.index}`;
}

export function typeAttribute(name: string, dtype: number): OpAttribute {
  return { name, type: ATTRIBUTE.TYPE, value: dtype };
}

export function typeListAttribute(name: string, dtypes: readonly number[]): OpAttribute {
  return { name, type: ATTRIBUTE.TYPE, value: dtypes };
}

export function intAttribute(name: string, value: number | readonly number[]): OpAttribute {
  return { name, type: ATTRIBUTE.INT, value };
}

export function boolAttribute(name: string, value: boolean): OpAttribute {
  return { name, type: ATTRIBUTE.BOOL, value };
}

export function stringAttribute(name: string, value: string | readonly string[]): OpAttribute {
  return { name, type: ATTRIBUTE.STRING, value };
}

/** Returns the attributes of a PartitionedCall whose function XLA compiles. */
export function xlaCallAttributes(
  name: string,
  inputs: readonly Pick<GraphNode, 'dtype'>[],
  outputs: readonly Pick<GraphNode, 'dtype'>[],
): OpAttribute[] {
  const typesOf = (values: typeof inputs): number[] => values.map(({ dtype }) => dtype);
  return [
    typeListAttribute('Tin', typesOf(inputs)),
    typeListAttribute('Tout', typesOf(outputs)),
    { name: 'f', type: ATTRIBUTE.FUNCTION, value: name },
    boolAttribute('_XlaMustCompile', true),
  ];
}

export function floatAttribute(name: string, value: number): OpAttribute {
  return { name, type: ATTRIBUTE.FLOAT, value };
}

/** Sets an attribute of a graph node with the C function for its type, which differs for a list and a single value. */
function setGraphAttribute(api: CApi, description: Pointer, attribute: OpAttribute): void {
  const { name, value } = attribute;
  switch (attribute.type) {
    case ATTRIBUTE.STRING: {
      if (isList(value)) {
        const lengths = BigUint64Array.from(value as string[], (text) => BigInt(Buffer.byteLength(text)));
        return api.TF_SetAttrStringList(description, name, value as string[], lengths, value.length);
      }
      const bytes = Buffer.from(value as string, 'utf8');
      return api.TF_SetAttrString(description, name, bytes, bytes.length);
    }
    case ATTRIBUTE.INT:
      return isList(value)
        ? api.TF_SetAttrIntList(description, name, toDims(value as ArrayLike<number>), value.length)
        : api.TF_SetAttrInt(description, name, BigInt(value as number));
    case ATTRIBUTE.FLOAT:
      return isList(value)
        ? api.TF_SetAttrFloatList(description, name, Float32Array.from(value as ArrayLike<number>), value.length)
        : api.TF_SetAttrFloat(description, name, value as number);
    case ATTRIBUTE.BOOL:
      return isList(value)
        ? api.TF_SetAttrBoolList(description, name, Uint8Array.from(value as ArrayLike<number>, Number), value.length)
        : api.TF_SetAttrBool(description, name, value === true ? 1 : 0);
    case ATTRIBUTE.TYPE:
      return isList(value)
        ? api.TF_SetAttrTypeList(description, name, Int32Array.from(value as ArrayLike<number>), value.length)
        : api.TF_SetAttrType(description, name, value as number);
    case ATTRIBUTE.SHAPE: {
      const shape = value as readonly number[];
      if (!isList(shape[0])) return api.TF_SetAttrShape(description, name, toDims(shape), shape.length);
      const shapes = value as readonly (readonly number[])[];
      const ranks = Int32Array.from(shapes, ({ length }) => length);
      return api.TF_SetAttrShapeList(description, name, shapes.map(toDims), ranks, shapes.length);
    }
    case ATTRIBUTE.FUNCTION:
      return api.TF_SetAttrFuncName(description, name, value as string, Buffer.byteLength(value as string));
    default:
      throw new Error(`attribute ${name} has the unknown kind ${attribute.type}`);
  }
}
