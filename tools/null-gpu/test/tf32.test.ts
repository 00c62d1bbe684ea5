import { readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { fusible } from '@circlet/ops';
import { startRuntime, tensorflowEngine } from '@circlet/tensorflow';
import * as tf from '@tensorflow/tfjs-core';
import { expect, it } from 'vitest';
import { measureStep } from './support/measure-step.ts';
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

it('refuses to compile a matrix product, but not a single layer, if TensorFlow cannot turn TF32 off', () => {
  const runtime = startRuntime({ intraOpThreads: 1 });
  expect(runtime.hasUnwantedTf32).toBe(false);
  const engine = tensorflowEngine({ ...runtime, hasUnwantedTf32: true });
  const compile = (op: (x: tf.Tensor) => tf.Tensor) => () =>
    engine.compile({
      name: 'fused',
      precision: 'fp32',
      ports: false,
      xla: true,
      variables: {},
      inputs: { x: { shape: [8, 8], dtype: 'float32' } },
      body: ({ inputs }) => ({ y: fusible(() => op(inputs['x'] as tf.Tensor)) }),
    });
  expect(compile((x) => tf.matMul(x, x))).toThrow(/TF32.*xla=false.*tf32=true/);
  expect(compile(tf.square)).not.toThrow();
});
