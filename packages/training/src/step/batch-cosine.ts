// Measures the mean cosine between all embeddings of the global batch, which shows a collapse under any loss. For unit
// vectors u, the cosines of all ordered pairs add up to ‖Σu‖² − B, so the ranks only have to all-reduce Σu.
import { fp32 } from '@circlet/ops';
import * as tf from '@tensorflow/tfjs-core';

/** This offset gives all zero vectors one direction, so that they count as collapsed too. */
const EPSILON = 1e-12;

/** Returns Σu over a graph's embeddings. */
export function sumOfUnitVectors(embeddings_BD: tf.Tensor2D): tf.Tensor1D {
  return fp32(() => {
    const shifted_BD = tf.add(embeddings_BD, EPSILON);
    return tf.sum(tf.mul(shifted_BD, tf.rsqrt(tf.sum(tf.square(shifted_BD), 1, true))), 0);
  });
}

/** Returns the mean cosine from ‖Σu‖². A batch of one image has no pairs, and gets 0. */
export function meanBatchCosine(squaredNormOfSum: number, batchSize: number): number {
  return batchSize === 1 ? 0 : (squaredNormOfSum - batchSize) / (batchSize * (batchSize - 1));
}
