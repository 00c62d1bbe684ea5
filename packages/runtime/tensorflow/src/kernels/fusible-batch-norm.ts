// Batch norm for a graph that XLA compiles. It is spelled out as elementwise ops and sums, which XLA fuses with
// the activation and the residual sum. It computes in float32, and rounds its results to the type of x.
import * as tf from '@tensorflow/tfjs-core';
import type { KernelBackend } from '../backend/backend-contract.ts';
import type { GraphNode } from '../compile/graph.ts';
import type { Trace } from '../compile/trace.ts';

// Shapes: C = channels, on the last axis. Each channel's statistics are taken over its values on all other axes.

const NON_CHANNEL_AXES = [0, 1, 2];

/** With fewer sums in its first stage, XLA expects that kernel to be slow, and writes its inputs to memory instead of fusing them. */
const PARALLEL_SUMS = 2 ** 15;
/** XLA adds fewer values than this one after the other, so neither stage is made shorter. */
const MIN_STAGE_LENGTH = 32;

type Inputs<Name extends string> = Readonly<Record<Name, tf.Tensor>>;

/** Batch norm's result is (x − mean) · factor + offset. */
type Operands = [x: tf.Tensor, mean_C: tf.Tensor, factor_C: tf.Tensor, offset_C: tf.Tensor];
/** The gradient of a rectifier's input is `dy` where the batch norm's result is positive, and `ifNegative` elsewhere. */
type RectifierOperands = [dy: tf.Tensor, ifNegative: tf.Tensor, ...Operands];

// These hold nodes, because tfjs disposes of a kernel's intermediate tensors.
const operandsOfResults = new WeakMap<GraphNode, readonly GraphNode[]>();
const operandsOfRelus = new WeakMap<GraphNode, readonly GraphNode[]>();
const operandsOfRectifierGradients = new WeakMap<GraphNode, readonly GraphNode[]>();
const inverseStds = new WeakSet<GraphNode>();

export class FusibleBatchNorm {
  readonly #trace: Trace;
  readonly #backend: KernelBackend;

  constructor(trace: Trace, backend: KernelBackend) {
    this.#trace = trace;
    this.#backend = backend;
  }

  /** Returns y, the mean, the unbiased variance, and as reserves the mean, 1/√(biased variance + ε) and a dummy. */
  forward({ x, scale, offset }: Inputs<'x' | 'scale' | 'offset'>, epsilon: number): tf.Tensor[] {
    return this.#trace.fp32Scope(() => {
      const count = x.size / scale.size;
      // Both sums take one pass over x, as in XLA's own batch norm. Rounding can make their difference negative.
      const [sum_C, sumOfSquares_C] = twoChannelSums(x, tf.square(x));
      const mean_C = tf.mul(sum_C, 1 / count);
      const meanSquare_C = tf.mul(sumOfSquares_C, 1 / count);
      const variance_C = tf.relu(tf.sub(meanSquare_C, tf.square(mean_C)));
      const inverseStd_C = tf.rsqrt(tf.add(variance_C, epsilon));
      const operands: Operands = [x, mean_C, tf.mul(inverseStd_C, scale), offset];
      const y = this.#roundedLike(x, normalize(...operands));
      operandsOfResults.set(this.#nodeOf(y), this.#nodesOf(operands));
      inverseStds.add(this.#nodeOf(inverseStd_C));
      return [y, mean_C, tf.mul(variance_C, count / (count - 1)), tf.clone(mean_C), inverseStd_C, tf.clone(mean_C)];
    });
  }

  /** Returns whether `forward` has computed a batch norm's second reserve. TensorFlow's kernel has other reserves. */
  hasComputed(reserve2: tf.Tensor): boolean {
    return inverseStds.has(this.#nodeOf(reserve2));
  }

  /** dx = scale/√(v+ε) · (dy − mean(dy) − x̂ · mean(dy · x̂)), x̂ = (x − mean)/√(v+ε). */
  backward(inputs: Inputs<'dy' | 'x' | 'scale' | 'reserve1' | 'reserve2'>): tf.Tensor[] {
    const { dy, x, scale, reserve1: mean_C, reserve2: inverseStd_C } = inputs;
    return this.#trace.fp32Scope(() => {
      const ofRectifier = this.#tensorsOf<RectifierOperands>(operandsOfRectifierGradients.get(this.#nodeOf(dy)));
      const [dy1, dy2, dy3] = ofRectifier === undefined ? [dy, dy, dy] : rectifierGradients(...ofRectifier);
      const count = x.size / scale.size;
      const standardized = tf.mul(tf.sub(x, mean_C), inverseStd_C);
      const [dScale_C, dOffset_C] = twoChannelSums(tf.mul(dy2, standardized), dy1);
      const [meanDy_C, slope_C] = [tf.mul(dOffset_C, 1 / count), tf.mul(dScale_C, 1 / count)];
      const projectedDy = tf.sub(tf.sub(dy3, meanDy_C), tf.mul(standardized, slope_C));
      return [this.#roundedLike(x, tf.mul(projectedDy, tf.mul(inverseStd_C, scale))), dScale_C, dOffset_C];
    });
  }

