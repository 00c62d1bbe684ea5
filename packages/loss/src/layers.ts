import * as tf from '@tensorflow/tfjs-core';
import type { ClassLevelLoss, LossResult, PairLevelLoss } from './contract.ts';
import { copyMask } from './copies.ts';
import { modelOutputs } from './cosine-warnings.ts';
import type { CrossBatchMemory } from './cross-batch-memory.ts';
import { withGradient } from './custom-gradient.ts';
import { LossInputError } from './errors.ts';
import { labelTensor } from './inputs.ts';
import { anchorProblem, roundingProblem, warnOnce, withoutLabelWarnings } from './label-warnings.ts';
import { labelsOfTargets, modelListeners } from './layers-targets.ts';
import { throwIfAny } from './option-checks.ts';
import { meanOverAnchors } from './result.ts';
import { nonzeroRows } from './unit-vectors.ts';
import { warnOfUnknownOptions } from './unknown-options.ts';

// Shapes: B = batch size, C = classes.

export interface LayersLossOptions {
  /**
   * The weight of each label, as in `{ 0: 1, 1: 4 }`. It multiplies the losses of that class's samples before their mean
   * is taken, in training and in validation. It replaces the `classWeight` of `fit`, which cannot weight these losses.
   */
  readonly classWeight?: Readonly<Record<number, number>>;
}

const CLASS_WEIGHT_PROBLEM =
  'the classWeight of fit and fitDataset scales the whole batch instead of weighting its samples. ' +
  'Remove it there, and compile with layersLoss(loss, { classWeight }).';
const METRICS_PROBLEM =
  "tfjs's metrics, such as 'accuracy', expect one-hot targets, so their values are wrong for this loss. " +
  'Compile with metrics: [layersAccuracy(loss)] instead.';
const COPIES_PROBLEM =
  'a validation batch has copies of a sample, with the same label and the same embedding. pkSampler makes them for ' +
  'classes with fewer than K samples. layersAccuracy does not count them as hits, but they lower the validation loss. ' +
  'Put the validation samples in the order of validationOrder(labels), which repeats none.';
const OUTPUTS_PROBLEM =
  'tfjs gives the validation results of a model with several outputs the wrong names, whatever its losses. val_loss is ' +
  "the first output's loss alone. For the other results, call the losses on what model.predict returns.";

/**
 * Adapts a loss to `model.compile` of tfjs-layers. The model's output is the embeddings for a pair-level loss, and the logits for
 * a class-level one. A loss on cosines, which is every class-level loss but softmax, needs a {@link cosineHead} as the last
 * layer. The targets are one integer label for each sample, or what {@link layersTargets} makes of them.
 *
 * A {@link crossBatchMemory} is used only in training, so validation neither reads nor fills it.
 *
 * @throws LossOptionsError
 * @example
 * const model = tf.sequential({ layers: [tf.layers.dense({ inputShape: [2], units: 8 })] });
 * model.compile({ optimizer: 'adam', loss: layersLoss(circleLoss({ gamma: 80, margin: 0.4 })) });
 */
export function layersLoss(
  loss: PairLevelLoss | ClassLevelLoss,
  options: LayersLossOptions = {},
): (targets: tf.Tensor, outputs: tf.Tensor) => tf.Scalar {
  const { classWeight } = options;
  warnOfUnknownOptions('layersLoss', options, { classWeight });
  if (classWeight !== undefined) throwIfAny('layersLoss', classWeightProblems(loss, classWeight));
  const validate = validationLoss(loss);
  const warnOfClassWeight = warnOnce(loss.name);
  const warnOfMetrics = warnOnce(loss.name);
  const warnOfOutputs = warnOnce(loss.name);
  let hasSeveralOutputs = false;

  const adapted = (targets: tf.Tensor, outputs: tf.Tensor): tf.Scalar =>
    tf.tidy(() => {
      const labels = labelsOfTargets(loss.name, targets);
      modelOutputs.add(outputs.dataId);
      const isTraining = tf.engine().state.gradientDepth > 0;
      if (!isTraining && hasSeveralOutputs) warnOfOutputs(OUTPUTS_PROBLEM);
      const result = isTraining ? loss(outputs, labelTensor(loss.name, labels)) : validate(outputs, labels);
      const value = classWeight === undefined ? result.loss : weightedMean(result, labels, classWeight);
      // tfjs tells a loss nothing about `fit`'s options. But by the backward pass, its tape has the ops that they caused.
      const returned: tf.Scalar = onBackward(value, () => {
        const isWeighted = opsThatRead(returned, 'Multiply').some(({ inputs }) => inputs['b']?.rank === 1);
        if (isWeighted) warnOfClassWeight(CLASS_WEIGHT_PROBLEM);
        if (opsThatRead(targets, 'ArgMax').length > 0) warnOfMetrics(METRICS_PROBLEM);
      });
      return returned;
    });
  modelListeners.set(adapted, ({ hasNamedMetric, numOutputs }) => {
    if (hasNamedMetric) warnOfMetrics(METRICS_PROBLEM);
    hasSeveralOutputs = numOutputs > 1;
  });
  return adapted;
}

