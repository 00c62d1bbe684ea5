import type { Pointer } from '../c-api/declarations.ts';
import { DT } from '../dtypes.ts';
import type { OpAttribute } from '../native-binding.ts';
import { boolAttribute, type GraphNode, stringAttribute } from './graph.ts';
import { PRODUCT_OPS } from './precision.ts';
import type { AddedOp } from './recomputation.ts';

// This file decides which ops the XLA compiler fuses, much as `torch.compile` would. A cluster is a group of connected
// ops that are compiled together. A scope is a call of `scope(body)`, and the ops that `body` traces form a cluster.
//
// There are two modes. In layer mode, each scope covers one layer, such as a GELU, and matrix products stay outside. In
// whole-pass mode, a scope covers the forward and backward pass. The first product in a scope turns that mode on.
//
// A whole pass is cut at the first convolution or matrix product after each residual sum, and after its mirror image in
// the backward pass. A network's equal blocks thus become equal clusters, which are compiled once. The sum stays in one
// cluster with the batch norm that follows it, and XLA fuses nothing into a product anyway.
//
// A collective op, such as an all-reduce, splits a scope into two clusters. Its data leaves the graph and
// returns, so TensorFlow misses the dependency. A cluster starts only when all its inputs exist, so a single cluster
// for `f(allReduce(g(x)))` would wait for its own output and deadlock.

/** An op with more inputs or outputs stays unfused: TensorFlow runs it in one launch, and XLA compiles it slowly. */
const MAX_FUSED_PARTS = 16;

/** Gradients leave a cluster at its end, so it ends after this many conv weight gradients, to let all-reduces start. */
const FILTER_GRADIENTS_PER_CLUSTER = 16;

const SUMS: ReadonlySet<string> = new Set(['Add', 'AddV2']);

/** These ops launch nothing, so they are compiled only to keep a cluster in one piece. */
const VIEWS: ReadonlySet<string> = new Set(['Identity', 'Reshape']);

/**
 * In layer mode, these ops may join the cluster that computed their float32 operand, even after its scope has ended, so
 * that the operand need not be written to memory. An example is the cast to 16 bits for the next matrix product.
 */
const EPILOGUES: ReadonlySet<string> = new Set(['Cast', 'Sum', 'Identity']);

/**
 * XLA would draw other numbers from a seed than TensorFlow's kernel does, so that op stays outside the clusters. The ops that
 * derive its pair of seeds do too, because it reads them on the host.
 */
function drawsRandomNumbers(type: string, [first]: readonly GraphNode[]): boolean {
  const derivesSeeds = (type === 'Unpack' || type === 'Sub') && first?.dtype === DT.INT32 && first.shape.at(-1) === 2;
  return derivesSeeds || type === 'StatelessRandomUniform';
}

export class XlaClusters {
  readonly isEnabled: boolean;
  readonly #clusterOfOp = new Map<Pointer, string>();
  /** The number of products that were compiled up to each op. */
  readonly #productsUpTo = new Map<Pointer, number>();
  #numProducts = 0;
  #scopeDepth = 0;
  #reachesCollectives = false;
  #mode: 'layer' | 'whole-pass' = 'layer';
  #clusterNumber = 0;
  #numFilterGradients = 0;
  #hasResidualSum = false;

  constructor(isEnabled: boolean) {
    this.isEnabled = isEnabled;
  }

  /** Marks the ops that `body` adds. A scope inside another one is part of it. */
  scope<T>(body: () => T): T {
    if (this.#scopeDepth === 0) this.#startNewCluster();
    this.#scopeDepth++;
    try {
      return body();
    } finally {
      this.#scopeDepth--;
    }
  }

  /** Whether a collective op was traced inside a scope. Fusion then adds dependencies, so all must start in traced order. */
  get reachesCollectives(): boolean {
    return this.#reachesCollectives;
  }

  /** Whether XLA compiles a convolution or a matrix product. */
  get compilesProducts(): boolean {
    return this.#mode === 'whole-pass';
  }

  /** Whether the ops that are traced now belong to a pass that XLA compiles as a whole. */
  get isInWholePass(): boolean {
    return this.#mode === 'whole-pass' && this.openCluster !== undefined;
  }

  /** The cluster that is being traced, if there is one. */
  get openCluster(): string | undefined {
    return this.isEnabled && this.#scopeDepth > 0 ? `scope${this.#clusterNumber}` : undefined;
  }

  /** Ends the current cluster before a collective op. */
  cutAtCollective(): void {
    this.#reachesCollectives ||= this.openCluster !== undefined;
    this.#startNewCluster();
  }

  #startNewCluster(): void {
    this.#clusterNumber++;
    this.#numFilterGradients = 0;
    this.#hasResidualSum = false;
  }

