import { expect, it } from 'vitest';
import { program } from './support/program.ts';

// The test needs its own process, because a process's peak memory never falls.
it('Winograd convolutions transform each filter on demand, so their memory does not grow with depth', async () => {
  // A filter has 2.25 MB, transformed 9.
  const layers = 24;
  using chain = await program(`
    import '@tensorflow/tfjs';
    import * as tf from '@tensorflow/tfjs-core';
    import { startRuntime } from './src/runtime.ts';
    import { tensorflowEngine } from './src/tensorflow-engine.ts';

    const engine = tensorflowEngine(startRuntime({ intraOpThreads: 1 }));
    const filter = { shape: [3, 3, 256, 256], dtype: 'float32' };
    const program = engine.compile({
      name: 'chain', variables: {}, precision: 'fp32', ports: false,
      inputs: { x: { shape: [1, 4, 4, 256], dtype: 'float32' }, filter },
      body: ({ inputs: { x, filter } }) => {
        // Filters that TensorFlow can't know to be equal.
        const filters = Array.from({ length: ${layers} }, (_, layer) => tf.mul(filter, layer + 1));
        const deep = (...all) => tf.sum(all.reduce((y, each) => tf.relu(tf.conv2d(y, each, 1, 'same')), x));
        return { sum: tf.addN(tf.grads(deep)(filters)) };
      },
    });
    using weights = engine.upload(filter, new Float32Array(9 * 256 * 256).fill(1e-4));
    const before = process.resourceUsage().maxRSS;
    await program.run({ x: new Float32Array(16 * 256).fill(1), filter: weights });
    console.log((process.resourceUsage().maxRSS - before) / 1024);
    process.exit();
  `);
  const { stdout, stderr, code } = await chain.start().ended;
  expect([code, stderr]).toEqual([0, '']);
  // The filters and their gradients, with room for what is under way.
  expect(Number(stdout)).toBeLessThan(2 * 2.25 * layers + 100);
});
