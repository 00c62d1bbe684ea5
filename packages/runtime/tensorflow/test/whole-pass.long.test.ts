import * as ops from '@circlet/ops';
import * as tf from '@tensorflow/tfjs-core';
import { expect, it, vi } from 'vitest';
import { Graph } from '../src/compile/graph.ts';
import type { DeviceTensor } from '../src/engine.ts';
import { numbers, testEngine } from './support/engine.ts';

const engine = testEngine();
const DEPTH = 2;
const BLOCK = [[4], [4], [3, 3, 4, 4], [4], [4], [4], [3, 3, 4, 4], [4], [4]];
// Each channel has enough values for batch norm to sum them in two stages.
const SHAPES = [[8, 12, 12, 4], [3, 3, 4, 4], ...Array.from({ length: DEPTH }, () => BLOCK).flat()];
const VALUES = SHAPES.map((shape, seed) => numbers(tf.util.sizeFromShape(shape), seed));
// The batch norm before the first PReLU has a scale of zero, and others are negative.
VALUES[5]!.fill(0, 0, 1);

/** Returns the loss, the gradients and the batch statistics of blocks like IResNet's, with a ReLU added. */
function passes(tensors: tf.Tensor[], wrap: (block: () => tf.Tensor4D) => tf.Tensor4D): tf.Tensor[] {
  const statistics: tf.Tensor[] = [];
  const loss = (): tf.Tensor => {
    const remaining = [...tensors];
    const next = <X>() => remaining.shift() as X;
    const conv = (x: tf.Tensor4D) => ops.conv2d(x, next(), { stride: 1, padding: 1 });
    const norm = (x: tf.Tensor4D) => {
      const { y, mean, variance } = ops.batchNormTraining(x, next(), next(), { epsilon: 1e-3 });
      statistics.push(tf.keep(mean), tf.keep(variance));
      return y;
    };
    let x = conv(next());
    for (let block = 0; block < DEPTH; block++) {
      const input = x;
      x = wrap(() => tf.add(norm(conv(ops.prelu(norm(conv(ops.relu(norm(input)))), next()))), input));
    }
    return tf.sum(tf.sin(x));
  };
  const { value, grads } = tf.valueAndGrads(loss)(tensors);
  return [value, ...grads, ...statistics];
}

it.each([
  { name: 'as they are', wrap: (block: () => tf.Tensor4D) => block() },
  { name: 'with activation checkpointing', wrap: ops.recomputed },
])("fuses residual blocks $name, and agrees with TensorFlow's batch norm", async ({ wrap }) => {
  using added = vi.spyOn(Graph.prototype, 'addOperation');
  using program = engine.compile({
    ...{ name: 'blocks', precision: 'fp32', ports: false, cancellable: false, xla: true, variables: {} },
    inputs: Object.fromEntries(SHAPES.map((shape, index) => [index, { shape, dtype: 'float32' }])),
    body: ({ inputs }) => Object.fromEntries(passes(Object.values(inputs), wrap).entries()),
  });
  const results = await program.run(Object.fromEntries(VALUES.entries()));
  const eager = passes(
    SHAPES.map((shape, index) => tf.tensor(VALUES[index]!, shape)),
    wrap,
  );
  for (const [index, expected] of eager.entries()) {
    using result = results[index] as DeviceTensor;
    const distance = tf.norm(tf.sub(tf.tensor(await result.read(), expected.shape), expected)).dataSync()[0]!;
    expect(distance / (1 + tf.norm(expected).dataSync()[0]!), `result ${index}`).toBeLessThan(1e-3);
  }
  expect(added.mock.calls.filter(([type]) => type.startsWith('FusedBatchNorm'))).toEqual([]);
});
