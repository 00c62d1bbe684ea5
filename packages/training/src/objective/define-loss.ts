import type { nn } from '@circlet/backbone';
import type { PairLevelLoss, ShardableLoss } from '@circlet/loss';
import { define, type Definition, type OptionsSchema } from '@circlet/plugins';
import type { PairLossInputs } from '@circlet/recipe';
import type { Tensor, Tensor1D, Tensor2D } from '@tensorflow/tfjs-core';

export type { PairLossInputs };

/** The inputs of a class-level loss. They cover one micro-batch, like the batch of one process under PyTorch's DDP. */
export interface ClassLossInputs {
  /** The class index of each sample: int32 [B]. */
  readonly labels: Tensor1D;
  /** The embeddings [B, D], not normalised. */
  readonly embeddings: Tensor2D;
  /** The trained class weights [C, D], not normalised. */
  readonly classWeights: Tensor2D;
  /** The cosine similarity of each sample with the trained weights of each class, [B, C]. */
  readonly cosines: Tensor2D;
  /** The labels as one-hot rows, float32 [B, C]. */
  readonly targets: Tensor2D;
}

export interface LossContext<Options> {
  /** The keys of the recipe's entry in `losses`, with the defaults filled in. */
  readonly options: Options;
  /** The number of classes in the training data. */
  readonly numClasses: number;
  /** The width of the embeddings that the loss gets. */
  readonly embeddingDimension: number;
}

interface LossSpecOf<Options, Inputs, LibraryLoss extends PairLevelLoss | ShardableLoss> {
  /** A recipe selects the loss with `losses: [{ kind: NAME }]`. */
  readonly name: string;
  /** A default or a schema for each key that a recipe may set beside `kind`. */
  readonly options?: OptionsSchema<Options>;
  /**
   * Returns the loss: a function that gives a scalar or one loss for each sample, an `nn.module`, or a loss of
   * `circlet/loss`. A `tf.variable` that is created here is trained. One that is not trainable is a buffer, which the
   * function may `assign`.
   */
  // With the call signature of `LibraryLoss` in the union, TypeScript would not infer a function's input types.
  build(
    context: LossContext<Options>,
  ): ((inputs: Inputs) => Tensor) | nn.Module<Inputs> | Pick<LibraryLoss, 'kind' | 'name'>;
}

/** A loss that compares the samples of the global batch with each other. */
export interface PairLossSpec<Options> extends LossSpecOf<Options, PairLossInputs, PairLevelLoss> {
  readonly level?: 'pair';
}

/** A loss that compares each sample with trained class weights. */
export interface ClassLossSpec<Options> extends LossSpecOf<Options, ClassLossInputs, ShardableLoss> {
  readonly level: 'class';
}

export interface LossDefinition extends Definition {
  readonly level?: 'pair' | 'class';
  build(context: LossContext<unknown>): unknown;
}

/**
 * Defines a loss. A pair-level loss, the default, compares the samples of the global batch. With `level: 'class'`, it compares each
 * sample with class weights that Circlet trains. Export the result from a file, and pass that file with `--plugin`.
 *
 * @param spec - Its `name` in recipes, its `options` with their defaults, its `level`, and `build`, which returns the loss function.
 * @throws PluginError (`CIRCLET_PLUGIN_DEFINITION`)
 * @example
 * export default defineLoss({
 *   name: 'pull-push',
 *   options: { margin: 0.5 },
 *   build: ({ options }) => ({ cosines, positives, negatives }) =>
 *     tf.mean(tf.add(tf.mul(positives, tf.sub(1, cosines)), tf.mul(negatives, tf.relu(tf.sub(cosines, options.margin))))),
 * });
 */
export function defineLoss<Options = object>(spec: PairLossSpec<Options>): LossDefinition;
export function defineLoss<Options = object>(spec: ClassLossSpec<Options>): LossDefinition;
export function defineLoss<Options>(spec: PairLossSpec<Options> | ClassLossSpec<Options>): LossDefinition {
  return define('loss', spec);
}
