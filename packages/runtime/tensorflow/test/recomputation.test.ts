import * as ops from '@circlet/ops';
import * as tf from '@tensorflow/tfjs-core';
import { expect, it } from 'vitest';
import { numbers, runOnce, testEngine } from './support/engine.ts';

// Convolutions of 64 channels use Winograd's algorithm.
it.each([
  ['fp32', 4],
  ['bf16', 4],
  ['fp32', 64],
] as const)(
  'activation checkpointing keeps the bits of outputs, statistics and gradients in %s with %i channels',
  async (precision, channels) => {
    const engine = testEngine();
    const inputs = {
      x: { shape: [2, 8, 8, channels], values: numbers(128 * channels, 1) },
      w: { shape: [3, 3, channels, channels], values: numbers(9 * channels ** 2, 2) },
      scale: { shape: [channels], values: numbers(channels, 3) },
    };
    const run = (layer: (body: () => tf.Tensor4D) => tf.Tensor4D) =>
      runOnce(
        engine,
        inputs,
        ({ inputs: { x, w, scale } }) => {
          const means: tf.Tensor[] = [];
          const block = (y: tf.Tensor4D, filter: tf.Tensor4D, factor: tf.Tensor1D): tf.Tensor4D => {
            const convolved = ops.conv2d(y, filter, { stride: 1, padding: 1 });
            const normed = ops.batchNormTraining(convolved, factor, tf.zeros([channels]), { epsilon: 1e-5 });
            means.push(tf.keep(normed.mean));
            return tf.add(ops.relu(normed.y), y);
          };
          const { value, grads } = tf.valueAndGrads((a, b, c) => {
            const [image, filter, factor] = [a as tf.Tensor4D, b as tf.Tensor4D, c as tf.Tensor1D];
            const first = layer(() => block(image, filter, factor));
            return tf.sum(tf.square(layer(() => block(first, filter, factor))));
          })([x as tf.Tensor, w as tf.Tensor, scale as tf.Tensor]);
          const mean = tf.concat(means);
          tf.dispose(means);
          return { value, mean, ...Object.fromEntries(grads.map((grad, index) => [`grad${index}`, grad])) };
        },
        precision,
      );
    expect(await run(ops.recomputed)).toEqual(await run((body) => body()));
  },
);
