import * as tf from '@tensorflow/tfjs-core';
import type { Labels } from './contract.ts';
import { LossInputError } from './errors.ts';
import { isFloat32Array, isTensor, labelTensor } from './inputs.ts';
import { roundingProblem, warnOnce } from './label-warnings.ts';
import { readValues } from './read-values.ts';

// Shapes: N = samples, D = width of the model's output, K = 1 or D.

/** What {@link layersTargets} reads of a `tf.LayersModel` or of a layer. */
export interface ModelOutputs {
  readonly outputShape: readonly unknown[];
  readonly outputNames?: readonly string[];
  readonly loss?: unknown;
  readonly metrics?: unknown;
}

/** A loss never sees its model, so {@link layersTargets} tells each function that `layersLoss` has made about it. */
export const modelListeners: WeakMap<object, (model: { hasNamedMetric: boolean; numOutputs: number }) => void> =
  new WeakMap();

/**
 * Makes the targets for `model.fit`, `model.evaluate` and `model.trainOnBatch` from one label for each sample. These
 * methods accept only targets of the output's shape, so each label is repeated along its row. `model.fitDataset` takes
 * the labels as they are.
 *
 * @param output - The index or name of the output that the targets are for. A model with one output needs none.
 * @returns An int32 tensor [N, D], which the caller disposes.
 * @throws LossInputError unless the labels are integers and the output has the shape [batch, D]
 * @example
 * const model = tf.sequential({ layers: [tf.layers.dense({ inputShape: [2], units: 8 })] });
 * model.compile({ optimizer: 'adam', loss: layersLoss(circleLoss()) });
 * await model.fit(tf.randomNormal([4, 2]), layersTargets(model, labels));
 */
export function layersTargets(model: ModelOutputs, labels: Labels, output?: number | string): tf.Tensor2D {
  const { shape, index } = chosenOutput(model, output);
  const [, width, ...more] = shape;
  if (typeof width !== 'number' || more.length > 0) {
    const problem = `must have an output [batch, D], got ${JSON.stringify(shape)}; end it with a dense layer`;
    throw new LossInputError('layersTargets', 'model', problem);
  }
  inspectModel(model, index);
  const values = isTensor(labels) ? labelsOfTargets('layersTargets', labels) : labels;
  return tf.tidy(() => {
    const labels_N = labelTensor('layersTargets', values);
    // The loss gets int32 targets, so only here can it be seen that the labels were float32.
    if (isFloat32Array(values)) warnOnce('layersTargets')(roundingProblem(values));
    return tf.tile(tf.expandDims<tf.Tensor2D>(labels_N, 1), [1, width]);
  });
}

/** Returns the integer that each row repeats. One-hot rows would pass a shape check, and train on two classes. */
export function labelsOfTargets(loss: string, targets_NK: tf.Tensor): ArrayLike<number> {
  const values = readValues(loss, 'labels', targets_NK);
  const width = targets_NK.size / (targets_NK.shape[0] ?? 1);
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

/** @throws LossInputError unless `output` names an output, or the model has only one */
function chosenOutput(model: ModelOutputs, output?: number | string): { shape: readonly unknown[]; index: number } {
  const { outputShape, outputNames = [] } = model;
  const shapes = Array.isArray(outputShape[0]) ? (outputShape as unknown[][]) : [outputShape];
  const index = typeof output === 'string' ? outputNames.indexOf(output) : (output ?? (shapes.length > 1 ? -1 : 0));
  const shape = shapes[index];
  if (shape !== undefined) return { shape, index };
  const choices = shapes.map((_, at) => `${at}${outputNames[at] === undefined ? '' : ` or '${outputNames[at]}'`}`);
  throw new LossInputError(
    'layersTargets',
    'output',
    `must say which of the model's outputs the targets are for (${choices.join(', ')}), got ${output}; ` +
      'give fit an array with the targets of each output, and make one of them with layersTargets(model, labels, 0)',
  );
}

/** Notes what the output's loss cannot see of its model. All metrics that are given by name misread these targets. */
function inspectModel({ loss, metrics, outputNames = [] }: ModelOutputs, index: number): void {
  // `compile` takes its losses and metrics for all outputs, or as an object with an entry for each output's name.
  const ofOutput = (setting: unknown): unknown =>
    typeof setting === 'object' && setting !== null && !Array.isArray(setting)
      ? (setting as Record<string, unknown>)[outputNames[index] ?? '']
      : setting;
  const compiled: unknown = Array.isArray(loss) ? loss[index] : ofOutput(loss);
  if (typeof compiled !== 'function') return;
  const hasNamedMetric = [ofOutput(metrics)].flat().some((metric) => typeof metric === 'string');
  modelListeners.get(compiled)?.({ hasNamedMetric, numOutputs: outputNames.length });
}
