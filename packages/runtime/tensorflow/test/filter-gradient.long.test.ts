import * as ops from '@circlet/ops';
import * as tf from '@tensorflow/tfjs-core';
import { expect, it } from 'vitest';
import { runOnce, testEngine } from './support/engine.ts';

const engine = testEngine();

// Without the workaround this process crashes, often in the first calls and sometimes after a few dozen.
it.each([
  [8, 16, 56, 2],
  [12, 24, 55, 2],
  [5, 7, 31, 3],
])('the gradient of a strided 1 × 1 filter is correct: %d channels to %d, side %d, stride %d', async (...sizes) => {
  const [channels, outputs, side, stride] = sizes;
  const values = (count: number, factor: number) =>
    Float32Array.from({ length: count }, (_, i) => Math.sin(i * factor));
  const x = { shape: [4, side, side, channels], values: values(4 * side * side * channels, 0.7) };
  const filter = { shape: [1, 1, channels, outputs], values: values(channels * outputs, 1.3) };
  const { gradients, expected } = await runOnce(engine, { x, filter }, ({ inputs }) => {
    const images = inputs['x'] as tf.Tensor4D;
    const loss = (weights: tf.Tensor) =>
      tf.sum(tf.square(ops.conv2d(images, weights as tf.Tensor4D, { stride, padding: 0 }))) as tf.Scalar;
    const { grad, value } = { grad: tf.grad(loss), value: inputs['filter'] as tf.Tensor };
    const gradients = tf.stack(Array.from({ length: 40 }, (_, n) => grad(tf.mul(value, n + 1))));
    // Of a sum of squares of a product: twice the product of the read pixels with themselves and the filter.
    const read = tf.reshape(tf.stridedSlice(images, [0, 0, 0, 0], images.shape, [1, stride, stride, 1]), [
      -1,
      channels,
    ]);
    const product = tf.matMul(tf.matMul(read, read, true), tf.reshape(value, [channels, outputs]));
    return { gradients, expected: tf.stack(Array.from({ length: 40 }, (_, n) => tf.mul(product, 2 * (n + 1)))) };
  });
  const largest = Math.max(...expected!.map(Math.abs));
  expect(Math.max(...gradients!.map((value, at) => Math.abs(value - expected![at]!))) / largest).toBeLessThan(1e-5);
});

it('accepts a stride that is a single number', () => {
  const images = tf.range(0, 75).reshape([1, 5, 5, 3]) as tf.Tensor4D;
  const loss = (filter: tf.Tensor) => tf.sum(tf.conv2d(images, filter as tf.Tensor4D, 2, 'same')) as tf.Scalar;
  // Over the pixels in even rows and columns: 9 of each channel, around the middle one, whose first value is 36.
  expect([
    ...tf
      .grad(loss)(tf.ones([1, 1, 3, 1]))
      .dataSync(),
  ]).toEqual([9 * 36, 9 * 37, 9 * 38]);
});
