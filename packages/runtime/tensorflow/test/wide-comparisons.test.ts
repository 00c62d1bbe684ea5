import * as tf from '@tensorflow/tfjs-core';
import { expect, it } from 'vitest';
import { runOnce, testEngine } from './support/engine.ts';

// float32 could not tell the neighbours of 2²⁴ or the two largest values apart.
const VALUES = Int32Array.of(-(2 ** 31), -1, 0, 2 ** 24, 2 ** 24 + 1, 2 ** 31 - 2, 2 ** 31 - 1);

it.each([
  ['equal', (a: number, b: number) => a === b],
  ['notEqual', (a: number, b: number) => a !== b],
  ['less', (a: number, b: number) => a < b],
  ['lessEqual', (a: number, b: number) => a <= b],
  ['greater', (a: number, b: number) => a > b],
  ['greaterEqual', (a: number, b: number) => a >= b],
] as const)('a broadcast %s of int32 tensors is exact', async (op, compare) => {
  const inputs = { a: { shape: [7, 1], values: VALUES }, b: { shape: [1, 7], values: VALUES } };
  const { mask } = await runOnce(testEngine(), inputs, ({ inputs: { a, b } }) => ({
    mask: tf.cast(tf[op](a as tf.Tensor, b as tf.Tensor), 'float32'),
  }));
  expect([...(mask ?? [])]).toEqual([...VALUES].flatMap((a) => [...VALUES].map((b) => Number(compare(a, b)))));
});
