import * as ops from '@circlet/ops';
import * as tf from '@tensorflow/tfjs-core';
import { expect, it, vi } from 'vitest';
import { Trace } from '../src/compile/trace.ts';
import type { Precision } from '../src/engine.ts';
import { numbers, testEngine } from './support/engine.ts';

const engine = testEngine();
/** This is the smallest activation that a CPU graph fuses. */
const SHAPE = [4, 32, 32, 16];
const FILTER = [1, 1, 16, 16];

/** Returns the output and the gradients of two residual blocks, and the fused layers that the graph calls. */
async function residualBlocks(precision: Precision, cancellable: boolean) {
  using calls = vi.spyOn(Trace.prototype, 'callFused');
  using program = engine.compile({
    ...{ name: 'blocks', precision, ports: false, cancellable, variables: {} },
    inputs: { x: { shape: SHAPE, dtype: 'float32' }, filter: { shape: FILTER, dtype: 'float32' } },
    body({ inputs }) {
      const { value, grads } = tf.valueAndGrads((x, filter) => {
        const conv = (y: tf.Tensor) => ops.conv2d(y as tf.Tensor4D, filter as tf.Tensor4D, { stride: 1, padding: 0 });
        const block = (y: tf.Tensor) => ops.relu(tf.add(conv(y), y));
        return tf.sum(tf.square(block(block(conv(x!)))));
      })([inputs['x']!, inputs['filter']!]);
      return { value, dx: grads[0]! };
    },
  });
  const results = await program.run({ x: numbers(2 ** 16, 1), filter: numbers(256, 2) });
  const names = calls.mock.calls.map(([{ name }]) => /circlet_(\w+)_of_sum/.exec(name)?.[1]);
  return { value: (await results['value']!.read())[0]!, dx: await results['dx']!.read(), names };
}

it.each(['fp32', 'bf16'] as const)('a training graph fuses ReLU with a residual sum in %s', async (precision) => {
  const [fused, separate] = [await residualBlocks(precision, true), await residualBlocks(precision, false)];
  expect([fused.names, separate.names]).toEqual([['Relu', 'Relu', 'CircletReluGradient'], []]);
  const tolerance = precision === 'fp32' ? 1e-5 : 5e-2;
  expect(Math.abs(fused.value / separate.value - 1)).toBeLessThan(tolerance);
  const norm = (values: ArrayLike<number>) => Math.sqrt(Array.from(values).reduce((sum, v) => sum + v * v, 0));
  expect(norm(Array.from(fused.dx, (value, i) => value - separate.dx[i]!)) / norm(separate.dx)).toBeLessThan(tolerance);
});
