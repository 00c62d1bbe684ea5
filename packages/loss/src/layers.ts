import * as tf from '@tensorflow/tfjs-core';
import type { ClassLevelLoss, Labels, PairLevelLoss } from './contract.ts';
import { LossInputError } from './errors.ts';
import { labelTensor } from './inputs.ts';

/**
 * Adapts a loss to `model.compile` of tfjs-layers. The model's output is the embeddings for a pair-level loss, and the logits for
 * a class-level one. The targets are one integer label for each sample, or what {@link layersTargets} makes of them.
 *
 * @example
 * const model = tf.sequential({ layers: [tf.layers.dense({ inputShape: [2], units: 8 })] });
 * model.compile({ optimizer: 'adam', loss: layersLoss(circleLoss({ gamma: 80, margin: 0.4 })) });
 */
export function layersLoss(
  loss: PairLevelLoss | ClassLevelLoss,
): (targets: tf.Tensor, outputs: tf.Tensor) => tf.Scalar {
  return (targets, outputs) =>
    tf.tidy(() => {
      // Each of the B rows holds K copies of its sample's label, where K is 1 or the width of the model's output.
      const targets_BK = tf.reshape<tf.Rank.R2>(targets, [targets.shape[0] ?? 1, -1]);
      return loss(outputs, labelTensor(loss.name, labelsOfTargets(loss.name, targets_BK))).loss;
    });
}

/**
 * Makes the targets for `model.fit`, `model.evaluate` and `model.trainOnBatch` from one label for each sample. These
 * methods accept only targets of the output's shape, so each label is repeated along its row. `model.fitDataset` takes
 * the labels as they are.
 *
 * @returns An int32 tensor [N, D], which the caller disposes.
 * @throws LossInputError unless the labels are integers and the model has one output [batch, D]
 * @example
 * const model = tf.sequential({ layers: [tf.layers.dense({ inputShape: [2], units: 8 })] });
 * model.compile({ optimizer: 'adam', loss: layersLoss(circleLoss()) });
 * await model.fit(tf.randomNormal([4, 2]), layersTargets(model, labels));
 */
export function layersTargets(model: { readonly outputShape: readonly unknown[] }, labels: Labels): tf.Tensor2D {
  const [, width, ...more] = model.outputShape;
  if (typeof width !== 'number' || more.length > 0) {
    const got = JSON.stringify(model.outputShape);
    throw new LossInputError(
      'layersTargets',
      'model',
      `must have one output [batch, D], got ${got}; end it with a dense layer`,
    );
  }
  return tf.tidy(() => {
    const labelValues: tf.Tensor = labelTensor('layersTargets', labels);
    const labels_NK = tf.reshape<tf.Rank.R2>(labelValues, [labelValues.shape[0] ?? 1, -1]);
    const labels_N = labelTensor('layersTargets', labelsOfTargets('layersTargets', labels_NK));
    return tf.tile(tf.expandDims<tf.Tensor2D>(labels_N, 1), [1, width]);
  });
}

/** Returns the integer that each row repeats. One-hot rows would pass a shape check, and train on two classes. */
function labelsOfTargets(loss: string, targets_BK: tf.Tensor2D): ArrayLike<number> {
  const values = targets_BK.dataSync();
  const width = targets_BK.shape[1];
  const firstOfRow = (at: number): number | undefined => values[at - (at % width)];
  const index = values.findIndex((value, at) => !Number.isInteger(value) || value !== firstOfRow(at));
  if (index < 0) return values.filter((_, at) => at % width === 0);
  throw new LossInputError(
    loss,
    'labels',
    `must be one integer for each sample, but row ${Math.floor(index / width)} is not; ` +
      'pass layersTargets(model, labels), with labels.argMax(1) if they are one-hot',
  );
}
