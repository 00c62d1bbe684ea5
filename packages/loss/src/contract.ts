import type { Scalar, Tensor1D, Tensor2D, Tensor3D } from '@tensorflow/tfjs-core';

// Shapes: B = anchors in the batch, D = embedding dimension, C = classes.

/** Means over the batch, as scalars, without gradient. */
export interface LossStatistics {
  /** Mean s_p over positive pairs; 0 when there are none. */
  readonly meanPositive: Scalar;
  /** Mean s_n over negative pairs; 0 when there are none. */
  readonly meanNegative: Scalar;
  /**
   * Share of pairs past the decision boundary, 0 to 1: of all (anchor, negative) pairs of valid anchors, those that are
   * separated from the anchor's hardest positive as the loss asks for (a lone pair there would lose less than ln 2).
   */
  readonly pastBoundary: Scalar;
  readonly validAnchors: Scalar;
  /** Embeddings without a direction (norm below 1e-6): left out as anchors and as partners. */
  readonly zeroVectors: Scalar;
}

export interface LossResult {
  /** Mean of `losses_B` over valid anchors (or what the loss's reduction option says); 0 when no anchor is valid. */
  readonly loss: Scalar;
  /** Loss of each anchor; 0 where it is not valid. */
  readonly losses_B: Tensor1D;
  /** 1 where the anchor counts, else 0 (float32): sum(losses_B)/sum(valid_B) over shards is the loss of the whole batch. */
  readonly valid_B: Tensor1D;
  readonly statistics: LossStatistics;
  /**
   * Some of what was compared, without gradient: [0] similarities of the first R anchors with K partners or classes, [1] what they
   * are: 1 positive, −1 negative, 0 neither.
   */
  readonly sample_2RK: Tensor3D;
}

/** There is one label for each sample: an int32 tensor [B], or an array or typed array of integers. */
export type Labels = Tensor1D | ArrayLike<number>;

/**
 * The losses' call signatures are declared as methods, whose parameters TypeScript compares in both directions. A loss of the
 * caller's that takes only tensors therefore fits these types, and wrappers such as `classHead` give it only tensors.
 */
interface Signatures {
  pair(this: void, embeddings_BD: Tensor2D, labels_B: Labels): LossResult;
  /** @param memory further partners, of past batches (`remember`) or, with a gradient, of other ranks; none is an anchor. Default: none. */
  memory(this: void, embeddings_BD: Tensor2D, labels_B: Labels, memory?: EmbeddingMemory): LossResult;
  /**
   * logits_BC come from `classLogits`; labels are class indices, a label outside 0 … C − 1 leaves its sample out.
   *
   * @param directed_B 0 for embeddings without a direction, which are left out and counted, else 1. `classHead` passes it for
   *   cosines: they are 0 for such an embedding, but also for one that is orthogonal to every weight. Default: all have one.
   */
  logits(this: void, logits_BC: Tensor2D, labels_B: Labels, directed_B?: Tensor1D): LossResult;
  head(this: void, embeddings_BD: Tensor2D, weights_CD: Tensor2D, labels_B: Labels): LossResult;
}

type PairCall = Signatures['pair'];
type MemoryCall = Signatures['memory'];
type LogitsCall = Signatures['logits'];

/** Embeddings, class weights (one row per class) and labels to a loss. */
export type ClassHead = Signatures['head'];

/**
 * Compares every anchor with every other sample of the batch. Embeddings need not be normalised. Samples with equal labels are of
 * the same class, whatever the values.
 */
export interface PairLevelLoss extends PairCall {
  readonly kind: 'pair';
  readonly name: string;
}

/** A pair-level loss whose partners may be embeddings of past batches too. */
export interface MemoryLoss extends PairLevelLoss, MemoryCall {}

/** Compares every sample with every class weight. */
export interface ClassLevelLoss extends LogitsCall {
  readonly kind: 'class';
  readonly name: string;
  /** `cosine`: normalised embeddings and weights; `inner`: plain products (softmax). */
  readonly logits: 'cosine' | 'inner';
  /** Rows of class weights, and columns of logits, that each class has, one behind the other. */
  readonly weightsPerClass: number;
}

/** Where some of the classes live, when their weights are spread over several ranks. */
export interface ClassShard {
  /** The class of this rank's first column of logits. */
  readonly firstClass: number;
  /** Over all ranks. */
  readonly numClasses: number;
  /**
   * [1, K] of this rank → [ranks, K], in rank order. Its gradient is this rank's own row: every rank computes the same loss from
   * the same numbers, so summing gradients over ranks here would multiply them.
   */
  readonly gather: (row: Tensor2D) => Tensor2D;
}

/** A class-level loss whose classes may be spread over ranks. */
export interface ShardableLoss extends ClassLevelLoss {
  /** The same loss where each rank has the logits of its own classes only; `shardedClassHead` puts it to use. */
  shard(shard: ClassShard): ClassLevelLoss;
}

/** `weights_CD`: one row per class, as torch.nn.Linear keeps them. */
export type ClassLogits = (embeddings_BD: Tensor2D, weights_CD: Tensor2D) => Tensor2D;

/**
 * Embeddings of past batches, the newest first: cross-batch memory (Wang et al., CVPR 2020). Embeddings drift slowly once the
 * learning rate has fallen, so those of some hundred steps ago still are partners worth comparing with.
 *
 * Two tensors of fixed shape, so a compiled step can take and return them. Places that nothing was put in yet hold zeros, which have
 * no direction and are left out as every such vector is.
 */
export interface EmbeddingMemory {
  readonly embeddings_MD: Tensor2D;
  /** int32. */
  readonly labels_M: Tensor1D;
}
