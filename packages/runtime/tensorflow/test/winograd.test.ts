import * as ops from '@circlet/ops';
import { firstInTest } from '@circlet/testing/cases';
import * as tf from '@tensorflow/tfjs-core';
import { describe, expect, it } from 'vitest';
import { numbers, runOnce, testEngine } from './support/engine.ts';

// Compiled graphs use Winograd's algorithm for these convolutions. Eager calls use TensorFlow's direct kernels, which
// are the reference.

const engine = testEngine();

interface Size {
  readonly images: number;
  readonly height: number;
  readonly width: number;
  readonly channels: number;
  readonly outputs: number;
}

/** Value and both gradients of Σ weights · convolution. */
function convolved({ x, filter, weights }: Record<string, tf.Tensor>): Record<string, tf.Tensor> {
  const forward = (a: tf.Tensor, b: tf.Tensor) =>
    ops.conv2d(a as tf.Tensor4D, b as tf.Tensor4D, { stride: 1, padding: 'same' });
  const loss = (a: tf.Tensor, b: tf.Tensor) => tf.sum<tf.Scalar>(tf.mul(forward(a, b), weights!));
  const [ofInput, ofFilter] = tf.grads(loss)([x!, filter!]);
  return { y: forward(x!, filter!), ofInput: ofInput!, ofFilter: ofFilter! };
}

function operands({ images, height, width, channels, outputs }: Size) {
  return {
    x: { shape: [images, height, width, channels], values: numbers(images * height * width * channels, 1) },
    filter: { shape: [3, 3, channels, outputs], values: numbers(9 * channels * outputs, 2) },
    weights: { shape: [images, height, width, outputs], values: numbers(images * height * width * outputs, 3) },
  };
}

/** The largest difference, by the largest of the expected values. */
function worstError(values: ArrayLike<number>, expected: ArrayLike<number>): number {
  const largestOf = (all: ArrayLike<number>, of: (value: number, index: number) => number) =>
    Array.from(all).reduce((largest, value, index) => Math.max(largest, Math.abs(of(value, index))), 0);
  return largestOf(expected, (value, index) => value - values[index]!) / largestOf(expected, (value) => value);
}

describe('convolutions of 3 × 3 in a program', () => {
  it.each<Size>(
    firstInTest(2, [
      // Tiles that reach beyond the map, in each direction; other numbers of channels than of outputs.
      { images: 3, height: 7, width: 9, channels: 64, outputs: 80 },
      { images: 2, height: 3, width: 3, channels: 64, outputs: 65 },
      { images: 2, height: 8, width: 8, channels: 64, outputs: 64 },
      { images: 1, height: 14, width: 5, channels: 72, outputs: 64 },
      // As many weights as the first, with the numbers the other way round.
      { images: 3, height: 7, width: 9, channels: 80, outputs: 64 },
      // Tiles of 25 MB: two images at first, then one.
      { images: 3, height: 64, width: 64, channels: 96, outputs: 64 },
    ]),
  )('match direct convolutions in value and gradients: %o', async (size) => {
    const inputs = operands(size);
    const inTiles = await runOnce(engine, inputs, (program) => convolved(program.inputs));
    const direct = tf.tidy(() =>
      convolved(
        Object.fromEntries(Object.entries(inputs).map(([name, { shape, values }]) => [name, tf.tensor(values, shape)])),
      ),
    );
    for (const [name, tensor] of Object.entries(direct)) {
      const error = worstError(inTiles[name]!, await tensor.data());
      // A direct convolution's last bits differ; three times as much is what tiles may add (docs/contribute/design-notes.md#winograd-convolutions).
      expect(error, name).toBeLessThan(1e-5);
      // Equal bits would mean that Winograd's algorithm was not used.
      expect(error, name).toBeGreaterThan(0);
    }
    tf.dispose(direct);
  });

  it('keep their own groups of images when they share an input', () => {
    const shapes: number[][] = [];
    using _program = engine.compile({
      name: 'branches',
      precision: 'fp32',
      ports: false,
      variables: {},
      inputs: { x: { shape: [4, 64, 64, 64], dtype: 'float32' } },
      body({ inputs: { x } }) {
        const branches = [128, 512].map((outputs) =>
          tf.conv2d(x as tf.Tensor4D, tf.ones([3, 3, 64, outputs]), 1, 'same'),
        );
        shapes.push(...branches.map(({ shape }) => shape));
        return { y: tf.concat(branches, 3) };
      },
    });
    expect(shapes.map(([images]) => images)).toEqual([4, 4]);
  });

  it('count the FLOPs of a direct convolution', () => {
    const inputs = operands({ images: 2, height: 8, width: 8, channels: 64, outputs: 96 });
    using program = engine.compile({
      name: 'counted',
      precision: 'fp32',
      ports: false,
      variables: {},
      inputs: Object.fromEntries(
        Object.entries(inputs).map(([name, { shape }]) => [name, { shape, dtype: 'float32' }]),
      ),
      body: (program) => convolved(program.inputs),
    });
    // y, once for the loss and once for the output, and two gradients, of 2 · 8 · 8 · 96 sums of 9 · 64 products.
    expect(program.flops).toBe(4 * 2 * (2 * 8 * 8 * 96) * (9 * 64));
  });
});
