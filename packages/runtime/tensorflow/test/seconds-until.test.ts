import { setTimeout as sleep } from 'node:timers/promises';
import { allReduce, secondsUntil } from '@circlet/ops';
import * as tf from '@tensorflow/tfjs-core';
import { expect, it } from 'vitest';
import type { Collectives } from '../src/engine.ts';
import { testEngine } from './support/engine.ts';

const HELD_SECONDS = 0.05;

it('times a value after its inputs and before the end of the run', async () => {
  using program = testEngine().compile({
    name: 'timed',
    variables: {},
    precision: 'fp32',
    ports: true,
    inputs: { x: { shape: [4], dtype: 'float32' } },
    body: ({ inputs: { x } }) => {
      const reduced = allReduce(x!);
      return { early: secondsUntil(x!), late: secondsUntil(reduced), reduced };
    },
  });
  const collectives: Collectives = {
    allReduce: () => sleep(1000 * HELD_SECONDS),
    allGather: () => Promise.reject(new Error('The program gathers nothing.')),
  };
  const secondsBetween = async (): Promise<number> => {
    const beginMs = performance.now();
    const outputs = await program.run({ x: new Float32Array(4) }, { collectives });
    const ranSeconds = (performance.now() - beginMs) / 1000;
    const [[early = NaN], [late = NaN]] = await Promise.all([outputs['early']!.read(), outputs['late']!.read()]);
    for (const output of Object.values(outputs)) output[Symbol.dispose]();
    expect(late).toBeLessThan(ranSeconds);
    return late - early;
  };
  // A busy machine can delay any reading of the clock, so the program runs until one run was left undisturbed.
  await expect.poll(secondsBetween).toBeGreaterThan(HELD_SECONDS / 2);
});

it('is NaN outside a compiled graph', () => {
  expect(secondsUntil(tf.scalar(1)).dataSync()[0]).toBeNaN();
});
