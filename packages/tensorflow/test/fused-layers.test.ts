import * as ops from '@circlet/ops';
import * as tf from '@tensorflow/tfjs-core';
import koffi from 'koffi';
import { expect, it } from 'vitest';
import { setTf32Switch } from '../src/c-api/library.ts';
import type { Precision } from '../src/engine.ts';
import { float32BitInProduct } from '../src/tf32-check.ts';
import { numbers, testEngine } from './support/engine.ts';

const engine = testEngine();
const SHAPES = { x: [12, 8], scale: [8], offset: [8], weight: [8, 8], bias: [8] };

/** Returns the output and the gradients of a small transformer block with activation checkpointing, as one vector. */
async function blockResults(precision: Precision, xla: boolean): Promise<number[]> {
  const block = (...tensors: tf.Tensor[]): tf.Tensor => {
    const [x, scale, offset, weight, bias] = tensors as [
      tf.Tensor2D,
      tf.Tensor1D,
      tf.Tensor1D,
      tf.Tensor2D,
      tf.Tensor1D,
    ];
    const hidden = ops.recomputed(() => ops.gelu(ops.linear(ops.layerNorm(x, scale, offset, 1e-6), weight, bias)));
    return tf.sum(tf.square(ops.attention(hidden, x, hidden, { batch: 2, numHeads: 2 })));
  };
  const entries = Object.entries(SHAPES);
  using program = engine.compile({
    name: 'block',
    precision,
    ports: false,
    xla,
    variables: {},
    inputs: Object.fromEntries(entries.map(([name, shape]) => [name, { shape, dtype: 'float32' }])),
    body({ inputs }) {
      const { value, grads } = tf.valueAndGrads(block)(Object.values(inputs));
      return { results: tf.concat([value, ...grads].map((tensor) => tf.reshape(tensor, [-1]))) };
    },
  });
  const values = entries.map(([name, shape], seed) => [name, numbers(tf.util.sizeFromShape(shape), seed)] as const);
  using results = (await program.run(Object.fromEntries(values)))['results'];
  return [...((await results?.read()) ?? [])];
}

it.each([
  ['fp32', 1e-5],
  ['bf16', 2e-2],
] as const)('fused GELU, LayerNorm and softmax agree with the unfused ops in %s', async (precision, tolerance) => {
  const [fused, unfused] = [await blockResults(precision, true), await blockResults(precision, false)];
  const error = Math.hypot(...unfused.map((value, index) => value - (fused[index] ?? NaN)));
  expect(error / Math.hypot(...unfused)).toBeLessThan(tolerance);
});

it.each([false, true])('a float32 product keeps the bit that TF32 would lose (XLA: %s)', async (xla) => {
  expect(await float32BitInProduct(engine, xla)).toBe(1);
});

it('reports a library without the TF32 switch', () => {
  expect(setTf32Switch([koffi.load('libm.so.6')], false)).toBe(false);
});
