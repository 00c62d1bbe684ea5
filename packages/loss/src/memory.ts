import * as tf from '@tensorflow/tfjs-core';
import type { AnyTensor, EmbeddingMemory, Labels } from './contract.ts';
import { detached } from './custom-gradient.ts';
import { checkedLabels } from './inputs.ts';
import { LossInputError } from './errors.ts';
import { countProblems, throwIfAny } from './option-checks.ts';
import { unitRows } from './unit-vectors.ts';

// Shapes: B = batch size, M = capacity of the memory, R = B + M, D = embedding dimension.

/**
 * Creates an empty cross-batch memory for `capacity` embeddings. Fill it with {@link remember}.
 *
 * @throws LossOptionsError
 * @example
 * const memory = emptyMemory(1024, 2);
 */
export function emptyMemory(capacity: number, dimension: number): EmbeddingMemory {
  throwIfAny('emptyMemory', countProblems({ capacity, dimension }));
  return { embeddings_MD: tf.zeros([capacity, dimension]), labels_M: tf.zeros([capacity], 'int32') };
}

/**
 * Returns a new memory with the batch added and the oldest entries dropped. The added rows get no gradient. You must
 * dispose of the old memory's tensors.
 *
 * This is the pure form, for compiled steps. `minimize` and `tf.tidy` free the new memory like any other tensor, unless you
 * call `tf.keep` on its tensors. In an ordinary training loop, {@link crossBatchMemory} does all this for you.
 *
 * In data-parallel training, pass the all-gathered batch in rank order, so that all ranks keep the same memory.
 *
 * @throws LossInputError
 * @example
 * const old = emptyMemory(1024, 2);
 * const memory = remember(old, embeddings, labels);
 * tf.dispose(old);
 * const { loss } = circleLoss()(embeddings, labels, memory);
 */
export function remember(memory: EmbeddingMemory, embeddings: AnyTensor, labels: Labels): EmbeddingMemory {
  const embeddings_BD = embeddings as tf.Tensor2D;
  return tf.tidy(() => {
    const labels_B = checkedLabels('remember', 'embeddings', embeddings_BD, labels);
    checkMemory('remember', memory, embeddings_BD);
    const [capacity, dimension] = memory.embeddings_MD.shape;
    const all_RD = tf.concat2d([detached(embeddings_BD), memory.embeddings_MD], 0);
    return {
      embeddings_MD: tf.slice2d(all_RD, [0, 0], [capacity, dimension]),
      labels_M: tf.slice1d(tf.concat1d([labels_B, memory.labels_M]), 0, capacity),
    };
  });
}

/** A cross-batch memory with its L2-normalized embeddings, and a mask of the rows that are in use. */
export interface NormalizedMemory {
  readonly embeddings_MD: tf.Tensor2D;
  readonly unit_MD: tf.Tensor2D;
  readonly labels_M: tf.Tensor1D;
  readonly nonzero_M: tf.Tensor1D;
}

/** Normalizes a memory for a loss. @throws LossInputError if its shape does not fit the batch */
export function normalizeMemory(
  loss: string,
  memory: EmbeddingMemory | undefined,
  embeddings_BD: tf.Tensor2D,
): NormalizedMemory | undefined {
  if (memory === undefined) return undefined;
  checkMemory(loss, memory, embeddings_BD);
  const { embeddings_MD, labels_M } = memory;
  const { unit_BD: unit_MD, nonzero_B: nonzero_M } = unitRows(embeddings_MD);
  return { embeddings_MD, unit_MD, labels_M, nonzero_M };
}

/** @throws LossInputError unless the memory is alive and has the batch's dimension */
export function checkMemory(
  loss: string,
  { embeddings_MD, labels_M }: EmbeddingMemory,
  embeddings_BD: tf.Tensor2D,
): void {
  checkedLabels(loss, 'memory', embeddings_MD, labels_M);
  if (embeddings_MD.isDisposed || labels_M.isDisposed) {
    throw new LossInputError(
      loss,
      'memory',
      'has been disposed, as happens to a memory that is made inside minimize or tf.tidy; ' +
        'use crossBatchMemory(loss, options), or call tf.keep on both tensors that remember returns',
    );
  }
  const [wanted, dimension] = [embeddings_BD.shape[1], embeddings_MD.shape[1]];
  if (wanted !== dimension) {
    throw new LossInputError(
      loss,
      'memory',
      `must have embeddings of ${wanted} dimensions as the batch, got ${dimension}`,
    );
  }
}
