import type { Scalar, Tensor, Tensor2D, Tensor4D } from '@tensorflow/tfjs-core';

/** The role decides a parameter's weight decay. Norm scales, norm offsets and PReLU slopes usually take none. */
export type ParameterRole = 'weight' | 'bias' | 'norm-scale' | 'norm-offset' | 'prelu';

/** A parameter's initialization. Random values come from one seeded stream, in the order of the parameter table. */
export type Initializer =
  | { readonly kind: 'constant'; readonly value: number }
  | { readonly kind: 'normal'; readonly standardDeviation: number }
  | { readonly kind: 'uniform'; readonly bound: number }
  | { readonly kind: 'values'; readonly values: Float32Array };

export interface ParameterSpec {
  /** The name is unique in the network and follows PyTorch: `layer1.0.conv1.weight`. */
  readonly name: string;
  readonly shape: readonly number[];
  readonly role: ParameterRole;
  readonly initializer: Initializer;
  /** This is false for frozen parameters, such as the scale of IResNet's last batch norm or the offset of a BNNeck. */
  readonly trainable: boolean;
}

/** A running statistic of a batch norm. */
export interface BufferSpec {
  readonly name: string;
  readonly shape: readonly number[];
  /** One value for all elements, or each element's own. */
  readonly initial: number | Float32Array;
  /** The weight of a batch in the running average, as PyTorch counts it. Default: 0.1. */
  readonly momentum?: number;
}

/** Looks up a parameter or running statistic by name. */
export type TensorOf = (name: string) => Tensor;

/** A tensor that the network reads in evaluation, and the function that computes it from parameters and buffers. */
export interface FoldedSpec {
  /** A parameter or buffer that is used unchanged keeps its name. */
  readonly name: string;
  readonly shape: readonly number[];
  value(tensorOf: TensorOf): Tensor;
}

/** A backbone as a pure function. Unlike an `nn.Module` it holds no tensors: it lists them, and each forward pass receives them. */
export interface Network {
  readonly name: string;
  /** [height, width, channels]. */
  readonly inputShape: readonly [number, number, number];
  readonly embeddingDimension: number;
  readonly parameters: readonly ParameterSpec[];
  readonly buffers: readonly BufferSpec[];
  /** Evaluation reads these precomputed tensors, with batch norms folded into convolutions and linear layers. */
  readonly folded: readonly FoldedSpec[];
  /** The network's two parts, if it is a backbone plus one linear layer, whether or not the backbone is trained. */
  readonly projection?: LinearProbe;
  /** The same two parts, but set only if the backbone is frozen and the linear layer alone trains (linear probing). */
  readonly probe?: LinearProbe;
  /** Cuts the backbone after its frozen lower layers. It returns null if there is no such cut. */
  stem?(isFrozen: (parameter: string) => boolean): Stem | null;
  /** Runs one forward pass on normalized float32 images. */
  forward(images_BHWC: Tensor4D, context: ForwardContext): ForwardResult;
}

/** The frozen lower layers of a backbone. Their output, S values for each image, can be computed once and cached. */
export interface Stem {
  /** The number of output values for each image, S. */
  readonly length: number;
  forward(images_BHWC: Tensor4D, context: ForwardContext): Tensor2D;
  /** Runs the rest of the backbone on that output. It is absent if the whole backbone is frozen. */
  readonly finish?: (stem_BS: Tensor2D, context: ForwardContext) => Tensor2D;
}

export interface LinearProbe {
  readonly backbone: Network;
  /** The tensors that `project` reads in evaluation. */
  readonly folded: readonly FoldedSpec[];
  /** Turns the backbone's embeddings into the network's. */
  project(features_BD: Tensor2D, context: ForwardContext): Tensor2D;
}

export interface ForwardContext {
  readonly parameters: Readonly<Record<string, Tensor>>;
  /** The running statistics. They are read in evaluation, and in training with frozen batch norms. */
  readonly buffers: Readonly<Record<string, Tensor>>;
  readonly training: boolean;
  /** True means that `parameters` and `buffers` hold the tensors of `Network.folded`. It needs `training: false`. */
  readonly folded?: boolean;
  /**
   * Training takes its statistics from the micro-batch (`per-shard`), all ranks (SyncBatchNorm) or the buffers. Only
   * Circlet's trainer can synchronise. In your own loop, `synchronised` acts as `per-shard` and draws a warning.
   */
  readonly batchNorm: 'per-shard' | 'synchronised' | 'frozen';
  /** The batch norms whose running statistics are named here act as with `frozen`. */
  readonly frozenBuffers?: ReadonlySet<string>;
  /** The int32 [2] key of dropout, made of the seed, the step and the micro-batch. Training with dropout needs it. */
  readonly dropoutSeed?: Tensor;
  /** Each batch norm that is not frozen calls this once in training, with the batch's mean and unbiased variance. */
  recordStatistics?(
    mean: { readonly buffer: string; readonly value: Tensor },
    variance: { readonly buffer: string; readonly value: Tensor },
  ): void;
}

export interface ForwardResult {
  /** The embeddings, which are compared by cosine. They are not normalized. */
  readonly embeddings_BD: Tensor2D;
  /** The features before the BNNeck (a final batch norm), for losses on pairs. Without one they are the embeddings. */
  readonly features_BD: Tensor2D;
  /** A regularization term that training adds to the loss, as a mean over the batch. Most networks have none. */
  readonly penalty?: Scalar;
}
