import type { TrainerOptions } from '@circlet/training';
import * as tf from '@tensorflow/tfjs-core';

export const WEIGHT = 'fc.weight';

/** One linear layer on gray images of 16×16 pixels. It compiles at once, for tests in which any network would do. */
export const LINEAR: NonNullable<TrainerOptions['network']> = {
  name: 'linear',
  inputShape: [16, 16, 1],
  embeddingDimension: 8,
  parameters: [
    {
      name: WEIGHT,
      shape: [256, 8],
      role: 'weight',
      trainable: true,
      initializer: { kind: 'normal', standardDeviation: 0.1 },
    },
  ],
  buffers: [],
  folded: [{ name: WEIGHT, shape: [256, 8], value: (read) => read(WEIGHT) }],
  forward(images_BHWC, { parameters }) {
    const flat_BF: tf.Tensor2D = tf.reshape(images_BHWC, [-1, 256]);
    const embeddings_BD: tf.Tensor2D = tf.matMul(flat_BF, parameters[WEIGHT] as tf.Tensor2D);
    return { embeddings_BD, features_BD: embeddings_BD };
  },
};
