import type { Group } from '@circlet/collective';
import type { Recipe } from '@circlet/recipe';
import type { Engine } from '@circlet/tensorflow';
import { createTrainer, type TrainerOptions } from '@circlet/training';
import * as tf from '@tensorflow/tfjs-core';

export interface LossStepOptions {
  readonly recipe: Recipe;
  /** The dimension of the embeddings. */
  readonly dimension: number;
  readonly numClasses: number;
  /** Returns the label of a sample by its index in the global batch. */
  readonly labelOf: (sample: number) => number;
}

export interface LossStep extends AsyncDisposable {
  /** Runs one step and returns the mean loss over the global batch. */
  run(): Promise<number>;
  weightsHash(): Promise<string>;
}

/**
 * Builds a real training step around a trivial network, which scales each input value by one weight. The step thus
 * times only the loss, its gradient and the collective ops.
 */
export function lossStep(engine: Engine, options: LossStepOptions, group: Group | null): LossStep {
  const { recipe, dimension, numClasses, labelOf } = options;
  const { rank, size } = group ?? { rank: 0, size: 1 };
  const trainer = createTrainer({
    engine,
    group,
    recipe,
    network: scalingNetwork(dimension),
    numClasses,
    numMicroBatches: size,
    totalSteps: 1_000,
    stepsPerEpoch: 1_000,
  });
  const shardSize = recipe.batch.global / size;
  const first = rank * shardSize;
  const shard = {
    images: Uint8Array.from({ length: shardSize * dimension }, (_, index) => pixel(first * dimension + index)),
    labels: Int32Array.from({ length: shardSize }, (_, index) => labelOf(first + index)),
    items: Int32Array.from({ length: shardSize }, (_, index) => first + index),
  };
  return {
    async run() {
      const pending = await trainer.gradients([shard]);
      await trainer.apply(pending);
      return pending.loss;
    },
    weightsHash: () => trainer.weightsHash(),
    [Symbol.asyncDispose]: () => trainer[Symbol.asyncDispose](),
  };
}

/** Returns a pseudo-random byte from Knuth's multiplicative hash of the index. peers/torch_head.py does the same. */
export function pixel(index: number): number {
  return Math.imul(index + 1, 0x9e3779b1) >>> 24;
}

function scalingNetwork(dimension: number): NonNullable<TrainerOptions['network']> {
  return {
    name: 'scaling',
    inputShape: [1, 1, dimension],
    embeddingDimension: dimension,
    parameters: [
      {
        name: 'scale',
        shape: [dimension],
        role: 'weight',
        trainable: true,
        initializer: { kind: 'constant', value: 1 },
      },
    ],
    buffers: [],
    folded: [], // never evaluated
    forward(images_BHWC, { parameters }) {
      const rows_BD: tf.Tensor2D = tf.reshape(images_BHWC, [images_BHWC.shape[0], dimension]);
      const embeddings_BD = tf.mul<tf.Tensor2D>(rows_BD, parameters['scale'] as tf.Tensor);
      return { embeddings_BD, features_BD: embeddings_BD };
    },
  };
}
