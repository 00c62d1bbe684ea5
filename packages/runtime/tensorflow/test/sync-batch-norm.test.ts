import * as ops from '@circlet/ops';
import * as tf from '@tensorflow/tfjs-core';
import { beforeAll, describe, expect, it } from 'vitest';
import { differences, NORMALISED, valuesOf } from './support/differences.ts';
import { numbers, testEngine } from './support/engine.ts';
import { dumbGroup } from './support/ranks.ts';

const engine = testEngine();
const epsilon = 1e-3;

beforeAll(() => ops.registerMissingGradients());

describe('synchronised batch norm over several ranks is the batch norm of the joined batch', () => {
  // Rows of x and dy on each rank; uneven, because the number of values is summed too.
  it.each([[[3, 3]], [[2, 4]], [[1, 2, 3]]])('with %j images', async (counts) => {
    const total = counts.reduce((sum, count) => sum + count, 0);
    const shape = [total, 4, 4, 3];
    const perImage = 4 * 4 * 3;
    const [x, weights] = [valuesOf(shape, 0), valuesOf(shape, 6)];
    const [scale, offset] = [numbers(3, 11), numbers(3, 12)];
    const outputs = (x: tf.Tensor, weights: tf.Tensor, scale: tf.Tensor, offset: tf.Tensor, synchronised: boolean) => {
      const run = (a: tf.Tensor, s: tf.Tensor, o: tf.Tensor) =>
        ops.batchNormTraining(a, s as tf.Tensor1D, o as tf.Tensor1D, { epsilon, synchronised });
      const { y, mean, variance } = run(x, scale, offset);
      const [dx, dScale, dOffset] = tf.grads((a, s, o) => tf.sum(tf.mul(run(a!, s!, o!).y, weights)))([
        x,
        scale,
        offset,
      ]);
      return { y, mean, variance, dx: dx!, dScale: dScale!, dOffset: dOffset! };
    };

    await tf.setBackend('cpu');
    const joined = outputs(
      tf.tensor(x, shape),
      tf.tensor(weights, shape),
      tf.tensor1d(scale),
      tf.tensor1d(offset),
      false,
    );
    const expected = Object.fromEntries(Object.entries(joined).map(([name, tensor]) => [name, [...tensor.dataSync()]]));

    const groups = dumbGroup(counts.length);
    const begins = counts.map((_, rank) => counts.slice(0, rank).reduce((sum, count) => sum + count, 0));
    const read = await Promise.all(
      counts.map(async (count, rank) => {
        const own = [count, 4, 4, 3];
        const rows = (values: Float32Array) =>
          values.slice(begins[rank]! * perImage, (begins[rank]! + count) * perImage);
        const spec = { shape: own, dtype: 'float32' } as const;
        const perChannel = { shape: [3], dtype: 'float32' } as const;
        using program = engine.compile({
          name: `rank${rank}`,
          inputs: { x: spec, weights: spec, scale: perChannel, offset: perChannel },
          variables: {},
          precision: 'fp32',
          ports: true,
          body: ({ inputs }) => outputs(inputs['x']!, inputs['weights']!, inputs['scale']!, inputs['offset']!, true),
        });
        const results = await program.run(
          { x: rows(x), weights: rows(weights), scale, offset },
          { collectives: groups[rank]! },
        );
        return Object.fromEntries(
          await Promise.all(
            Object.entries(results).map(async ([name, tensor]) => [name, [...(await tensor.read())]] as const),
          ),
        );
      }),
    );

    const all = (name: string) => read.flatMap((values) => values[name]!);
    const summed = (name: string) =>
      read[0]![name]!.map((_, c) => read.reduce((sum, values) => sum + values[name]![c]!, 0));
    const actual = { y: all('y'), dx: all('dx'), dScale: summed('dScale'), dOffset: summed('dOffset') };
    for (const [name, values] of Object.entries(actual)) {
      expect(differences([values], [expected[name]!])[0], name).toBeLessThanOrEqual(NORMALISED);
    }
    for (const values of read) {
      expect(
        differences([values['mean']!, values['variance']!], [expected['mean']!, expected['variance']!]).every(
          (d) => d <= NORMALISED,
        ),
      ).toBe(true);
    }
  });
});
