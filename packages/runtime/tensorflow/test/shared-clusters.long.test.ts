import * as ops from '@circlet/ops';
import * as tf from '@tensorflow/tfjs-core';
import { expect, it, vi } from 'vitest';
import { Graph } from '../src/compile/graph.ts';
import type { DeviceTensor, Precision } from '../src/engine.ts';
import { numbers, testEngine } from './support/engine.ts';

const engine = testEngine();
const INPUTS = Object.entries({ x: [6, 8], scale: [8], weight: [8, 8] }).map(([name, shape], seed) => {
  return { name, shape, values: numbers(tf.util.sizeFromShape(shape), seed) };
});

/** Runs a function as a graph with XLA, compares it with eager ops, and returns an attribute of each call of a shared function. */
async function callsOf(
  body: (...inputs: tf.Tensor[]) => tf.Tensor[],
  precision: Precision = 'fp32',
  attribute = 'f',
): Promise<unknown[]> {
  using added = vi.spyOn(Graph.prototype, 'addOperation');
  using program = engine.compile({
    ...{ name: 'blocks', precision, ports: false, xla: true, variables: {} },
    inputs: Object.fromEntries(INPUTS.map(({ name, shape }) => [name, { shape, dtype: 'float32' }])),
    body: ({ inputs }) => Object.fromEntries(body(...Object.values(inputs)).entries()),
  });
  const results = await program.run(Object.fromEntries(INPUTS.map(({ name, values }) => [name, values])));
  for (const [index, expected] of body(...INPUTS.map(({ shape, values }) => tf.tensor(values, shape))).entries()) {
    using result = results[index] as DeviceTensor;
    const error = tf.div(tf.norm(tf.sub(tf.tensor(await result.read(), expected.shape), expected)), tf.norm(expected));
    expect(error.dataSync()[0], `result ${index}`).toBeLessThan(precision === 'fp32' ? 1e-4 : 5e-2);
  }
  const calls = added.mock.calls.filter(([type]) => type === 'PartitionedCall');
  return calls.map(([, , attributes]) => attributes.find(({ name }) => name === attribute)?.value);
}

/** Returns the output and gradients of equal blocks with activation checkpointing. */
function blocks(depth: number): (...inputs: tf.Tensor[]) => tf.Tensor[] {
  const network = (...tensors: tf.Tensor[]): tf.Tensor => {
    const [first, scale, weight] = tensors as [tf.Tensor2D, tf.Tensor1D, tf.Tensor2D];
    let x = first;
    for (let block = 0; block < depth; block++) {
      const input = x;
      const branch = (): tf.Tensor2D => ops.gelu(ops.linear(ops.layerNorm(input, scale, scale, 1e-3), weight, scale));
      x = ops.recomputed(() => tf.add<tf.Tensor2D>(input, ops.linear(branch(), weight, scale)));
    }
    return tf.sum(tf.square(x));
  };
  return (...inputs) => {
    const { value, grads } = tf.valueAndGrads(network)(inputs);
    return [value, ...grads];
  };
}

it.each(['fp32', 'bf16'] as const)('compiles no more functions for more blocks in %s', async (precision) => {
  const [few, many] = [await callsOf(blocks(3), precision), await callsOf(blocks(4), precision)];
  expect(many.length).toBeGreaterThanOrEqual(few.length + 4);
  expect(new Set(many)).toEqual(new Set(few));
});

it('tells apart clusters that differ in a constant or in the order of their operands', async () => {
  const calls = await callsOf((x, scale) => {
    const layer = (a: tf.Tensor, b: tf.Tensor, factor: number) => ops.fusible(() => tf.mul(tf.sub(a, b), factor));
    const once = (input: tf.Tensor) => [layer(input, scale, 2), layer(input, scale, 3), layer(scale, input, 2)];
    return [...once(x), ...once(tf.neg(x))];
  });
  expect([calls.length, new Set(calls).size]).toEqual([6, 3]);
});

it('writes a value once, however many clones of it are read', async () => {
  const layer = (x: tf.Tensor): tf.Tensor[] =>
    ops.fusible(() => {
      const y = tf.square(x);
      return [tf.neg(y), tf.neg(tf.clone(y)), tf.reshape(tf.neg(y), [8, 6]), y];
    });
  const calls = await callsOf((x) => [...layer(x), ...layer(tf.abs(x))], 'fp32', 'Tout');
  expect(calls.map((types) => (types as unknown[]).length)).toEqual([2, 2]);
});

it('returns a vector in place of its slices, in whatever order and number they are concatenated', async () => {
  const calls = await callsOf(
    (x) => {
      const [matrix, a, b, c, other] = ops.fusible(() => {
        const squares = tf.square(x);
        const vector = tf.reshape(squares, [48]);
        const slices = [0, 16, 32].map((begin) => tf.slice(vector, begin, 16));
        return [squares, ...slices, tf.slice(tf.neg(vector), 16, 16)];
      }) as [tf.Tensor, tf.Tensor, tf.Tensor, tf.Tensor, tf.Tensor];
      const orders = [[a, b, c], [c, a, b, c, a], [a, c, b], [a, b], [a, other, c], [a, a, b, c, a, b, c]]; // prettier-ignore
      return [matrix, b, ...orders.map((order) => tf.concat(order))];
    },
    'fp32',
    'Tout',
  );
  expect(calls.map((types) => (types as unknown[]).length)).toEqual([2]);
});

it('tells apart the parts of a split', async () => {
  expect(await callsOf((x) => ops.fusible(() => tf.split(tf.square(x), 2).map((part) => tf.neg(part))))).toHaveLength(
    1,
  );
});

it('leaves clusters with other ops to TensorFlow', async () => {
  const layer = (x: tf.Tensor): tf.Tensor => ops.fusible(() => tf.mul(tf.sin(x), 2));
  expect(await callsOf((x) => [layer(layer(x))])).toEqual([]);
});
