import * as tf from '@tensorflow/tfjs-core';
import { detached, withGradient } from './custom-gradient.ts';
import { positivePart } from './hinge.ts';
import { maskOffset } from './log-sum-exp.ts';
import type { NormalizedMemory } from './memory.ts';
import { unitRows } from './unit-vectors.ts';

// Shapes: B = batch size, R = the anchors' partners (the batch, then any cross-batch memory), D = embedding dimension.

export interface BatchCosines {
  readonly cosines_BR: tf.Tensor2D;
  /** The mask is 1 for each embedding of the batch that is not a zero vector. */
  readonly nonzero_B: tf.Tensor1D;
}

export interface BatchGeometry extends BatchCosines {
  /** The Euclidean distances, between L2-normalized embeddings if `normalize` is set. */
  readonly distances_BR: tf.Tensor2D;
}

export function batchCosines(embeddings_BD: tf.Tensor2D, memory?: NormalizedMemory): BatchCosines {
  const { unit_BD, nonzero_B } = unitRows(embeddings_BD);
  const unit_RD = memory === undefined ? unit_BD : tf.concat2d([unit_BD, memory.unit_MD], 0);
  return { cosines_BR: tf.matMul(unit_BD, unit_RD, false, true), nonzero_B };
}

/** Computes the cosine and the Euclidean distance of each embedding to each partner, like `torch.cdist`. */
export function batchGeometry(
  embeddings_BD: tf.Tensor2D,
  normalize: boolean,
  memory?: NormalizedMemory,
): BatchGeometry {
  const cosines = batchCosines(embeddings_BD, memory);
  // Unit vectors have d² = ‖a‖² + ‖b‖² − 2 a·b = 2 (1 − cosine).
  if (normalize) return { ...cosines, distances_BR: root(tf.mul(tf.sub(1, cosines.cosines_BR), 2)) };
  const partners_RD = memory === undefined ? embeddings_BD : tf.concat2d([embeddings_BD, memory.embeddings_MD], 0);
  const products_BR = tf.matMul(embeddings_BD, partners_RD, false, true);
  const squares_B1 = tf.sum(tf.square(embeddings_BD), 1, true);
  const squares_1R = tf.expandDims(tf.sum(tf.square(partners_RD), 1), 0);
  const squared_BR = tf.sub<tf.Tensor2D>(tf.add(squares_B1, squares_1R), tf.mul(products_BR, 2));
  return { ...cosines, distances_BR: root(squared_BR) };
}

/** Returns √x, with gradient 0 where x is rounding noise around 0, so that equal vectors get no infinite gradient. */
function root(squared_BR: tf.Tensor2D): tf.Tensor2D {
  return withGradient([squared_BR], () => {
    const value = tf.sqrt<tf.Tensor2D>(positivePart(squared_BR));
    return {
      value,
      saved: [value],
      gradient: (dy, [distance]) => {
        const apart_BR = tf.greater(distance!, 1e-6);
        return [tf.where(apart_BR, tf.div(dy, tf.mul(tf.maximum(distance!, 1e-6), 2)), tf.zerosLike(dy))];
      },
    };
  });
}

/** Returns the maximum over the last axis among entries with mask 1, or −1e30 without any. Ties share the gradient. */
export function maskedMax(x: tf.Tensor, mask: tf.Tensor): tf.Tensor {
  return withGradient([x], () => {
    const kept = tf.sub(x, tf.mul(tf.sub(1, mask), maskOffset()));
    const value = tf.max(kept, -1);
    const isMax = tf.mul(tf.cast(tf.equal(kept, tf.expandDims(value, -1)), 'float32'), mask);
    return {
      value,
      saved: [isMax],
      gradient: (dy, [savedIsMax]) => {
        const numTies = tf.maximum(tf.sum(savedIsMax!, -1, true), 1);
        return [tf.mul(savedIsMax!, tf.div(tf.expandDims(dy, -1), numTies))];
      },
    };
  });
}

/** Returns the minimum over the last axis among entries with mask 1, or 1e30 if there is none. */
export function maskedMin(x: tf.Tensor, mask: tf.Tensor): tf.Tensor {
  return tf.neg(maskedMax(tf.neg(x), mask));
}

/** True where a partner is farther from the anchor than the farthest positive, by more than the margin. */
export function beyondHardestPositive(
  distances_BR: tf.Tensor2D,
  positive_BR: tf.Tensor2D,
  margin: number,
): tf.Tensor2D {
  const farthest_B1 = tf.expandDims(maskedMax(detached(distances_BR), positive_BR), 1);
  return tf.greater(detached(distances_BR), tf.add(farthest_B1, margin));
}
