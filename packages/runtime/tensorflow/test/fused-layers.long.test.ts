import * as ops from '@circlet/ops';
import * as tf from '@tensorflow/tfjs-core';
import koffi from 'koffi';
import { expect, it, vi } from 'vitest';
import { setTf32Switch } from '../src/c-api/library.ts';
import { Trace } from '../src/compile/trace.ts';
import { DT } from '../src/dtypes.ts';
import type { DeviceTensor, Precision, Program } from '../src/engine.ts';
import { float32BitInProduct } from '../src/tf32-check.ts';
import { numbers, testEngine } from './support/engine.ts';

const engine = testEngine();
/** These are the smallest tokens and attention scores that a CPU graph fuses. */
const SHAPES = { x: [256, 256], scale: [256], offset: [256], weight: [256, 256], bias: [256] };
const INPUTS = Object.entries(SHAPES).map(([name, shape], seed) => {
  const values = numbers(tf.util.sizeFromShape(shape), seed).map((value) => (name === 'weight' ? value / 32 : value));
  return { name, shape, values };
});

/** Returns the output and the gradients of a transformer block with activation checkpointing. */
function blockResults(...inputs: tf.Tensor[]): tf.Tensor[] {
  const block = (...tensors: tf.Tensor[]): tf.Tensor => {
    const [x, scale, offset, weight, bias] = tensors as [tf.Tensor2D, tf.Tensor1D, tf.Tensor1D, tf.Tensor2D, tf.Tensor1D]; // prettier-ignore
    const hidden = ops.recomputed(() => ops.gelu(ops.linear(ops.layerNorm(x, scale, offset, 1e-3), weight, bias)));
    return tf.sum(tf.square(ops.attention(hidden, x, ops.prelu(hidden, scale), { batch: 2, numHeads: 2 })));
  };
  const { value, grads } = tf.valueAndGrads(block)(inputs);
  return [value, ...grads];
}

function compileBlock(precision: Precision, xla: boolean): Program {
  return engine.compile({
    name: 'block',
    precision,
    ports: false,
    xla,
    variables: {},
    inputs: Object.fromEntries(INPUTS.map(({ name, shape }) => [name, { shape, dtype: 'float32' }])),
    body: ({ inputs }) => Object.fromEntries(blockResults(...Object.values(inputs)).entries()),
  });
}

it.each([
  ['fp32', false, 1e-5],
  ['bf16', false, 3e-2],
  ['fp32', true, 1e-5],
  ['bf16', true, 3e-2],
] as const)('fused layers agree with eager ops in %s (XLA’s clusters: %s)', async (precision, xla, tolerance) => {
  using program = compileBlock(precision, xla);
  const results = await program.run(Object.fromEntries(INPUTS.map(({ name, values }) => [name, values])));
  const eager = blockResults(...INPUTS.map(({ shape, values }) => tf.tensor(values, shape)));
  for (const [index, expected] of eager.entries()) {
    using result = results[index] as DeviceTensor;
    const error = tf.norm(tf.sub(tf.tensor(await result.read(), expected.shape), expected));
    expect(tf.div(error, tf.norm(expected)).dataSync()[0], `result ${index}`).toBeLessThan(tolerance);
  }
});

it('a CPU graph calls one function for each activation and gradient, on bf16 activations', () => {
  using calls = vi.spyOn(Trace.prototype, 'callFused');
  compileBlock('bf16', false)[Symbol.dispose]();
  const types = calls.mock.calls.map(([{ name, outputs }, inputs]) => [
    /^circlet_([a-z_]*[a-z])/.exec(name)?.[1],
    ...[inputs[0], outputs[0]].map((value) => (value?.dtype === DT.BFLOAT16 ? 'bf16' : 'fp32')),
  ]);
  expect(types).toEqual([
    ['gelu', 'bf16', 'bf16'],
    ['prelu', 'bf16', 'bf16'],
    ['softmax_gradient', 'bf16', 'bf16'],
    ['prelu_gradient', 'bf16', 'bf16'],
    ['prelu_slope_terms', 'bf16', 'bf16'],
    ['gelu_gradient', 'bf16', 'bf16'],
    ['layer_norm_gradient', 'bf16', 'fp32'],
  ]);
});

it.each([false, true])('a float32 product keeps the bit that TF32 would lose (XLA: %s)', async (xla) => {
  expect(await float32BitInProduct(engine, xla)).toBe(1);
});

it('reports a library without the TF32 switch', () => {
  expect(setTf32Switch([koffi.load('libm.so.6')], false)).toBe(false);
});
