import { mkdtempSync, readdirSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import * as ops from '@circlet/ops';
import * as tf from '@tensorflow/tfjs-core';
import { afterEach, describe, expect, it, onTestFinished, vi } from 'vitest';
import { registerTfjsBackend } from '../src/backend/tfjs-backend.ts';
import { traceProgram } from '../src/compile/traced-program.ts';
import type { ProgramDefinition } from '../src/engine.ts';
import { cachedChoice, traceForThisCpu } from '../src/winograd/choose-algorithm.ts';
import { isDirectFaster } from '../src/winograd/time-algorithms.ts';
import { numbers, runOnce, testEngine, testRuntime } from './support/engine.ts';

const [engine, runtime] = [testEngine(), testRuntime()];
const tfjs = registerTfjsBackend(runtime);
const convolve = (x: tf.Tensor, filter: tf.Tensor) => tf.conv2d(x as tf.Tensor4D, filter as tf.Tensor4D, 1, 'same');

afterEach(() => void vi.unstubAllEnvs());

function temporaryFolder(): string {
  const folder = mkdtempSync(join(tmpdir(), 'circlet-choice-'));
  onTestFinished(() => rmSync(folder, { recursive: true }));
  return folder;
}

/** The first all-reduce is deeper than the second with Winograd's algorithm, and shallower with the direct one. */
const TWO_PORTS: ProgramDefinition = {
  name: 'two-ports',
  precision: 'fp32',
  ports: true,
  variables: {},
  inputs: { x: { shape: [2, 8, 8, 64], dtype: 'float32' }, filter: { shape: [3, 3, 64, 64], dtype: 'float32' } },
  body({ inputs: { x, filter } }) {
    const convolved = ops.allReduce(convolve(x!, filter!), { name: 'convolved' });
    const chained = Array.from({ length: 8 }).reduce<tf.Tensor>((value) => tf.sin(value), x!);
    return { convolved, chained: ops.allReduce(chained, { name: 'chained' }) };
  },
};

describe('the choice between Winograd and direct convolutions', () => {
  it('gives TensorFlow’s own results when direct, also in groups of images', async () => {
    vi.stubEnv('CIRCLET_CONVOLUTIONS', 'direct');
    const x = { shape: [3, 64, 64, 96], values: numbers(3 * 64 * 64 * 96, 1) };
    const filter = { shape: [3, 3, 96, 64], values: numbers(9 * 96 * 64, 2) };
    const all = (input: tf.Tensor, weights: tf.Tensor) => {
      const y = convolve(input, weights);
      const [dx, dFilter] = tf.grads(convolve)([input, weights], y);
      return { y, dx: dx!, dFilter: dFilter! };
    };
    const got = await runOnce(engine, { x, filter }, ({ inputs }) => all(inputs['x']!, inputs['filter']!));
    await tf.setBackend('tensorflow');
    const errors = tf.tidy(() =>
      Object.entries(all(tf.tensor(x.values, x.shape), tf.tensor(filter.values, filter.shape))).map(([name, own]) => {
        const difference = tf.sub(tf.tensor(got[name]!, own.shape), own);
        return tf.div(tf.max(tf.abs(difference)), tf.max(tf.abs(own))).dataSync()[0]!;
      }),
    );
    expect(errors).toHaveLength(3);
    expect(Math.max(...errors)).toBeLessThan(1e-5);
  });

  it('changes neither the hash nor the order of collective ops', () => {
    const faces = ['winograd', 'direct'].map((mode) => {
      vi.stubEnv('CIRCLET_CONVOLUTIONS', mode);
      using program = engine.compile(TWO_PORTS);
      return { hash: program.hash, ports: program.ports.map(({ name }) => name), flops: program.flops };
    });
    expect(faces[1]).toEqual(faces[0]);
    expect(faces[0]?.ports).toEqual(['chained#1', 'convolved#0']);
    const alone = traceProgram(runtime, tfjs, TWO_PORTS, { directConvolutions: new Set(['2x8x8x64x64']) });
    alone.graph.delete();
    expect(alone.collectives.map(({ name }) => name)).toEqual(['convolved#0', 'chained#1']);
  });

  it('does not move the cancellation points, whose edges that order has to respect', () => {
    const body: ProgramDefinition['body'] = ({ inputs: { x, filter } }) => ({
      y: Array.from({ length: 5 }).reduce<tf.Tensor>((y) => convolve(y, filter!), x!),
    });
    const numPoints = [[], ['2x8x8x64x64']].map((direct) => {
      const { graph } = traceProgram(runtime, tfjs, { ...TWO_PORTS, body }, { directConvolutions: new Set(direct) });
      graph.delete();
      return graph.opTypes.filter((type) => type === 'QueueEnqueueV2').length;
    });
    expect(numPoints).toEqual([3, 3]);
  });

  it('is always Winograd in deterministic mode', () => {
    vi.stubEnv('CIRCLET_CONVOLUTIONS', 'direct');
    const isDirect = [true, false].map((deterministic) => {
      const { graph } = traceForThisCpu({ ...runtime, options: { deterministic } }, tfjs, TWO_PORTS);
      graph.delete();
      return graph.opTypes.includes('Conv2D');
    });
    expect(isDirect).toEqual([false, true]);
  });

  it('does not benchmark a small graph', () => {
    const cache = temporaryFolder();
    vi.stubEnv('XDG_CACHE_HOME', cache);
    engine.compile(TWO_PORTS)[Symbol.dispose]();
    expect(readdirSync(cache)).toEqual([]);
  });

  it("removes a benchmark's functions, so that it can be repeated", () => {
    const trial = () => isDirectFaster(runtime, tfjs, { size: [2, 3, 3, 64, 65], hasGradients: false });
    expect([trial(), trial()]).toEqual([expect.any(Boolean), expect.any(Boolean)]);
  });

  it('refuses an unknown algorithm', () => {
    vi.stubEnv('CIRCLET_CONVOLUTIONS', 'fft');
    expect(() => engine.compile(TWO_PORTS)).toThrow(expect.objectContaining({ code: 'CIRCLET_TENSORFLOW_OPTIONS' }));
  });

  it('keeps the first choice that is stored, even against one that began earlier', () => {
    const folder = temporaryFolder();
    const file = join(folder, 'shape');
    const overtaken = () => {
      cachedChoice(file, () => 'direct');
      return 'winograd';
    };
    expect(cachedChoice(file, overtaken)).toBe('direct');
    expect(cachedChoice(file, () => expect.unreachable())).toBe('direct');
    expect(readdirSync(folder)).toEqual(['shape']);
  });

  it('makes no choice that it cannot store', () => {
    const blocked = join(temporaryFolder(), 'file');
    writeFileSync(blocked, '');
    expect(cachedChoice(join(blocked, 'shape'), () => expect.unreachable())).toBeNull();
  });
});
