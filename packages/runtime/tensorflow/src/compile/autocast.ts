import { DT, numElements } from '../dtypes.ts';
import type { OpAttribute } from '../native-binding.ts';
import { type Graph, type GraphNode, typeAttribute } from './graph.ts';
import { inputTypes } from './precision.ts';
import type { Recomputation } from './recomputation.ts';

/** The second operand of these ops is a filter. */
const FILTER_READERS: ReadonlySet<string> = new Set(['Conv2D', 'Conv2DBackpropInput']);

/** The trace that receives the casts. */
interface CastTarget {
  readonly graph: Graph;
  readonly xla: boolean;
  readonly recomputation: Recomputation;
  runUncast(type: string, attributes: OpAttribute[], inputs: GraphNode[], numOutputs: number): GraphNode[];
}

/**
 * Inserts the casts of mixed precision, like `torch.autocast`. In bf16, `matMul(x, w)` becomes
 * `matMul(bf16(x), bf16(w))`. Casts are cached, so the backward pass reuses `bf16(w)`.
 */
export class Autocast {
  /** The 16-bit type, or null in fp32. */
  readonly halfType: number | null;
  readonly #emulatesBf16: boolean;
  readonly #trace: CastTarget;
  readonly #castCache = new Map<string, GraphNode>();
  #fp32ScopeDepth = 0;

  constructor(trace: CastTarget, halfType: number | null, emulatesBf16: boolean) {
    this.#trace = trace;
    this.halfType = halfType;
    this.#emulatesBf16 = emulatesBf16;
  }

  /** Keeps every op that `body` adds in fp32. */
  fp32Scope<T>(body: () => T): T {
    this.#fp32ScopeDepth++;
    try {
      return body();
    } finally {
      this.#fp32ScopeDepth--;
    }
  }

  /** The type in which a matrix product that is added now would read its operands. */
  get productType(): number {
    return this.#fp32ScopeDepth > 0 ? DT.FLOAT : (this.halfType ?? DT.FLOAT);
  }

  /** Casts an op's operands as the rules of mixed precision demand. */
  operands(op: string, nodes: readonly GraphNode[]): readonly GraphNode[] {
    if (this.halfType === null) return nodes;
    const types = inputTypes(op, nodes, this.halfType, this.#fp32ScopeDepth > 0);
    return nodes.map((node, index) => {
      const type = types[index] ?? node.dtype;
      const isFusedFilter = index === 1 && FILTER_READERS.has(op) && this.#trace.xla;
      const isRounded = type === this.halfType && node.dtype !== type;
      const cast = isFusedFilter && isRounded ? this.#castFilter(node, type) : this.cast(node, type);
      // Emulation rounds to bf16 and widens again at once, so the elementwise ops that follow stay in fp32.
      return this.#emulatesBf16 && type === DT.BFLOAT16 ? this.cast(cast, DT.FLOAT) : cast;
    });
  }

  /**
   * cuDNN reads 16-bit filters as OHWI, so XLA would cast and transpose each one in both passes. This spells out that copy,
   * so that the backward pass reuses it. The transpose back to HWIO costs nothing, because it only states a layout.
   */
  #castFilter(filter_HWIO: GraphNode, dtype: number): GraphNode {
    const { graph } = this.#trace;
    const transpose = (node: GraphNode, axes: readonly number[]): GraphNode => {
      const operands = [node, graph.constant([axes.length], DT.INT32, Int32Array.from(axes))];
      const attributes = [typeAttribute('T', dtype), typeAttribute('Tperm', DT.INT32)];
      return this.#trace.runUncast('Transpose', attributes, operands, 1)[0] as GraphNode;
    };
    const key = `${castKey(filter_HWIO, dtype)} OHWI`;
    const filter_OHWI = this.#castCache.get(key) ?? transpose(this.cast(filter_HWIO, dtype), [3, 0, 1, 2]);
    this.#castCache.set(key, filter_OHWI);
    return transpose(filter_OHWI, [1, 2, 3, 0]);
  }

  /** tfjs sets an op's type attribute `T` to float32. This corrects it if the operands were cast to 16 bits. */
  attributesFor(operands: readonly GraphNode[], attributes: readonly OpAttribute[]): readonly OpAttribute[] {
    const { halfType } = this;
    if (halfType === null || operands[0]?.dtype === DT.FLOAT) return attributes;
    // The first operand may be a shape or a condition, as in Select, so the others are checked too.
    if (!operands.some(({ dtype }) => dtype === halfType)) return attributes;
    const isFloatType = ({ name, value }: OpAttribute) => (name === 'T' || name === 'Tparams') && value === DT.FLOAT;
    return attributes.map((attribute) =>
      isFloatType(attribute) ? typeAttribute(attribute.name, halfType) : attribute,
    );
  }

  /** Returns a tensor as float32, which outputs, variables and collective ops need. */
  float32(node: GraphNode): GraphNode {
    return node.dtype === this.halfType ? this.cast(node, DT.FLOAT) : node;
  }

  cast(node: GraphNode, dtype: number): GraphNode {
    if (node.dtype === dtype) return node;
    const key = castKey(node, dtype);
    const cached = this.#castCache.get(key);
    // With activation checkpointing, the backward pass reads a recomputed copy of the cached cast.
    if (cached !== undefined) return this.#trace.recomputation.insteadOf(cached);
    const attributes = [typeAttribute('SrcT', node.dtype), typeAttribute('DstT', dtype)];
    const [cast] = this.#trace.runUncast('Cast', attributes, [node], 1) as [GraphNode];
    // XLA fuses a cast to float32 into its reader. A shared one would be written to memory, and kept for the backward pass.
    if (!this.#trace.xla || dtype !== DT.FLOAT) this.#castCache.set(key, cast);
    return cast;
  }

  /**
   * Fills the cast cache for many float32 weights with one cast of their concatenation, to save GPU kernel launches.
   *
   * @param concatenated - The flat buffer that holds the nodes, if there already is one.
   */
  castTogether(nodes: readonly GraphNode[], concatenated?: GraphNode): void {
    const { graph } = this.#trace;
    const { halfType } = this;
    if (halfType === null || nodes.length < 2) return;
    const lengths = nodes.map(({ shape }) => numElements(shape));
    const parts = graph.split(graph.cast(concatenated ?? graph.concat(nodes), halfType), lengths);
    nodes.forEach((node, index) => {
      // Collective ops start in the order of their depth in the graph. The slice gets the depth that a separate cast
      // would have, so that this order does not change.
      const cast = { ...graph.reshape(parts[index] as GraphNode, node.shape), depth: node.depth + 1 };
      this.#castCache.set(castKey(node, halfType), cast);
    });
  }
}

function castKey({ output }: GraphNode, dtype: number): string {
  return `${output.oper}:${output.index}:${dtype}`;
}
