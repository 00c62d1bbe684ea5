import {
  classLogits,
  type LossResult,
  normFaceLoss,
  type PairLevelLoss,
  type ShardableLoss,
  unifiedLoss,
} from '@circlet/loss';
import { stopGradient } from '@circlet/ops';
import { callPlugin, describeValue, optionsFor, pluginFailure } from '@circlet/plugins';
import type { PluginLossRecipe } from '@circlet/recipe';
import * as tf from '@tensorflow/tfjs-core';
import { TrainingPlanError } from '../errors.ts';
import type { ClassLossInputs, LossDefinition, PairLossInputs } from './define-loss.ts';

type LossEntry = Pick<PluginLossRecipe, 'level' | 'options'> & { readonly kind: string };

/** What a plugin's `build` returns: a plain formula, or a complete loss of @circlet/loss, which has a `kind`. */
type Built = ((...inputs: unknown[]) => unknown) &
  Partial<Pick<ShardableLoss, 'logits' | 'weightsPerClass'>> & { readonly kind?: string };

/**
 * Adapts a loss from a plugin (a user's file) to the interface of the built-in ones. The statistics for the dashboard
 * come from a built-in loss without a margin. Nothing uses that loss's value, so TensorFlow prunes it from the graph.
 *
 * @param find Returns the plugin's definition. It is first called in tracing, so evaluation does not need the plugin.
 */
export function pluginLoss(recipe: LossEntry, find: () => LossDefinition): PairLevelLoss | ShardableLoss {
  const { kind: name, level = 'pair' } = recipe;
  // `x` holds embeddings or class cosines, and the mask `nonzero_B` is 0 for samples whose embedding is all zeros.
  const evaluate = (
    x: tf.Tensor2D,
    labels: tf.Tensor1D,
    inputs: () => PairLossInputs | ClassLossInputs,
    statistics: () => LossResult,
    nonzero_B?: tf.Tensor1D,
  ): LossResult => {
    const definition = find();
    const built = buildFunction(definition, recipe);
    if (built.kind !== undefined) return callPlugin(definition, () => built(x, labels, nonzero_B)) as LossResult;
    const given = inputs();
    const value = callPlugin(definition, () => built(given));
    const [size] = labels.shape;
    const isLoss = value instanceof tf.Tensor && value.dtype === 'float32';
    if (!isLoss || !['', String(size)].includes((value as tf.Tensor).shape.join())) {
      throw pluginFailure(
        definition,
        `returned ${describeValue(value)}. Return a float32 scalar tensor, or a tensor [${size}] with one loss for each sample.`,
      );
    }
    const valid_B = tf.ones<tf.Rank.R1>([size]);
    return {
      ...statistics(),
      loss: value.rank === 0 ? (value as tf.Scalar) : tf.mean(value),
      losses_B: tf.mul(valid_B, value),
      valid_B,
    };
  };
  if (level === 'pair') {
    const loss = (embeddings: tf.Tensor2D, labels: tf.Tensor1D): LossResult =>
      evaluate(
        embeddings,
        labels,
        () => pairInputs(embeddings, labels),
        () => unifiedLoss({ gamma: 1, margin: 0 })(stopGradient(embeddings), labels),
      );
    return Object.assign(Object.defineProperty(loss, 'name', { value: name }), { kind: 'pair' as const });
  }
  const loss = (cosines: tf.Tensor2D, labels: tf.Tensor1D, nonzero_B?: tf.Tensor1D): LossResult =>
    evaluate(
      cosines,
      labels,
      () => ({ cosines, labels, targets: equalMask(labels, tf.range(0, cosines.shape[1], 1, 'int32')) }),
      () => normFaceLoss({ gamma: 1 })(stopGradient(cosines), labels, nonzero_B),
      nonzero_B,
    );
  return Object.assign(Object.defineProperty(loss, 'name', { value: name }), {
    kind: 'class' as const,
    logits: 'cosine' as const,
    weightsPerClass: 1,
    shard(): never {
      throw new TrainingPlanError(
        `the loss ${name} of a plugin cannot train a sharded head. Set head.sharded to false.`,
      );
    },
  });
}

function buildFunction(definition: LossDefinition, { level = 'pair', options }: LossEntry): Built {
  const built = callPlugin(definition, () => definition.build({ options: optionsFor(definition, options) }));
  if (typeof built !== 'function') {
    const problem = `returned ${describeValue(built)} from build. Return a function of the loss's inputs.`;
    throw pluginFailure(definition, problem);
  }
  const { kind = level, logits = 'cosine', weightsPerClass = 1 } = built as Built;
  if (kind !== level) throw pluginFailure(definition, `built a ${kind}-level loss. Define it with level: '${kind}'.`);
  if (logits !== 'cosine' || weightsPerClass !== 1) {
    const problem = 'built a loss of inner products or sub-centers. Name that built-in loss in the recipe instead.';
    throw pluginFailure(definition, problem);
  }
  return built as Built;
}

function pairInputs(embeddings: tf.Tensor2D, labels: tf.Tensor1D): PairLossInputs {
  const same = equalMask(labels, labels);
  const indices = tf.range(0, labels.size, 1, 'int32');
  const positives = tf.sub<tf.Tensor2D>(same, equalMask(indices, indices));
  const cosines = classLogits.cosine(embeddings, embeddings);
  return { embeddings, labels, cosines, positives, negatives: tf.sub(1, same) };
}

function equalMask(rows: tf.Tensor1D, columns: tf.Tensor1D): tf.Tensor2D {
  return tf.cast(tf.equal<tf.Tensor2D>(tf.expandDims(rows, 1), tf.expandDims(columns, 0)), 'float32');
}
