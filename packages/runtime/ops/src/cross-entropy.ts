import * as tf from '@tensorflow/tfjs-core';
import { OpInputError } from './errors.ts';
import { firstGradient, type KernelDefinition, runKernel } from './kernel.ts';

// Shapes: B = samples, C = classes.

export interface CrossEntropyOptions {
  /** The fraction of the target, from 0 to below 1, that is spread over all classes, as in PyTorch. Default: 0. */
  readonly labelSmoothing?: number;
}

/**
 * Returns each sample's cross-entropy, −Σ_c target_c · log softmax(logits)_c, like an unreduced `F.cross_entropy`.
 *
 * @throws OpInputError for a label smoothing outside its range, and for shapes that do not match
 */
export function softmaxCrossEntropy(
  logits_BC: tf.Tensor2D,
  labels_B: tf.Tensor1D,
  options: CrossEntropyOptions = {},
): tf.Tensor1D {
  const { labelSmoothing = 0 } = options;
  if (!(labelSmoothing >= 0 && labelSmoothing < 1)) {
    throw new OpInputError('softmaxCrossEntropy', `expected label smoothing from 0 to below 1, got ${labelSmoothing}`);
  }
  if (logits_BC.rank !== 2 || labels_B.rank !== 1 || logits_BC.shape[0] !== labels_B.shape[0]) {
    throw new OpInputError(
      'softmaxCrossEntropy',
      `expected logits [B, C] and labels [B], got [${logits_BC.shape.join(', ')}] and [${labels_B.shape.join(', ')}]`,
    );
  }
  const numClasses = logits_BC.shape[1];
  // tfjs's wasm backend returns int32 whatever it is asked for.
  const oneHot_BC = tf.cast(tf.oneHot(tf.cast(labels_B, 'int32'), numClasses), 'float32');
  const targets =
    labelSmoothing === 0 ? oneHot_BC : tf.add(tf.mul(oneHot_BC, 1 - labelSmoothing), labelSmoothing / numClasses);
  return runKernel(SOFTMAX_CROSS_ENTROPY, { logits: logits_BC, targets })[0] as tf.Tensor1D;
}

/** The outputs are the losses [B] and their sum's gradient, softmax(logits) − targets [B, C]. Target rows sum to 1. */
const SOFTMAX_CROSS_ENTROPY: KernelDefinition<'logits' | 'targets'> = {
  name: 'CircletSoftmaxCrossEntropy',
  composed: ({ logits, targets }) => {
    const shifted = tf.sub(logits, tf.max(logits, 1, true));
    const logSumExp_B1 = tf.log(tf.sum(tf.exp(shifted), 1, true));
    const logProbabilities = tf.sub(shifted, logSumExp_B1);
    return [tf.neg(tf.sum(tf.mul(targets, logProbabilities), 1)), tf.sub(tf.exp(logProbabilities), targets)];
  },
  gradient: {
    outputsToSave: [false, true],
    gradFunc: (dys, saved) => {
      const dy_B1 = tf.expandDims(firstGradient(dys), 1);
      return { logits: () => tf.mul(saved[0] as tf.Tensor, dy_B1) };
    },
  },
};
