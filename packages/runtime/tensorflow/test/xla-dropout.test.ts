import { dropout } from '@circlet/ops';
import * as tf from '@tensorflow/tfjs-core';
import { expect, it } from 'vitest';
import { testEngine } from './support/engine.ts';

it('draws the same dropout mask with and without XLA', async () => {
  const engine = testEngine();
  const maskWith = async (xla: boolean) => {
    using program = engine.compile({
      name: 'dropout',
      precision: 'fp32',
      ports: false,
      xla,
      variables: {},
      inputs: { x: { shape: [64], dtype: 'float32' }, seed: { shape: [2], dtype: 'int32' } },
      body: ({ inputs: { x, seed } }) => ({
        y: dropout(tf.square(x!), { rate: 0.5, seed: seed as tf.Tensor1D }),
      }),
    });
    using y = (await program.run({ x: new Float32Array(64).fill(1), seed: Int32Array.of(7, 1) }))['y'];
    return [...(await y!.read())];
  };
  expect(await maskWith(true)).toEqual(await maskWith(false));
});
