import type { Scalar, Tensor, Tensor1D, Tensor2D, Tensor3D } from '@tensorflow/tfjs-core';

// The types that all losses share. s_p and s_n are an anchor's similarities to its own class and to other classes.
// Shapes: B = anchors in the batch, D = embedding dimension, C = classes, M = rows of the cross-batch memory.
// A pair-level loss compares samples with each other, and a class-level loss compares them with class weights.

/**
 * Any `tf.Tensor`, such as a variable or a model's prediction. The losses check its rank when they are called.
 */
// Unlike `Tensor`, this also passes for a `Tensor2D`, which the arguments of a user's own loss or head must.
// eslint-disable-next-line @typescript-eslint/no-explicit-any
export type AnyTensor = Tensor<any>;

// The containers of tensors are types, because `tf.tidy` and `tf.dispose` accept no interface.

/** Scalar statistics of the batch. They have no gradient. */
export type LossStatistics = {
  /** Mean s_p over positive pairs; 0 when there are none. */
  readonly meanPositive: Scalar;
  /** Mean s_n over negative pairs; 0 when there are none. */
  readonly meanNegative: Scalar;
  /**
   * The fraction of (anchor, negative) pairs that are separated from the anchor's hardest positive by the margin that the loss
   * asks for. Such a pair alone would have a loss below ln 2.
   */
  readonly pastBoundary: Scalar;
  /** The number of anchors that contribute to the loss. */
  readonly validAnchors: Scalar;
  /** The number of embeddings with a norm below 1e-6. They are excluded from all pairs. */
  readonly zeroVectors: Scalar;
};

/** The caller owns these tensors. Call the loss inside `tf.tidy` or `minimize`, or pass the result to `tf.dispose`. */
export type LossResult = {
  /** The scalar to minimize: by default the mean of `losses_B` over valid anchors, or 0 if there is none. */
  readonly loss: Scalar;
  /** The loss of each anchor, or 0 where it is not valid. */
  readonly losses_B: Tensor1D;
  /** A float32 mask of the valid anchors. Over micro-batches, sum(losses_B) / sum(valid_B) is the loss of the whole batch. */
  readonly valid_B: Tensor1D;
  readonly statistics: LossStatistics;
  /**
   * Similarities for plots, without gradient, of shape [2, R, K]. [0] holds those of the first R anchors to K other
   * samples or classes, and [1] marks each as positive (1), negative (−1) or neither (0).
   */
  readonly sample_2RK: Tensor3D;
};

/** There is one label for each sample: an int32 tensor [B], or an array or typed array of integers. */
export type Labels = AnyTensor | ArrayLike<number>;

/**
 * The losses' call signatures. They are declared as methods, whose parameters TypeScript checks loosely, so a user's
 * loss that accepts only tensor labels fits too. That is safe, because wrappers such as `classHead` pass only tensors.
 */
interface Signatures {
  pair(this: void, embeddings_BD: AnyTensor, labels_B: Labels): LossResult;
  /** @param memory More samples to compare the anchors with, from past batches or from other ranks. */
  memory(this: void, embeddings_BD: AnyTensor, labels_B: Labels, memory?: EmbeddingMemory): LossResult;
  /**
   * The logits come from `classLogits` or `cosineHead`. Labels are class indices, and a sample whose label is outside 0 … C − 1 is
   * ignored. That draws a warning if the labels are an array, or a tensor of the cpu or wasm backend.
   *
   * @param nonzero_B A mask that is 0 for zero embeddings, which are ignored and counted. `classHead` passes it,
   * because cosines of 0 alone do not tell them from embeddings that are orthogonal to all weights. Default: all 1.
   */
  logits(this: void, logits_BC: AnyTensor, labels_B: Labels, nonzero_B?: AnyTensor): LossResult;
  head(this: void, embeddings_BD: AnyTensor, weights_CD: AnyTensor, labels_B: Labels): LossResult;
}

type PairCall = Signatures['pair'];
type MemoryCall = Signatures['memory'];
type LogitsCall = Signatures['logits'];

/** A function from embeddings, class weights (one row per class) and labels to a loss. */
export type ClassHead = Signatures['head'];

/**
 * Compares every anchor with every other sample of the batch. Embeddings need not be normalised. Samples with equal labels are of
 * the same class, whatever the values.
 */
export interface PairLevelLoss extends PairCall {
  readonly kind: 'pair';
  readonly name: string;
  /** Whether the loss compares its anchors with a cross-batch memory that it gets as its third argument. */
  readonly acceptsMemory?: boolean;
  /** True if the loss has one value for the whole batch, which each valid entry of `losses_B` repeats. */
  readonly isPooled?: boolean;
}

/** A pair-level loss that can also compare anchors with a cross-batch memory. */
export interface MemoryLoss extends PairLevelLoss, MemoryCall {}

/** Compares every sample with every class weight. */
export interface ClassLevelLoss extends LogitsCall {
  readonly kind: 'class';
  readonly name: string;
  /** `cosine`: normalised embeddings and weights; `inner`: plain products (softmax). */
  readonly logits: 'cosine' | 'inner';
  /** The number of consecutive weight rows, and of logit columns, that belong to each class. */
  readonly weightsPerClass: number;
  /** True if the loss has one value for the whole batch, which each valid entry of `losses_B` repeats. */
  readonly isPooled?: boolean;
}

/** Says which classes one rank holds when the class weights are split over the ranks, as in Partial FC. */
export interface ClassShard {
  /** The class of this rank's first column of logits. */
  readonly firstClass: number;
  /** The number of classes over all ranks. */
  readonly numClasses: number;
  /**
   * An all-gather from [1, K] to [ranks, K], in rank order. Its gradient must be this rank's own row, not a sum over ranks,
   * because every rank computes the same loss.
   */
  readonly gather: (row: Tensor2D) => Tensor2D;
  /**
   * The elementwise sum or maximum of a vector over all ranks, which needs no gradient. The built-in losses prefer it to
   * `gather`, whose result grows with the number of ranks.
   */
  readonly allReduce?: (values: Tensor1D, operation: 'sum' | 'max') => Tensor1D;
}

/** A class-level loss whose classes may be spread over ranks. */
export interface ShardableLoss extends ClassLevelLoss {
  /** Returns the same loss for a rank that has only the logits of its own classes; see `shardedClassHead`. */
  shard(shard: ClassShard): ClassLevelLoss;
}

/** Computes logits [B, C]. `weights_CD` has one row per class, as in torch.nn.Linear. */
export type ClassLogits = (embeddings_BD: AnyTensor, weights_CD: AnyTensor) => Tensor2D;

/**
 * A cross-batch memory (Wang et al., CVPR 2020) of past embeddings, newest first. Embeddings drift slowly late in training, so
 * those of a few hundred steps ago are still useful partners.
 *
 * Both tensors have a fixed shape, so a compiled step can take and return them. Unused rows are zero, and the losses ignore them.
 */
export type EmbeddingMemory = {
  readonly embeddings_MD: Tensor2D;
  /** The int32 label of each row. */
  readonly labels_M: Tensor1D;
};
