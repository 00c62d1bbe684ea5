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

/** Runs a function as a graph with XLA, compares it with eager ops, and returns an attribute of each segment's call. */
async function callsOf(
  body: (...inputs: tf.Tensor[]) => tf.Tensor[],
  precision: Precision = 'fp32',
  attribute = 'f',
): Promise<unknown[]> {
  using added = vi.spyOn(Graph.prototype, 'addOperation');
  using program = engine.compile({
    name: 'blocks',
    precision,
    ports: true,
    xla: true,
    variables: {},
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

const exchanged = (x: tf.Tensor): tf.Tensor => ops.allReduce(x, { name: 'sum' });

/** Returns the output and gradients of equal blocks. */
function blocks(depth: number, wrap: (block: () => tf.Tensor2D) => tf.Tensor2D) {
  const network = (...tensors: tf.Tensor[]): tf.Tensor => {
    const [first, scale, weight] = tensors as [tf.Tensor2D, tf.Tensor1D, tf.Tensor2D];
    let x = first;
    for (let block = 0; block < depth; block++) {
      const input = x;
      const branch = (): tf.Tensor2D => ops.gelu(ops.linear(ops.layerNorm(input, scale, scale, 1e-3), weight, scale));
      x = wrap(() => tf.add<tf.Tensor2D>(input, ops.linear(branch(), weight, scale)));
    }
    return tf.sum(tf.square(x));
  };
  return (...inputs: tf.Tensor[]) => {
    const { value, grads } = tf.valueAndGrads(network)(inputs);
    return [value, ...grads];
  };
}

const asItIs = (block: () => tf.Tensor2D) => block();

it.each(['fp32', 'bf16'] as const)('compiles both passes as one program in %s', async (precision) => {
  expect(await callsOf(blocks(3, asItIs), precision)).toHaveLength(1);
});

it('ends a program before each block that activation checkpointing computes again, or XLA would reuse the first result', async () => {
  expect(await callsOf(blocks(3, ops.recomputed))).toHaveLength(4);
});

it('ends a program at an op that XLA lacks, and compiles the rest', async () => {
  const dilated = (x: tf.Tensor) =>
    tf.dilation2d(tf.reshape<tf.Rank.R4>(x, [1, 6, 8, 1]), tf.ones([2, 2, 1]), 1, 'same');
  expect(await callsOf((x) => [tf.square(dilated(tf.sin(x)))])).toHaveLength(2);
});

it('compiles equal segments once, and tells apart those that differ in a constant or in the order of their operands', async () => {
  const calls = await callsOf((x, scale) => {
    const layer = (a: tf.Tensor, b: tf.Tensor, factor: number) => exchanged(tf.mul(tf.sub(a, b), factor));
    const once = (input: tf.Tensor) => [layer(input, scale, 2), layer(input, scale, 3), layer(scale, input, 2)];
    return [...once(x), ...once(x)];
  });
  expect([calls.length, new Set(calls).size]).toEqual([6, 3]);
});

it('tells apart segments that differ in one value of a large constant', async () => {
  const table = (last: number) => tf.tensor([...numbers(47, 9), last], [6, 8]);
  const calls = await callsOf((x) => [1, 2].map((last) => exchanged(tf.mul(x, table(last)))));
  expect(new Set(calls).size).toBe(2);
});

it('sends a bucket as soon as its products exist, although it is traced after all of them', async () => {
  const chain = (x: tf.Tensor, _scale: tf.Tensor, weight: tf.Tensor): tf.Tensor[] => {
    const first = tf.matMul(x, weight);
    const second = tf.matMul(tf.tanh(first), weight);
    return [first, second].flatMap((product) => ops.allReduceBucket([tf.neg(product)], { name: 'bucket' }));
  };
  // The first program returns its bucket, and the product that the second one reads.
  const calls = await callsOf(chain, 'fp32', 'Tout');
  expect(calls.map((types) => (types as unknown[]).length)).toEqual([2, 1]);
});

it('passes a vector between programs in place of its slices and views', async () => {
  const calls = await callsOf(
    (x) => {
      const squares = tf.reshape(tf.square(x), [48]);
      const [a, b, c] = tf.split(squares, 3) as [tf.Tensor, tf.Tensor, tf.Tensor];
      const sum = exchanged(tf.addN([a, b, c]));
      return [tf.addN([sum, a, tf.neg(b), tf.slice(squares, 32, 16)])];
    },
    'fp32',
    'Tout',
  );
  expect(calls.map((types) => (types as unknown[]).length)).toEqual([2, 1]);
});

it('returns constants and inputs without a program', async () => {
  expect(await callsOf((x) => [tf.mul(tf.ones([3]), 2), tf.reshape(x, [48])])).toEqual([]);
});

it('updates variables inside the program, which reads their old values', async () => {
  const spec = { shape: [2], dtype: 'float32' } as const;
  using a = engine.createVariable('a', spec, Float32Array.of(1, 2));
  using b = engine.createVariable('b', spec, Float32Array.of(10, 20));
  using program = engine.compile({
    name: 'swap',
    precision: 'fp32',
    ports: false,
    xla: true,
    inputs: {},
    variables: { a, b },
    body({ variables, assign }) {
      assign('a', tf.add(variables['b']!, 1));
      assign('b', tf.add(variables['a']!, 1));
      return {};
    },
  });
  using before = a.snapshot();
  await program.run({});
  expect([...a.readSync(), ...b.readSync(), ...(await before.read())]).toEqual([11, 21, 2, 3, 1, 2]);
});
