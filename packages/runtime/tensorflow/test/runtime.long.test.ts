// TensorFlow starts once in a process, so each of these tests starts a program.
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { program, type Program } from './support/program.ts';

describe('startRuntime', () => {
  let starter: Program;
  beforeAll(async () => {
    starter = await program(`
      import { startRuntime } from './src/runtime.ts';
      import { registerTfjsBackend } from './src/backend/tfjs-backend.ts';
      import * as tf from '@tensorflow/tfjs-core';
      const options = JSON.parse(process.argv[2]);
      const runtime = startRuntime(options);
      registerTfjsBackend(runtime);
      await tf.setBackend('tensorflow');
      const product = await tf.matMul([[1, 2], [3, 4]], [[5], [6]]).data();
      const attempt = (other) => { try { return startRuntime(other) === runtime; } catch (error) { return error.code; } };
      console.log(JSON.stringify({
        product: [...product],
        version: runtime.version,
        devices: runtime.devices.map(({ type }) => type),
        emulatesBf16: runtime.emulatesBf16,
        same: attempt(options),
        other: attempt({ ...options, intraOpThreads: 1 }),
      }));
    `);
  });
  afterAll(() => starter[Symbol.dispose]());

  it('runs quietly, once per process', async () => {
    const { code, stdout, stderr } = await starter.start(['{"intraOpThreads":2}'], { TF_CPP_MIN_LOG_LEVEL: '' }).ended;
    expect({ code, stderr }).toEqual({ code: 0, stderr: '' });
    expect(JSON.parse(stdout)).toMatchObject({
      product: [17, 39],
      version: expect.stringMatching(/^2\./) as string,
      devices: expect.arrayContaining(['CPU']) as string[],
      same: true,
      other: 'CIRCLET_TENSORFLOW_STARTED',
    });
  });

  it.each([
    ['{"logLevel":0}', ''],
    ['{}', '0'],
  ])('shows what TensorFlow logs when asked: options %s, TF_CPP_MIN_LOG_LEVEL=%j', async (options, variable) => {
    const { code, stderr } = await starter.start([options], { TF_CPP_MIN_LOG_LEVEL: variable }).ended;
    expect(code).toBe(0);
    expect(stderr).toMatch(/^I0000 .*\] /m);
  });

  it('starts with every option', async () => {
    const options = { interOpThreads: 2, gpuMemoryFraction: 0.5, gpuMemoryGrowth: true, xla: true, emulateBf16: true };
    const { code, stdout, stderr } = await starter.start([JSON.stringify(options)]).ended;
    expect({ code, stderr }).toEqual({ code: 0, stderr: '' });
    expect(JSON.parse(stdout)).toMatchObject({ emulatesBf16: true });
  });

  it.each([
    ['{"xla":true,"logLevel":0}', true, '0'],
    ['{"xla":false,"logLevel":0,"tf32":true}', false, undefined],
  ])('compiles clusters with XLA, and allows TF32, where asked: %s', async (options, xla, tf32Override) => {
    using compiler = await program(`
      import '@tensorflow/tfjs';
      import * as tf from '@tensorflow/tfjs-core';
      import { startRuntime } from './src/runtime.ts';
      import { tensorflowEngine } from './src/tensorflow-engine.ts';
      // The test's own process may have started TensorFlow, which sets this.
      delete process.env['NVIDIA_TF32_OVERRIDE'];
      const engine = tensorflowEngine(startRuntime(JSON.parse(process.argv[2])));
      const program = engine.compile({
        name: 'cluster', variables: {}, precision: 'fp32', ports: false,
        inputs: { x: { shape: [64], dtype: 'float32' } },
        body: ({ inputs: { x } }) => ({ y: tf.sum(tf.relu(tf.sub(tf.mul(x, 3), tf.square(x)))) }),
      });
      const { y } = await program.run({ x: new Float32Array(64).fill(2) });
      console.log(JSON.stringify([engine.description, ...await y.read(), process.env['NVIDIA_TF32_OVERRIDE']]));
    `);
    const { code, stdout, stderr } = await compiler.start([options]).ended;
    expect(code).toBe(0);
    expect(JSON.parse(stdout)).toEqual([
      expect.stringMatching(xla ? /^TensorFlow 2\.\S+ on .*, XLA$/ : /^TensorFlow 2\.\S+ on [^,]*$/) as string,
      64 * (6 - 4),
      tf32Override ?? null,
    ]);
    expect(stderr.includes('Compiled cluster using XLA')).toBe(xla);
  });

  it('reports a folder without TensorFlow', async () => {
    const { code, stderr } = await starter.start(['{"directory":"/nowhere"}']).ended;
    expect(code).toBe(1);
    expect(stderr).toContain("directory: '/nowhere'");
    expect(stderr).toContain("code: 'CIRCLET_TENSORFLOW_LOAD'");
  });
});
