import * as ops from '@circlet/ops';
import * as tf from '@tensorflow/tfjs-core';
import { beforeAll, describe, expect, it } from 'vitest';
import type { Precision } from '../src/index.ts';
import { NORMALISED, valuesOf } from './support/differences.ts';
import { numbers, testEngine } from './support/engine.ts';
import { dumbGroup } from './support/ranks.ts';

const engine = testEngine();
const epsilon = 1e-3;

beforeAll(() => ops.registerMissingGradients());

const sum = (values: readonly number[]) => values.reduce((total, value) => total + value, 0);

/** Batch norm and its gradients in float64, by the formulas of Ioffe and Szegedy. */
function reference(x: Float32Array, dy: Float32Array, scale: Float32Array, offset: Float32Array) {
  const C = scale.length;
  const N = x.length / C;
  const each = (value: (at: number, c: number) => number) => Array.from(x, (_, at) => value(at, at % C));
  const sums = (value: (at: number, c: number) => number) =>
    Array.from(scale, (_, c) => sum(Array.from({ length: N }, (_, row) => value(row * C + c, c))));
  const mean = sums((at) => x[at]! / N);
  const biased = sums((at, c) => (x[at]! - mean[c]!) ** 2 / N);
  const unit = each((at, c) => (x[at]! - mean[c]!) / Math.sqrt(biased[c]! + epsilon));
  const [dScale, dOffset] = [sums((at) => dy[at]! * unit[at]!), sums((at) => dy[at]!)];
  return {
    y: each((at, c) => unit[at]! * scale[c]! + offset[c]!),
    dx: each(
      (at, c) => (scale[c]! / Math.sqrt(biased[c]! + epsilon)) * (dy[at]! - (dOffset[c]! + unit[at]! * dScale[c]!) / N),
    ),
    mean,
    variance: biased.map((value) => (value * N) / (N - 1)),
    dScale,
    dOffset,
  };
}

function compile(shape: number[], worldSize: number, precision: Precision = 'fp32') {
  const channels = shape[3]!;
  const [spec, perChannel] = [shape, [channels]].map((each) => ({ shape: each, dtype: 'float32' }) as const);
  return engine.compile({
    name: 'sync',
    inputs: { x: spec!, dy: spec!, scale: perChannel!, offset: perChannel! },
    variables: {},
    precision,
    ports: true,
    worldSize,
    body({ inputs }) {
      // A convolution with the identity gives a tensor the graph's precision.
      const identity = tf.reshape<tf.Rank.R4>(tf.eye(channels), [1, 1, channels, channels]);
      const rounded = (value: tf.Tensor) => ops.conv2d(value as tf.Tensor4D, identity, { stride: 1, padding: 0 });
      let statistics = {};
      const gradients = tf.grads((x, scale, offset) => {
        const options = { epsilon, synchronised: true };
        const result = ops.batchNormTraining(x!, scale as tf.Tensor1D, offset as tf.Tensor1D, options);
        statistics = Object.fromEntries(
          Object.entries(result).map(([name, value]) => [name, tf.keep(tf.clone(value))]),
        );
        return result.y;
      })([rounded(inputs['x']!), inputs['scale']!, inputs['offset']!], rounded(inputs['dy']!));
      return { ...statistics, dx: gradients[0]!, dScale: gradients[1]!, dOffset: gradients[2]! };
    },
  });
}

describe('SyncBatchNorm equals batch norm of the joined batch in float64', () => {
  // A rank with 2^16 values or more runs oneDNN's and XLA's kernels, and a smaller one separate ops.
  it.each([
    { counts: [3, 3], image: [4, 4, 3] },
    { counts: [1, 2, 3], image: [4, 4, 3] },
    { counts: [1, 3], image: [1, 1, 3] },
    { counts: [5, 4, 1], image: [32, 16, 32] },
    { counts: [5, 4, 1], image: [32, 16, 32], precision: 'bf16' as const, tolerance: 8e-3 },
    // E[x²] − mean² would leave no digit of this variance.
    { counts: [4, 2], image: [32, 16, 32], shift: 1000, tolerance: 1e-2 },
  ])('%j', async ({ counts, image, precision, shift = 0, tolerance = NORMALISED }) => {
    const [perImage, channels] = [image[0]! * image[1]! * image[2]!, image[2]!];
    // Each image has its own mean, so a rank's statistics are far from those of the batch. bf16 holds these values exactly.
    const values = (which: number) =>
      valuesOf([sum(counts), ...image], which).map((v, at) => Math.round(v * 32) / 32 + Math.floor(at / perImage) / 4);
    const x = values(0).map((value) => value + shift);
    const [dy, scale, offset] = [values(6), numbers(channels, 11), numbers(channels, 12)];

    const groups = dumbGroup(counts.length);
    const ranks = await Promise.all(
      counts.map(async (count, rank) => {
        const begin = sum(counts.slice(0, rank)) * perImage;
        const own = (all: Float32Array) => all.slice(begin, begin + count * perImage);
        using program = compile([count, ...image], counts.length, precision);
        const results = await program.run({ x: own(x), dy: own(dy), scale, offset }, { collectives: groups[rank]! });
        const read = Object.entries(results).map(async ([name, tensor]) => [name, [...(await tensor.read())]] as const);
        return Object.fromEntries(await Promise.all(read));
      }),
    );

    for (const [name, expected] of Object.entries(reference(x, dy, scale, offset))) {
      const parts = ranks.map((results) => results[name]!);
      let candidates = parts;
      if (name === 'y' || name === 'dx') candidates = [parts.flat()];
      if (name === 'dScale' || name === 'dOffset') candidates = [expected.map((_, c) => sum(parts.map((p) => p[c]!)))];
      const largest = (all: number[]) => all.reduce((max, value) => Math.max(max, Math.abs(value)), 0);
      for (const actual of candidates) {
        const error = largest(expected.map((value, at) => value - actual[at]!)) / largest(expected);
        expect(error, name).toBeLessThanOrEqual(tolerance);
      }
    }
  });
});

it('exchanges twice for a layer, and never on one rank', () => {
  using several = compile([2, 4, 4, 3], 2);
  using alone = compile([2, 4, 4, 3], 1);
  expect(several.ports.map(({ kind }) => kind)).toEqual(['allGather', 'allReduce']);
  expect(alone.ports).toEqual([]);
});
