import * as tf from '@tensorflow/tfjs-core';
import type { AnyTensor, EmbeddingMemory, Labels } from './contract.ts';
import { checkedLabels } from './inputs.ts';
import { LossInputError } from './errors.ts';
import { countProblems, throwIfAny } from './option-checks.ts';
import { unitRows } from './unit-vectors.ts';

// Shapes: B = batch size, M = capacity of the memory, D = embedding dimension.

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
 * Returns a new memory with the batch added and the oldest entries dropped. You must dispose of the old memory's tensors.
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
    return {
      embeddings_MD: tf.slice2d(tf.concat2d([embeddings_BD, memory.embeddings_MD], 0), [0, 0], [capacity, dimension]),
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

function checkMemory(loss: string, { embeddings_MD, labels_M }: EmbeddingMemory, embeddings_BD: tf.Tensor2D): void {
  checkedLabels(loss, 'memory', embeddings_MD, labels_M);
  const [wanted, dimension] = [embeddings_BD.shape[1], embeddings_MD.shape[1]];
  if (wanted !== dimension) {
    throw new LossInputError(
      loss,
      'memory',
      `must have embeddings of ${wanted} dimensions as the batch, got ${dimension}`,
    );
  }
}
