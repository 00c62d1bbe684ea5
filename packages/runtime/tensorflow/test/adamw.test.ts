import * as tf from '@tensorflow/tfjs-core';
import { expect, it } from 'vitest';
import { eagerEngine } from '../src/eager-engine.ts';
import { testEngine } from './support/engine.ts';

it.each([
  ['TensorFlow', () => testEngine()],
  ['tfjs', () => eagerEngine('cpu')],
])('decays the weight before Adam’s step, and leaves a snapshot as it was, on %s', async (_name, start) => {
  const engine = start();
  const spec = { shape: [2], dtype: 'float32' } as const;
  using w = engine.createVariable('w', spec, Float32Array.of(2, -4));
  using m = engine.createVariable('m', spec, new Float32Array(2));
  using v = engine.createVariable('v', spec, new Float32Array(2));
  using program = engine.compile({
    ...{ name: 'adamw', precision: 'fp32', ports: false, inputs: {}, variables: { w, m, v } },
    body(scope) {
      scope.applyAdam({
        ...{ variable: 'w', firstMoment: 'm', secondMoment: 'v', beta1: 0.9, beta2: 0.999, epsilon: 1e-8 },
        ...{ gradient: tf.tensor1d([3, -5]), learningRate: tf.scalar(0.1), step: tf.scalar(1), weightDecay: 0.5 },
      });
      return {};
    },
  });
  using before = w.snapshot();
  await program.run({});
  using after = w.snapshot();
  // Adam's first step is the learning rate, against the gradient's sign.
  expect([...(await after.read())]).toEqual([expect.closeTo(2 * 0.95 - 0.1, 5), expect.closeTo(-4 * 0.95 + 0.1, 5)]);
  expect([...(await before.read())]).toEqual([2, -4]);
});
