import { expect, it } from 'vitest';
import { program } from './support/program.ts';

/** The size of one activation of the chain. */
const MEGABYTES = 16;

// The test needs its own process, because a process's peak memory never falls.
it('checkpointed activations are freed, and TensorFlow does not merge their recomputation with the forward pass', async () => {
  using chain = await program(`
    import '@tensorflow/tfjs';
    import * as tf from '@tensorflow/tfjs-core';
    import { recomputed } from '@circlet/ops';
    import { startRuntime } from './src/runtime.ts';
    import { tensorflowEngine } from './src/tensorflow-engine.ts';

    const engine = tensorflowEngine(startRuntime({ intraOpThreads: 1 }));
    const length = ${MEGABYTES} * 2 ** 18;
    // The gradient of a sine takes its input: 32 values are kept, or 4 and then 8.
    const section = (x) => Array.from({ length: 8 }).reduce((y) => tf.sin(y), x);
    const compile = (name, layer) => engine.compile({
      name, variables: {}, precision: 'fp32', ports: false, inputs: { x: { shape: [length, 1], dtype: 'float32' } },
      body: ({ inputs: { x } }) => {
        const { value, grad } = tf.valueAndGrad((y) => tf.sum(layer(layer(layer(layer(y))))))(x);
        return { value, gradient: grad };
      },
    });
    const peakMegabytes = () => process.resourceUsage().maxRSS / 1024;
    using x = engine.upload(
      { shape: [length, 1], dtype: 'float32' },
      Float32Array.from({ length }, (_, index) => (index % 1000) / 500),
    );
    const measured = async (program) => {
      const before = peakMegabytes();
      const outputs = await program.run({ x });
      const grown = peakMegabytes() - before;
      const [value] = await outputs.value.read();
      const gradient = (await outputs.gradient.read()).slice(0, 1000);
      for (const output of Object.values(outputs)) output[Symbol.dispose]();
      return { grown, value, gradient: [...gradient] };
    };
    const again = await measured(compile('again', (x) => recomputed(() => section(x))));
    const kept = await measured(compile('kept', section));
    console.log(JSON.stringify({ again, kept }));
    process.exit();
  `);
  const { stdout, stderr, code } = await chain.start().ended;
  expect([code, stderr]).toEqual([0, '']);
  const { again, kept } = JSON.parse(stdout) as Record<string, { grown: number; value: number; gradient: number[] }>;
  expect(again?.value).toBe(kept?.value);
  expect(again?.gradient).toEqual(kept?.gradient);
  // Four inputs, eight values of a section, and some gradients; the peak that came first is part of the second.
  expect(again?.grown).toBeLessThan(20 * MEGABYTES);
  expect((again?.grown ?? 0) + (kept?.grown ?? 0)).toBeGreaterThan(30 * MEGABYTES);
});
