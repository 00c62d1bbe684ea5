import { getBackend, type Tensor1D } from '@tensorflow/tfjs-core';
import { isFloat32Array, labelsOnHost } from './inputs.ts';

// These are the warnings about labels that are valid, but from which a pair-level loss learns nothing or the wrong thing.

/** A single batch without anchors can be chance, or the short last batch of an epoch. */
const BATCHES_BEFORE_WARNING = 3;

/** From this integer on, float32 has gaps: 2^24 + 1 is rounded to 2^24. */
const FLOAT32_INTEGER_LIMIT = 2 ** 24;

let isMuted = false;

/** Runs a loss without the warnings of this file. */
export function withoutLabelWarnings<Result>(run: () => Result): Result {
  const wasMuted = isMuted;
  isMuted = true;
  try {
    return run();
  } finally {
    isMuted = wasMuted;
  }
}

/** Returns a function that prints the first message that it gets, and no later one. */
export function warnOnce(loss: string): (message: string | undefined) => void {
  let hasWarned = false;
  return (message) => {
    if (hasWarned || message === undefined) return;
    hasWarned = true;
    console.warn(`${loss}: ${message} This is reported only once.`);
  };
}

/** Returns the function that a pair-level loss calls with each batch. It does nothing if the labels are not on the host. */
export function pairLabelWarnings(loss: string): (labels_B: Tensor1D, remembered_M?: Tensor1D) => void {
  const [warnOfAnchors, warnOfRounding] = [warnOnce(loss), warnOnce(loss)];
  let numWithoutAnchors = 0;
  return (labels_B, remembered_M) => {
    const labels = isMuted ? undefined : labelsOnHost(labels_B);
    if (labels === undefined) return;
    warnOfRounding(roundingProblem(labels));
    const remembered = remembered_M === undefined ? [] : labelsOnHost(remembered_M);
    const problem = remembered === undefined ? undefined : anchorProblem(labels, remembered);
    numWithoutAnchors = problem === undefined ? 0 : numWithoutAnchors + 1;
    if (numWithoutAnchors < BATCHES_BEFORE_WARNING) return;
    warnOfAnchors(
      `${numWithoutAnchors} batches in a row had no anchor with both a positive and a negative, so they cannot teach the ` +
        `model to tell classes apart. In the last one, ${problem}. Shuffle the data, or make the batches with pkSampler.`,
    );
  };
}

/** Says why no sample of the batch has both a positive and a negative, or returns undefined if one has. */
export function anchorProblem(labels: ArrayLike<number>, remembered: ArrayLike<number> = []): string | undefined {
  const [classes, others] = [new Set(Array.from(labels)), Array.from(remembered)];
  if (classes.size === 1 && others.every((label) => classes.has(label))) {
    return `all samples have the label ${labels[0]}`;
  }
  const hasPositive = classes.size < labels.length || others.some((label) => classes.has(label));
  return hasPositive ? undefined : 'no two samples have the same label';
}

/** Returns a message if the labels are, or will be, stored as float32, and one is too large for that. */
export function roundingProblem(labels: ArrayLike<number>): string | undefined {
  const isFloat = isFloat32Array(labels);
  if (!isFloat && getBackend() !== 'webgl') return undefined;
  const large = Array.from(labels).find((label) => Math.abs(label) >= FLOAT32_INTEGER_LIMIT);
  if (large === undefined) return undefined;
  const problem = `float32 rounds ids above ${FLOAT32_INTEGER_LIMIT}, so classes with labels such as ${large} can merge.`;
  return isFloat
    ? `the labels are float32, which is the default of tf.tensor and of a data set's batch(). ${problem} ` +
        "Make them with tf.tensor1d(ids, 'int32'), or number the classes 0, 1, 2, …."
    : `the WebGL backend stores int32 as float32. ${problem} Number the classes 0, 1, 2, ….`;
}