  /**
   * Returns the gradients of PReLU(y, α), or null unless y is a result of `forward`. They are computed from that batch
   * norm's input, which its gradient reads anyway, so neither y nor its gradient ever reaches memory.
   */
  preluGradient(dy: tf.Tensor, y: tf.Tensor, alpha_C: tf.Tensor): [tf.Tensor, tf.Tensor] | null {
    const operands = this.#tensorsOf<Operands>(operandsOfResults.get(this.#nodeOf(y)));
    if (operands === undefined) return null;
    return this.#trace.fp32Scope(() => [
      this.#rectifierGradient([dy, tf.mul(dy, alpha_C), ...operands]),
      tf.sum(tf.mul(dy, tf.minimum(normalize(...operands), 0)), NON_CHANNEL_AXES),
    ]);
  }

  /** Notes that y is the ReLU of x, for `reluGradient`. */
  noteRelu(x: tf.Tensor, y: tf.Tensor): void {
    const operands = operandsOfResults.get(this.#nodeOf(x));
    if (operands !== undefined) operandsOfRelus.set(this.#nodeOf(y), operands);
  }

  /** Works like `preluGradient` for a ReLU with the result y. */
  reluGradient(dy: tf.Tensor, y: tf.Tensor): tf.Tensor | null {
    const operands = this.#tensorsOf<Operands>(operandsOfRelus.get(this.#nodeOf(y)));
    if (operands === undefined) return null;
    return this.#trace.fp32Scope(() => this.#rectifierGradient([dy, tf.zerosLike(dy), ...operands]));
  }

  #rectifierGradient(operands: RectifierOperands): tf.Tensor {
    const [gradient] = rectifierGradients(...operands);
    operandsOfRectifierGradients.set(this.#nodeOf(gradient), this.#nodesOf(operands));
    return gradient;
  }

  #roundedLike(x: tf.Tensor, result: tf.Tensor): tf.Tensor {
    return this.#tensorOf(this.#trace.cast(this.#nodeOf(result), this.#nodeOf(x).dtype));
  }

  #nodeOf(tensor: tf.Tensor): GraphNode {
    return this.#nodesOf([tensor])[0] as GraphNode;
  }

  #nodesOf(tensors: readonly tf.Tensor[]): GraphNode[] {
    return this.#backend.getInputTensorIds(tensors).map((id) => this.#trace.node(id));
  }

  #tensorOf(node: GraphNode): tf.Tensor {
    return this.#backend.createOutputTensor(this.#trace.register(node));
  }

  #tensorsOf<Tensors extends tf.Tensor[]>(nodes: readonly GraphNode[] | undefined): Tensors | undefined {
    return nodes?.map((node) => this.#tensorOf(node)) as Tensors | undefined;
  }
}

/**
 * Sums two tensors for each channel. A long sum takes two stages on a GPU: over the rows of each of G groups, and then over
 * the groups. XLA would launch the second stage of each sum separately, so both stages are spelled out, and the two sums
 * share the second.
 */
function twoChannelSums(a: tf.Tensor, b: tf.Tensor): [tf.Tensor, tf.Tensor] {
  const numChannels = a.shape[3] as number;
  const numRows = a.size / numChannels;
  // XLA itself would take the largest power of two up to the square root, which is more for very large images.
  const wantedGroups = Math.max(PARALLEL_SUMS / numChannels, 2 ** Math.floor(Math.log2(numRows) / 2));
  let numGroups = Math.floor(Math.min(wantedGroups, numRows / MIN_STAGE_LENGTH));
  while (numGroups >= MIN_STAGE_LENGTH && numRows % numGroups !== 0) numGroups--;
  if (numGroups < MIN_STAGE_LENGTH) return [tf.sum(a, NON_CHANNEL_AXES), tf.sum(b, NON_CHANNEL_AXES)];
  const groupSums_GC = [a, b].map((term) => tf.sum(tf.reshape(term, [numGroups, -1, numChannels]), 1));
  const sums = tf.sum(tf.concat(groupSums_GC, 1), 0);
  return [tf.slice(sums, 0, numChannels), tf.slice(sums, numChannels, numChannels)];
}

function normalize(...[x, mean_C, factor_C, offset_C]: Operands): tf.Tensor {
  return tf.add(tf.mul(tf.sub(x, mean_C), factor_C), offset_C);
}

/**
 * Returns the gradient of a ReLU's or PReLU's input three times, with the test of its sign spelled in three ways. If batch norm's
 * two sums and its result shared one mask, XLA would write that to memory in a pass of its own.
 */
function rectifierGradients(
  ...[dy, ifNegative, x, mean_C, factor_C, offset_C]: RectifierOperands
): [tf.Tensor, tf.Tensor, tf.Tensor] {
  const scaled = tf.mul(tf.sub(x, mean_C), factor_C);
  const threshold_C = tf.neg(offset_C);
  return [
    tf.where(tf.greater(tf.add(scaled, offset_C), 0), dy, ifNegative),
    tf.where(tf.greater(scaled, threshold_C), dy, ifNegative),
    tf.where(tf.lessEqual(scaled, threshold_C), ifNegative, dy),
  ];
}
