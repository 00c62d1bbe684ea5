import { readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { startRuntime, tensorflowEngine } from '@circlet/tensorflow';
import * as tf from '@tensorflow/tfjs-core';
import { expect, it } from 'vitest';
import { measureStep } from './support/measure-step.ts';
import { kernelsOf, logged } from './support/this-process.ts';
import { temporaryFolder } from './support/run.ts';

/** Compiles a step with `xla: true` for an RTX 4090, and counts the TF32 instructions in the PTX that XLA generates. */
async function countTf32Instructions(tf32: boolean): Promise<number> {
  const dump = temporaryFolder();
  const model = { backbone: 'iresnet', depth: 10, width: 0.125, inputShape: [16, 16, 3], embeddingDimension: 512 };
  await measureStep(
    { overrides: { model, 'batch.global': 64, precision: 'bf16', xla: true, tf32 }, numClasses: 20_000 },
    {
      computeCapability: '8.9',
      env: { XLA_FLAGS: `${process.env['XLA_FLAGS']} --xla_dump_to=${dump} --xla_dump_emitter_re=ptx` },
    },
  );
  const files = readdirSync(dump).filter((name) => name.endsWith('.ptx'));
  expect(files).not.toEqual([]);
  const ptx = files.map((name) => readFileSync(join(dump, name), 'utf8')).join('\n');
  return ptx.match(/mma\S*\.tf32/g)?.length ?? 0;
}

it('compiles no TF32 instruction by default', async () => {
  expect(await countTf32Instructions(false)).toBe(0);
});

it('compiles the head in TF32 with tf32: true', async () => {
  expect(await countTf32Instructions(true)).toBeGreaterThan(0);
});

it("leaves a float32 product to TensorFlow's kernel if XLA cannot turn TF32 off, and compiles the rest", async () => {
  const runtime = startRuntime({ intraOpThreads: 1 });
  expect(runtime.hasUnwantedTf32).toBe(false);
  using program = tensorflowEngine({ ...runtime, hasUnwantedTf32: true }).compile({
    name: 'fused',
    precision: 'fp32',
    ports: false,
    xla: true,
    variables: {},
    inputs: { x: { shape: [64, 64], dtype: 'float32' } },
    body: ({ inputs: { x } }) => ({ y: tf.sin(tf.square(tf.matMul(x!, tf.neg(x!)))) }),
  });
  const { events } = await logged(async () => (await program.run({ x: new Float32Array(64 * 64) }))['y']?.read());
  expect(kernelsOf(events).join()).toMatch(/^wrapped_negate,cublas\w+,loop_sine_fusion$/);
});
