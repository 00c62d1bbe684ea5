import * as ops from '@circlet/ops';
import * as tf from '@tensorflow/tfjs-core';
import { expect, it, vi } from 'vitest';
import { Trace } from '../src/compile/trace.ts';
import type { DeviceTensor, Precision } from '../src/engine.ts';
import { numbers, testEngine } from './support/engine.ts';

const engine = testEngine();
const SHAPE = [3, 5, 2, 12];
const VALUES = numbers(tf.util.sizeFromShape(SHAPE), 1);

/** Returns a loss after a batch norm of each mode, and its gradient. */
function results(input: tf.Tensor): tf.Tensor[] {
  const [scale, offset] = [tf.linspace(0.5, 2, 12), tf.linspace(-1, 1, 12)];
  const { value, grad } = tf.valueAndGrad((x) => {
    const { y } = ops.batchNormTraining(x, scale, offset, { epsilon: 1e-3 });
    return tf.sum(tf.sin(ops.batchNormInference(y, scale, offset, offset, scale, { epsilon: 1e-3 })));
  })(input);
  return [value, grad];
}

function compile(precision: Precision) {
  return engine.compile({
    name: 'norms',
    precision,
    ports: false,
    variables: {},
    inputs: { x: { shape: SHAPE, dtype: 'float32' } },
    body: ({ inputs }) => Object.fromEntries(results(inputs['x']!).entries()),
  });
}

it.each([
  ['fp32', [30, 1, 1, 12]],
  ['bf16', SHAPE],
] as const)('a graph in %s gives batch norm its maps as %j', (precision, shape) => {
  using added = vi.spyOn(Trace.prototype, 'runUncast');
  compile(precision)[Symbol.dispose]();
  const norms = added.mock.calls.filter(([type]) => type.startsWith('FusedBatchNorm'));
  expect(norms.map(([, , [maps]]) => maps!.shape)).toEqual([shape, shape, shape]);
});

it('batch norm on single pixels equals that of the images', async () => {
  using program = compile('fp32');
  const outputs = await program.run({ x: VALUES });
  for (const [index, expected] of results(tf.tensor(VALUES, SHAPE)).entries()) {
    using output = outputs[index] as DeviceTensor;
    const error = tf.norm(tf.sub(tf.tensor(await output.read(), expected.shape), expected));
    expect(tf.div(error, tf.norm(expected)).dataSync()[0]).toBeLessThan(1e-5);
  }
});
