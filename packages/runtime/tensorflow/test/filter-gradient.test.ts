import * as ops from '@circlet/ops';
import * as tf from '@tensorflow/tfjs-core';
import { expect, it, vi } from 'vitest';
import { Trace } from '../src/compile/trace.ts';
import { DT } from '../src/dtypes.ts';
import { numbers, runOnce, testEngine } from './support/engine.ts';

const engine = testEngine();

it.each([
  ['fp32', 512, 1, 1, 0, true],
  ['fp32', 256, 1, 2, 0, true],
  ['fp32', 256, 3, 2, 1, true],
  ['fp32', 256, 3, 2, 'same', true],
  ['fp32', 512, 3, 1, 'valid', true],
  ['fp32', 256, 1, 1, 0, false],
  ['bf16', 256, 3, 2, 1, true],
  ['fp32', 3, 14, 14, 0, true],
  ['bf16', 3, 14, 14, 0, true],
  ['fp32', 3, 16, 10, 2, true],
  ['fp32', 3, 7, 2, 3, false],
] as const)(
  'in %s, %d channels with a filter of %d, stride %d and padding %s have the right gradient (by a product: %s)',
  async (precision, channels, side, stride, padding, isProduct) => {
    const [images, filter] = [[2, 2 * side + 4, 2 * side + 3, channels], [side, side, channels, channels]]; // prettier-ignore
    const convolve = (x: tf.Tensor, weights: tf.Tensor) =>
      ops.conv2d(x as tf.Tensor4D, weights as tf.Tensor4D, { stride, padding });
    const random = (shape: number[], seed: number) => ({ shape, values: numbers(tf.util.sizeFromShape(shape), seed) });
    const [x, weights] = [random(images, 1), random(filter, 2)];

    using calls = vi.spyOn(Trace.prototype, 'runUncast');
    const body = ({ inputs }: { inputs: Record<string, tf.Tensor> }) => {
      const loss = (each: tf.Tensor) => tf.sum(tf.square(convolve(inputs['x']!, each)));
      return { gradient: tf.grad(loss)(inputs['weights']!) };
    };
    const { gradient } = await runOnce(engine, { x, weights }, body, precision);
    const types = calls.mock.calls.map(([type]) => type);
    expect(types.includes('Conv2DBackpropFilter')).toBe(!isProduct);

    // The gradient of Σ y² in a direction d is 2 Σ y · conv(x, d), which takes only forward passes.
    const input = tf.tensor(x.values, images);
    const output = convolve(input, tf.tensor(weights.values, filter));
    const found = tf.tensor(gradient as Float32Array, filter);
    for (const seed of [3, 4]) {
      const direction = tf.tensor(random(filter, seed).values, filter);
      const expected = 2 * tf.sum(tf.mul(output, convolve(input, direction))).dataSync()[0]!;
      const error = Math.abs(tf.sum(tf.mul(found, direction)).dataSync()[0]! - expected);
      expect(error / tf.norm(found).dataSync()[0]!).toBeLessThan(precision === 'fp32' ? 1e-4 : 2e-2);
    }
  },
);

it('keeps the direct kernel if the patches would take gigabytes', () => {
  using calls = vi.spyOn(Trace.prototype, 'runUncast');
  using _program = engine.compile({
    ...{ name: 'large', precision: 'bf16', ports: false, variables: {} },
    inputs: {
      x: { shape: [256, 28, 28, 512], dtype: 'float32' },
      filter: { shape: [3, 3, 512, 512], dtype: 'float32' },
    },
    body({ inputs }) {
      const loss = (filter: tf.Tensor) =>
        tf.sum(tf.square(ops.conv2d(inputs['x'] as tf.Tensor4D, filter as tf.Tensor4D, { stride: 1, padding: 1 })));
      return { gradient: tf.grad(loss)(inputs['filter']!) };
    },
  });
  expect(calls.mock.calls.map(([type]) => type)).toContain('Conv2DBackpropFilter');
});

it('gathers the patches only in the backward pass, so that those of all layers are not held at once', () => {
  using calls = vi.spyOn(Trace.prototype, 'runUncast');
  using _program = engine.compile({
    ...{ name: 'late', precision: 'bf16', ports: false, variables: {} },
    inputs: { x: { shape: [2, 6, 5, 512], dtype: 'float32' }, filter: { shape: [3, 3, 512, 512], dtype: 'float32' } },
    body({ inputs }) {
      const loss = (filter: tf.Tensor) =>
        tf.sum(tf.square(ops.conv2d(inputs['x'] as tf.Tensor4D, filter as tf.Tensor4D, { stride: 1, padding: 1 })));
      return { gradient: tf.grad(loss)(inputs['filter']!) };
    },
  });
  // TensorFlow runs an op as soon as it can, and a depth counts the ops that must run before.
  const operandDepth = (op: string) => calls.mock.calls.find(([type]) => type === op)![2][0]!.depth;
  expect(operandDepth('GatherV2')).toBeGreaterThan(operandDepth('Sum'));
});

it('moves bf16 values without widening them, and never rounds float32 ones', async () => {
  using calls = vi.spyOn(Trace.prototype, 'runUncast');
  const x = { shape: [2, 2], values: Float32Array.of(1.001, 0, 0, 1) };
  const body = ({ inputs }: { inputs: Record<string, tf.Tensor> }) => {
    const product = tf.matMul(inputs['x']!, inputs['x']!);
    return { low: tf.gather(tf.concat([product, product]), [0]), mixed: tf.concat([inputs['x']!, product]) };
  };
  const { mixed } = await runOnce(engine, { x }, body, 'bf16');
  expect(mixed![0]).toBe(x.values[0]);
  const moved = calls.mock.calls.filter(([type]) => /^(Concat|Gather)V2$/.test(type));
  expect(moved.map(([, , [first]]) => first!.dtype)).toEqual([DT.BFLOAT16, DT.BFLOAT16, DT.FLOAT]);
});
