import * as tf from '@tensorflow/tfjs-core';
import { backendKind } from './inputs.ts';
import { warnOnce } from './label-warnings.ts';

// A class-level loss on cosines computes a number from any logits, so only this check can tell its user of wrong ones.
// Shapes: B = batch size, C = classes.

/** Rounding takes a cosine slightly beyond 1, in bfloat16 up to 1.008. */
const LARGEST_COSINE = 1.02;

/** The outputs of these ops lie between −1 and 1, like cosines. */
const BOUNDED_ACTIVATIONS: readonly string[] = ['Softmax', 'Sigmoid', 'Tanh'];

/** The logits that `classLogits.cosine` has made, which need no check. */
export const knownCosines: WeakSet<tf.Tensor['dataId']> = new WeakSet();

/** The outputs of layers models. tfjs never traces those, so they have values on any backend. */
export const modelOutputs: WeakSet<tf.Tensor['dataId']> = new WeakSet();

const REMEDY =
  "This loss needs the embeddings' cosines to the class weights, and applies the scale itself. End a layers model " +
  'with cosineHead(tf, { numClasses }). In your own loop, call classHead(loss)(embeddings, weights, labels).';

/**
 * Returns the function that a loss on cosines calls with each batch. On the host it checks every batch. From a GPU it
 * reads two numbers in the calls 2, 4, 8, …, without waiting for them, because logits can outgrow ±1 late in training.
 * It skips the first call there, so that a loss that is created anew in each step reads nothing.
 */
export function cosineWarnings(loss: string): (logits_BC: tf.Tensor2D) => void {
  const warn = warnOnce(loss);
  let [numCalls, hasWarned] = [0, false];
  const report = (problem: string | undefined): void => {
    if (problem === undefined) return;
    hasWarned = true;
    warn(`the logits are not cosines, because ${problem}. ${REMEDY}`);
  };
  return (logits_BC) => {
    if (hasWarned || knownCosines.has(logits_BC.dataId)) return;
    const kind = backendKind();
    if (kind === 'unknown' && !modelOutputs.has(logits_BC.dataId)) return;
    numCalls++;
    if (kind !== 'host' && (numCalls === 1 || !Number.isInteger(Math.log2(numCalls)))) return;
    report(activationProblem(logits_BC));
    const extremes = tf.stack([tf.max(tf.abs(logits_BC)), tf.max(tf.abs(tf.sub(tf.sum(tf.square(logits_BC), 1), 1)))]);
    if (kind === 'host') return report(valueProblem(extremes.dataSync()));
    tf.keep(extremes)
      .data()
      .then((values) => report(valueProblem(values)))
      .catch(() => undefined) // The program may have disposed of its backend meanwhile.
      .finally(() => extremes.dispose());
  };
}

/** Looks on the gradient tape for the op that made the logits. */
function activationProblem({ dataId }: tf.Tensor): string | undefined {
  const { activeTape, gradientDepth } = tf.engine().state;
  const activation = (gradientDepth > 0 ? activeTape : []).find(
    ({ kernelName, outputs }) => BOUNDED_ACTIVATIONS.includes(kernelName) && outputs[0]?.dataId === dataId,
  );
  return activation && `they come from a ${activation.kernelName.toLowerCase()} activation`;
}

/** Takes the logits' largest magnitude, and the largest difference of a row's squared norm from 1. */
function valueProblem([largest = 0, normError = 1]: Iterable<number>): string | undefined {
  if (largest > LARGEST_COSINE) return `they reach ±${largest.toPrecision(3)}`;
  // One-hot rows have a norm of 1 too, and can be the cosines of a perfect model.
  const areUnitVectors = normError < 1e-4 && largest < 0.9999;
  return areUnitVectors ? 'every row has a norm of 1, as normalized embeddings do' : undefined;
}
