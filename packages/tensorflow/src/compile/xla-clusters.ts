import type { Pointer } from '../c-api/declarations.ts';
import { DT } from '../dtypes.ts';
import type { OpAttribute } from '../native-binding.ts';
import { boolAttribute, type GraphNode, stringAttribute } from './graph.ts';
import { PRODUCT_OPS } from './precision.ts';
import type { AddedOp } from './recomputation.ts';

/** An op with more inputs or outputs stays unfused: TensorFlow runs it in one launch, and XLA compiles it slowly. */
const MAX_FUSED_PARTS = 16;

/** Gradients leave a cluster at its end, so it ends after this many conv weight gradients, to let all-reduces start. */
const FILTER_GRADIENTS_PER_CLUSTER = 16;

/** These ops launch nothing, so they are compiled only to keep a cluster in one piece. */
const VIEWS: ReadonlySet<string> = new Set(['Identity', 'Reshape']);

/**
 * These ops join the cluster that computed their float32 operand, so that the operand need not be written to memory: the cast to 16
 * bits for the next matrix product, and the sum that gives a bias's gradient.
 */
const EPILOGUES: ReadonlySet<string> = new Set(['Cast', 'Sum', 'Identity']);

/**
 * Decides which ops of a graph the XLA compiler fuses, much as `torch.compile` would. Connected ops with the same
 * `_XlaScope` attribute are compiled together, as one cluster, and two scopes are never joined. A scope covers either
 * one layer, such as a GELU, or the whole forward and backward pass with its matrix products.
 *
 * A cluster starts only when all its inputs exist. A collective op (a port), such as an all-reduce, sends its input out
 * of the graph and later receives the result, so TensorFlow does not see that one depends on the other. A cluster with
 * ops on both sides would wait for its own output. So a scope holds consecutive ops and ends at the next collective op.
 * Constants belong to no scope, because several scopes share them. An op in EPILOGUES adds no input to its cluster, so
 * it may join at any time.
 */
export class XlaClusters {
  readonly isEnabled: boolean;
  readonly #clusterOfOp = new Map<Pointer, string>();
  #scopeDepth = 0;
  #reachesPorts = false;
  #compilesProducts = false;
  #numScopes = 0;
  #numFilterGradients = 0;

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

  /** Whether a scope has held a collective op. Such a graph must start its collective ops in the order in which they were added. */
  get reachesPorts(): boolean {
    return this.#reachesPorts;
  }

  /** Whether XLA compiles a convolution or a matrix product, which means that scopes cover whole passes, not layers. */
  get compilesProducts(): boolean {
    return this.#compilesProducts;
  }

  /** The cluster of the single layer that is being traced, if there is one. */
  get layerCluster(): string | undefined {
    return this.#compilesProducts ? undefined : this.#openCluster;
  }

  get #openCluster(): string | undefined {
    return this.isEnabled && this.#scopeDepth > 0 ? `scope${this.#numScopes}` : undefined;
  }

  /** Ends the current cluster before a collective op. */
  cutAtPort(): void {
    this.#reachesPorts ||= this.#openCluster !== undefined;
    this.#startNewCluster();
  }

  #startNewCluster(): void {
    this.#numScopes++;
    this.#numFilterGradients = 0;
  }

  /**
   * Calls `add` with the op's attributes, which name a cluster if XLA is to compile the op.
   *
   * @param original - The op of the forward pass that this one repeats for activation checkpointing.
   */
  mark(op: AddedOp, add: (attributes: readonly OpAttribute[]) => GraphNode[], original?: Pointer): GraphNode[] {
    const repeatsLayer = original !== undefined && !this.#compilesProducts;
    const cluster = repeatsLayer ? this.#recomputedClusterOf(original) : this.#clusterFor(op);
    if (cluster === undefined) return add(op.attributes);
    const outputs = add([...op.attributes, boolAttribute('_XlaCompile', true), stringAttribute('_XlaScope', cluster)]);
    for (const { output } of outputs) this.#clusterOfOp.set(output.oper, cluster);
    this.#compilesProducts ||= PRODUCT_OPS.has(op.type);
    if (op.type === 'Conv2DBackpropFilter') {
      this.#numFilterGradients++;
      if (this.#numFilterGradients === FILTER_GRADIENTS_PER_CLUSTER) this.#startNewCluster();
    }
    return outputs;
  }

  /** Returns the cluster of an op that activation checkpointing repeats, so that it is fused like its original. */
  #recomputedClusterOf(original: Pointer): string | undefined {
    const cluster = this.#clusterOfOp.get(original);
    return cluster === undefined ? undefined : `${cluster}_recomputed`;
  }

  /** Outside a scope, only an epilogue joins a cluster. Inside, an op joins the open one if it is worth compiling. */
  #clusterFor({ type, inputs, numOutputs }: AddedOp): string | undefined {
    const operands = inputs.flat();
    const open = this.#openCluster;
    if (open === undefined) {
      const [first, ...others] = operands;
      const isEpilogue =
        EPILOGUES.has(type) && first?.dtype === DT.FLOAT && others.every(({ isConstant }) => isConstant);
      return isEpilogue && !this.#compilesProducts ? this.#clusterOfOp.get(first.output.oper) : undefined;
    }
    if (Math.max(operands.length, numOutputs) > MAX_FUSED_PARTS) return undefined;
    const isWorthCompiling = VIEWS.has(type)
      ? operands.some(({ output }) => this.#clusterOfOp.get(output.oper) === open)
      : !operands.every(({ isConstant }) => isConstant);
    return isWorthCompiling ? open : undefined;
  }
}