  /** Ends the cluster if an op of this type begins the next block. Call it before the op's operands are cast. */
  cutBefore(type: string): void {
    if (this.#hasResidualSum && PRODUCT_OPS.has(type)) this.#startNewCluster();
  }

  /**
   * Calls `add` with the op's attributes, which name a cluster if XLA is to compile the op.
   *
   * @param original - The op of the forward pass that this one repeats for activation checkpointing.
   */
  mark(op: AddedOp, add: (attributes: readonly OpAttribute[]) => GraphNode[], original?: Pointer): GraphNode[] {
    const cluster = this.#clusterFor(op, original);
    if (cluster === undefined) return add(op.attributes);
    const outputs = add([...op.attributes, boolAttribute('_XlaCompile', true), stringAttribute('_XlaScope', cluster)]);
    if (PRODUCT_OPS.has(op.type)) {
      this.#mode = 'whole-pass';
      this.#numProducts++;
    }
    for (const { output } of outputs) {
      this.#clusterOfOp.set(output.oper, cluster);
      this.#productsUpTo.set(output.oper, this.#numProducts);
    }
    this.#hasResidualSum ||= this.#isResidualSum(op);
    if (op.type === 'Conv2DBackpropFilter') {
      this.#numFilterGradients++;
      if (this.#numFilterGradients === FILTER_GRADIENTS_PER_CLUSTER) this.#startNewCluster();
    }
    return outputs;
  }

  /** Returns whether an op adds two batches of images of one shape, one of which has skipped a product. */
  #isResidualSum({ type, inputs }: AddedOp): boolean {
    const [a, b] = inputs.flat();
    if (!SUMS.has(type) || a?.shape.length !== 4 || a.shape.join() !== b?.shape.join()) return false;
    return this.#productsUpTo.get(a.output.oper) !== this.#productsUpTo.get(b.output.oper);
  }

  #clusterFor(op: AddedOp, original: Pointer | undefined): string | undefined {
    if (this.#mode === 'layer' && original !== undefined) return this.#recomputedClusterOf(original);
    const open = this.openCluster;
    if (open !== undefined) return this.#isWorthFusing(op, open) ? open : undefined;
    return this.#mode === 'layer' ? this.#epilogueClusterOf(op) : undefined;
  }

  /** Returns the cluster of an op that activation checkpointing repeats, so that it is fused like its original. */
  #recomputedClusterOf(original: Pointer): string | undefined {
    const cluster = this.#clusterOfOp.get(original);
    return cluster === undefined ? undefined : `${cluster}_recomputed`;
  }

  #isWorthFusing({ type, inputs, numOutputs }: AddedOp, cluster: string): boolean {
    const operands = inputs.flat();
    if (Math.max(operands.length, numOutputs) > MAX_FUSED_PARTS) return false;
    if (drawsRandomNumbers(type, operands)) return false;
    if (VIEWS.has(type)) return operands.some(({ output }) => this.#clusterOfOp.get(output.oper) === cluster);
    // Constants stay outside, because several clusters share them, and XLA can crash on a cluster that returns one.
    return !operands.every(({ isConstant }) => isConstant);
  }

  /** An epilogue's other operands are constants, so it gives the cluster no new input to wait for. */
  #epilogueClusterOf({ type, inputs }: AddedOp): string | undefined {
    const [first, ...others] = inputs.flat();
    const isEpilogue = EPILOGUES.has(type) && first?.dtype === DT.FLOAT && others.every(({ isConstant }) => isConstant);
    return isEpilogue ? this.#clusterOfOp.get(first.output.oper) : undefined;
  }
}