/** Returns the loss for validation batches. It warns of those that make `val_loss` look better than it is. */
function validationLoss(
  loss: PairLevelLoss | ClassLevelLoss,
): (outputs: tf.Tensor, labels: ArrayLike<number>) => LossResult {
  if (loss.kind === 'class') return (logits_BC, labels) => loss(logits_BC, labelTensor(loss.name, labels));
  const withoutMemory = (loss as Partial<CrossBatchMemory>).withoutMemory ?? loss;
  const [warnOfAnchors, warnOfRounding] = [warnOnce(loss.name), warnOnce(loss.name)];
  let [batchSize, hasSeenCopies] = [0, false];
  return (embeddings_BD, labels) => {
    warnOfRounding(roundingProblem(labels));
    // The short last batch often has no anchor, and counts for little.
    batchSize = Math.max(batchSize, labels.length);
    const problem = labels.length === batchSize ? anchorProblem(labels) : undefined;
    if (problem !== undefined) {
      warnOfAnchors(
        `a validation batch has no anchor with both a positive and a negative, because ${problem}. The validation loss ` +
          'is therefore misleading. validationSplit takes the last samples, and no validation data is shuffled, so put ' +
          'the validation samples in the order of validationOrder(labels), and pass them as validationData.',
      );
    }
    const labels_B = labelTensor(loss.name, labels);
    const result = withoutLabelWarnings(() => withoutMemory(embeddings_BD, labels_B));
    if (!hasSeenCopies && hasCopies(embeddings_BD as tf.Tensor2D, labels_B)) {
      hasSeenCopies = true;
      warnOnce(loss.name)(COPIES_PROBLEM);
    }
    return result;
  };
}

function hasCopies(embeddings_BD: tf.Tensor2D, labels_B: tf.Tensor1D): boolean {
  const numEqual_B = tf.mul(tf.sum(copyMask(embeddings_BD, labels_B), 1), nonzeroRows(embeddings_BD));
  return tf.max(numEqual_B).dataSync()[0]! > 1;
}

function classWeightProblems(loss: PairLevelLoss | ClassLevelLoss, classWeight: object): string[] {
  if (loss.isPooled === true) {
    return [`classWeight needs a loss for each sample, but this ${loss.name} loss has one for the whole batch`];
  }
  return Object.entries(classWeight)
    .filter(([, weight]) => !(Number.isFinite(weight) && weight >= 0))
    .map(([label, weight]) => `classWeight[${label}] must be a finite number of at least 0, got ${String(weight)}`);
}

/** Like Keras and tfjs, this divides by the number of samples. PyTorch's CrossEntropyLoss divides by the sum of their weights. */
function weightedMean(
  { losses_B, statistics }: LossResult,
  labels: ArrayLike<number>,
  classWeight: Readonly<Record<number, number>>,
): tf.Scalar {
  const weights = Array.from(labels, (label) => {
    const weight = classWeight[label];
    if (weight !== undefined) return weight;
    throw new LossInputError('layersLoss', 'labels', `include ${label}, which has no weight; add it to classWeight`);
  });
  return meanOverAnchors(tf.mul(losses_B, weights), statistics.validAnchors);
}

/** Returns x, and calls `hook` when the backward pass reaches it, like `register_hook` in PyTorch. */
function onBackward(x: tf.Scalar, hook: () => void): tf.Scalar {
  return withGradient([x], () => ({
    value: tf.clone(x),
    saved: [],
    gradient: (dy) => {
      hook();
      return [tf.clone(dy)];
    },
  }));
}

/** Returns the ops of one kind on the gradient tape that have the tensor as an input. */
function opsThatRead(tensor: tf.Tensor, kernelName: string): { inputs: tf.NamedTensorMap }[] {
  return tf
    .engine()
    .state.activeTape.filter(
      (op) => op.kernelName === kernelName && Object.values(op.inputs).some(({ id }) => id === tensor.id),
    );
}
