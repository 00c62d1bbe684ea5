import { fp32 } from '@circlet/ops';
import * as tf from '@tensorflow/tfjs-core';

/** Each row of [B, E] at length 1: the embeddings of one learner of an ensemble, before they are laid beside the others'. */
export function ofUnitLength(x_BE: tf.Tensor2D): tf.Tensor2D {
  return fp32(() => tf.mul(x_BE, tf.pow(tf.maximum(tf.sum(tf.mul(x_BE, x_BE), 1, true), 1e-12), -0.5)));
}
