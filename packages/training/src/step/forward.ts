import type { ForwardContext, ForwardResult } from '@circlet/backbone';
import { fp32 } from '@circlet/ops';
import type { DataRecipe } from '@circlet/recipe';
import type { TensorSpec } from '@circlet/tensorflow';
import * as tf from '@tensorflow/tfjs-core';
import type { LossInput } from '../objective/losses.ts';
import type { Model } from '../plan/model.ts';
import type { TrainingPlan } from '../plan/training-plan.ts';

/** The results of a forward pass in training mode. */
export interface TrainingForward {
  /** The `embeddings`, and the `features` before a final batch norm (BNNeck). Without one they are equal. */
  readonly outputs: Readonly<Record<LossInput, tf.Tensor2D>>;
  /** The batch norms' means and variances, concatenated in the buffers' order and summed over the micro-batches. */
  readonly batchStatistics: tf.Tensor1D;
  /** The network's auxiliary loss for each micro-batch. Most networks have none. */
  readonly penalties: readonly tf.Scalar[];
}

/** Returns (pixels − mean) / std for each channel, in the order that the network takes. */
export function normalise(images_BHWC: tf.Tensor, { mean, deviation, bgr }: DataRecipe['normalization']): tf.Tensor4D {
  // A CPU broadcasts a whole row of pixels many times as fast as the values of one.
  const asRow = (values: readonly number[]): tf.Tensor =>
    tf.tensor(values.length === 1 ? [...values] : Array.from({ length: images_BHWC.shape[2] ?? 1 }, () => [...values]));
  const rgb_BHWC = tf.div<tf.Tensor4D>(tf.sub(images_BHWC, asRow(mean)), asRow(deviation));
  return bgr === true ? tf.reverse(rgb_BHWC, 3) : rgb_BHWC;
}

type Tensors = Readonly<Record<string, tf.Tensor>>;

/** Describes a training graph's input of `samplesInGraph` images, or of the output of the frozen layers (`stem`). */
export function imagesSpec({ model: { network, stem }, samplesInGraph }: TrainingPlan): TensorSpec {
  return stem === null
    ? { shape: [samplesInGraph, ...network.inputShape], dtype: 'uint8' }
    : { shape: [samplesInGraph, stem.length], dtype: 'float32' };
}

/**
 * Computes the forward pass of one graph, usually on one micro-batch. If it has several, each goes
 * through the network separately, with its own batch statistics and dropout mask.
 *
 * @param parameters - One set of parameters for each micro-batch.
 * @param inputs - The graph's inputs `images` and `dropoutSeeds`, which has the shape [micro-batches, 2].
 */
export function forwardPasses(
  { model, recipe }: TrainingPlan,
  parameters: readonly Tensors[],
  inputs: Tensors,
): TrainingForward {
  const images = inputs['images'] as tf.Tensor;
  const input = model.stem === null ? normalise(images, recipe.data.normalization) : images;
  const batches = tf.split(input, parameters.length);
  const seeds = tf.unstack(inputs['dropoutSeeds'] as tf.Tensor);
  const forwards = parameters.map((weights, index) =>
    forwardTraining(model, weights, batches[index] as tf.Tensor, recipe.model.batchNorm, seeds[index] as tf.Tensor),
  );
  const [first, ...rest] = forwards as [TrainingForward, ...TrainingForward[]];
  if (rest.length === 0) return first;
  const concatenated = (name: LossInput) => tf.concat(forwards.map(({ outputs }) => outputs[name]));
  return {
    outputs: { embeddings: concatenated('embeddings'), features: concatenated('features') },
    batchStatistics: fp32(() => tf.addN(forwards.map(({ batchStatistics }) => batchStatistics))),
    penalties: forwards.flatMap(({ penalties }) => penalties),
  };
}

/** Runs the network in training mode on one micro-batch. */
function forwardTraining(
  model: Model,
  parameters: Tensors,
  input: tf.Tensor,
  batchNorm: ForwardContext['batchNorm'],
  dropoutSeed: tf.Tensor,
): TrainingForward {
  const statistics = new Map<string, tf.Tensor>();
  const context: ForwardContext = {
    parameters,
    // Training reads running statistics only if they are frozen, and they are then among the graph's parameters.
    buffers: parameters,
    training: true,
    batchNorm,
    frozenBuffers: model.frozenBuffers,
    dropoutSeed,
    recordStatistics(mean, variance) {
      statistics.set(mean.buffer, mean.value);
      statistics.set(variance.buffer, variance.value);
    },
  };
  const result =
    model.stem === null
      ? model.network.forward(input as tf.Tensor4D, context)
      : forwardAfterStem(model, input as tf.Tensor2D, context);
  const orderedStatistics = model.buffers.map(({ name }) => (statistics.get(name) ?? parameters[name]) as tf.Tensor1D);
  return {
    outputs: { embeddings: result.embeddings_BD, features: result.features_BD },
    batchStatistics: orderedStatistics.length === 0 ? tf.zeros([0]) : fp32(() => tf.concat(orderedStatistics)),
    penalties: result.penalty === undefined ? [] : [result.penalty],
  };
}

/** Runs the layers after the frozen ones: the rest of the backbone and the linear layer, if they exist. */
function forwardAfterStem({ network, stem }: Model, stem_BS: tf.Tensor2D, context: ForwardContext): ForwardResult {
  const features_BD = stem?.finish?.(stem_BS, context) ?? stem_BS;
  const embeddings_BD = network.projection?.project(features_BD, context) ?? features_BD;
  // With a linear probe the backbone is frozen, so a loss on its features would train nothing.
  return { embeddings_BD, features_BD: network.probe === undefined ? features_BD : embeddings_BD };
}

/** Returns the context of a forward pass in evaluation mode, whose weights have the batch norms folded in. */
export function foldedContext(folded: Tensors): ForwardContext {
  // 'per-shard' is ordinary batch norm, as opposed to SyncBatchNorm.
  return { parameters: folded, buffers: folded, folded: true, training: false, batchNorm: 'per-shard' };
}
