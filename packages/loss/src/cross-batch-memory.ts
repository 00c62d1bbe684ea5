import * as tf from '@tensorflow/tfjs-core';
import { callable } from './callable.ts';
import type { Labels, LossResult, MemoryLoss, PairLevelLoss } from './contract.ts';
import { LossInputError } from './errors.ts';
import { checkedLabels, labelsOnHost, withLabelsOnHost } from './inputs.ts';
import { checkMemory } from './memory.ts';
import { countProblems, throwIfAny } from './option-checks.ts';
import { propertiesOf } from './pair-loss.ts';
import { warnOfUnknownOptions } from './unknown-options.ts';

// Shapes: B = batch size, M = capacity, P = M − B = past samples that the batch is compared with, D = embedding dimension.

export interface CrossBatchMemoryOptions {
  /** The number of samples that the memory holds, including the current batch, like `memory_size` in pytorch-metric-learning. */
  readonly capacity: number;
  /** The embedding dimension D. */
  readonly dimension: number;
}

/** A pair-level loss that remembers each batch that it is called with. */
export interface CrossBatchMemory extends PairLevelLoss {
  /** The wrapped loss. Use it for validation, whose batches do not belong in the memory. */
  readonly withoutMemory: MemoryLoss;
  /** Empties the memory. */
  reset(): void;
  /** Frees the memory's two tensors. */
  dispose(): void;
}

/**
 * Adds a cross-batch memory (Wang et al., CVPR 2020) to a loss. Each call compares the batch with itself and with the
 * latest earlier samples, and then remembers the batch. The earlier samples get no gradient and are not anchors.
 *
 * The memory is kept in variables that are not trainable, so it survives `minimize` and `tf.tidy`.
 *
 * @throws LossOptionsError
 * @example
 * const criterion = crossBatchMemory(circleLoss(), { capacity: 1024, dimension: 2 });
 * const { loss } = criterion(embeddings, labels);
 * criterion.dispose();
 */
export function crossBatchMemory(loss: MemoryLoss, options: CrossBatchMemoryOptions): CrossBatchMemory {
  const caller = 'crossBatchMemory';
  const { capacity, dimension } = { ...options };
  const { name, acceptsMemory, isPooled } = propertiesOf(loss);
  warnOfUnknownOptions(caller, { ...options }, { capacity, dimension });
  throwIfAny(caller, [
    ...countProblems({ capacity, dimension }),
    ...(acceptsMemory && (loss.kind as string) !== 'class'
      ? []
      : [`${name} takes no memory; use the Circle, unified, multi-similarity, triplet, contrastive or ABE loss`]),
  ]);

  // The oldest sample comes first. Unused rows are zero, and the losses ignore them.
  const memory = tf.tidy(() => ({
    embeddings_MD: tf.variable(tf.zeros<tf.Rank.R2>([capacity, dimension]), false),
    labels_M: tf.variable(tf.zeros<tf.Rank.R1>([capacity], 'int32'), false),
  }));
  // This copy of the used rows' labels lets the loss warn of batches without anchors, without reading from a GPU.
  let knownLabels: number[] = [];

  const call = (embeddings_BD: tf.Tensor2D, labels: Labels): LossResult =>
    tf.tidy(() => {
      if (memory.labels_M.isDisposed) throw new LossInputError(caller, 'memory', 'has been disposed; create a new one');
      const labels_B = checkedLabels(name, 'embeddings', embeddings_BD, labels);
      checkMemory(caller, memory, embeddings_BD);
      const numPast = capacity - labels_B.size;
      if (numPast < 0) {
        throw new LossInputError(
          caller,
          'embeddings',
          `must fit in the memory, whose capacity includes the batch; got ${labels_B.size} rows, so raise capacity from ${capacity}`,
        );
      }
      const pastLabels = knownLabels.slice(Math.max(0, knownLabels.length - numPast));
      const past = {
        embeddings_MD: tf.slice2d(memory.embeddings_MD, [labels_B.size, 0], [numPast, dimension]),
        labels_M: withLabelsOnHost(tf.slice1d(memory.labels_M, labels_B.size, numPast), pastLabels),
      };
      const result = loss(embeddings_BD, labels_B, numPast === 0 ? undefined : past);
      // No gradient flows through an assignment.
      memory.embeddings_MD.assign(tf.concat2d([past.embeddings_MD, embeddings_BD], 0));
      memory.labels_M.assign(tf.concat1d([past.labels_M, labels_B]));
      knownLabels = [...pastLabels, ...Array.from(labelsOnHost(labels_B) ?? [])];
      return result;
    });

  return callable(call, {
    kind: 'pair' as const,
    name,
    acceptsMemory: false,
    isPooled,
    withoutMemory: loss,
    reset(): void {
      tf.tidy(() => memory.embeddings_MD.assign(tf.zeros([capacity, dimension])));
      knownLabels = [];
    },
    dispose: (): void => tf.dispose(memory),
  });
}
