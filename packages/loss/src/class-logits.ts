import * as tf from '@tensorflow/tfjs-core';
import type { ClassLogits } from './contract.ts';
import { knownCosines } from './cosine-warnings.ts';
import { LossInputError } from './errors.ts';
import { checkMatrix } from './inputs.ts';
import { rowCosines, unitRows } from './unit-vectors.ts';

/**
 * Computes logits [B, C] from embeddings [B, D] and class weights [C, D].
 *
 * - `cosine` normalizes both. A vector with a norm below 1e-6 gives cosines of 0 and gets no gradient.
 * - `inner` computes plain dot products.
 *
 * @throws LossInputError
 * @example
 * const { loss } = arcFaceLoss()(classLogits.cosine(embeddings, weights), labels);
 */
export const classLogits: { readonly cosine: ClassLogits; readonly inner: ClassLogits } = {
  cosine: (embeddings_BD: tf.Tensor2D, weights_CD: tf.Tensor2D) => {
    checkSizes(embeddings_BD, weights_CD);
    const cosines_BC = tf.tidy(() => rowCosines(unitRows(embeddings_BD).unit_BD, weights_CD));
    knownCosines.add(cosines_BC.dataId);
    return cosines_BC;
  },
  inner: (embeddings_BD: tf.Tensor2D, weights_CD: tf.Tensor2D) => {
    checkSizes(embeddings_BD, weights_CD);
    return tf.matMul(embeddings_BD, weights_CD, false, true);
  },
};

function checkSizes(embeddings_BD: tf.Tensor2D, weights_CD: tf.Tensor2D): void {
  checkMatrix('classLogits', 'embeddings', embeddings_BD);
  checkMatrix('classLogits', 'weights', weights_CD);
  const [dimension, weightDimension] = [embeddings_BD.shape[1], weights_CD.shape[1]];
  if (dimension !== weightDimension) {
    throw new LossInputError(
      'classLogits',
      'weights',
      `must be [classes, ${dimension}] for embeddings of ${dimension} dimensions, got [${weights_CD.shape.join(', ')}]`,
    );
  }
}
