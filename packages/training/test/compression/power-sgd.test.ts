import { readFileSync } from 'node:fs';
import { memoryGroups } from '@circlet/collective';
import { tensorflowEngine } from '@circlet/tensorflow';
import * as tf from '@tensorflow/tfjs-core';
import { describe, expect, it } from 'vitest';
import { matrixStacks } from '../../src/compression/matrix-stacks.ts';
import {
  compressionInputs,
  errorName,
  powerSGD,
  INVERSE_WORLD_SIZE,
  reproducibleProduct,
  warmStartName,
} from '../../src/compression/power-sgd.ts';
import { numValues } from '../../src/plan/model.ts';
import { groupCollectives } from '../../src/step/group-collectives.ts';
import { readAndDispose } from '../../src/step/host-arrays.ts';
import { testRuntime } from '../support/cluster.ts';

type Values = Record<string, Float32Array>;
type Shapes = Readonly<Record<string, readonly number[]>>;

const golden = JSON.parse(readFileSync(new URL('../golden/power-sgd.json', import.meta.url), 'utf8')) as {
  worldSize: number;
  steps: number;
  shapes: Shapes;
  cases: { rank: number; first: Record<string, number[]>; last: Record<string, number[]> }[];
};

/** The generator of golden/power_sgd.py. */
function noise(count: number, stream: number): Float32Array {
  let state = ((stream + 1) ** 2 * 7919) % 2147483647;
  return Float32Array.from({ length: count }, () => (state = (state * 48271) % 2147483647) / 2147483647 - 0.5);
}

/** Workers that run nothing but PowerSGD on given gradients. */
function compressors(shapes: Shapes, rank: number, worldSize: number) {
  const specs = Object.entries(shapes).map(([name, shape]) => ({ name, shape }));
  const compression = { rank, stacks: matrixStacks(specs, rank) };
  const names = compression.stacks.flatMap((stack) => stack.names);
  const initial: Values = {};
  compression.stacks.forEach(({ names: stacked, rows, columns }, index) => {
    initial[errorName(index)] = new Float32Array(stacked.length * rows * columns);
    const qs = stacked.flatMap((name) => [...noise(rank * rows, 1000 + Object.keys(shapes).indexOf(name))]);
    initial[warmStartName(index)] = Float32Array.from(qs);
  });
  const workers = memoryGroups(worldSize, { generation: 1 }).map((group) => ({
    group,
    state: initial,
    program: tensorflowEngine(testRuntime()).compile({
      name: 'powersgd',
      // PowerSGD must compute in fp32 whatever the step's precision is.
      precision: 'bf16',
      ports: true,
      variables: {},
      inputs: {
        ...compressionInputs(compression),
        ...Object.fromEntries(names.map((name) => [name, { shape: shapes[name]!, dtype: 'float32' as const }])),
      },
      body({ inputs }) {
        const { sums, state } = powerSGD(compression, (name) => inputs[name] as tf.Tensor, inputs);
        return { ...sums, ...state };
      },
    }),
  }));
  return {
    names,
    /** Returns each worker's sums and next state. */
    step: (gradientOf: (name: string, worker: number) => Float32Array): Promise<Values[]> =>
      Promise.all(
        workers.map(async (worker, index) => {
          const gradients = Object.fromEntries(names.map((name) => [name, gradientOf(name, index)]));
          const outputs = await worker.program.run(
            { ...worker.state, ...gradients, [INVERSE_WORLD_SIZE]: Float32Array.of(1 / worldSize) },
            { collectives: groupCollectives(worker.group, 'fp32') },
          );
          const values: Values = {};
          for (const [name, tensor] of Object.entries(outputs)) values[name] = await readAndDispose(tensor);
          worker.state = Object.fromEntries(Object.keys(initial).map((name) => [name, values[name]!]));
          return values;
        }),
      ),
    async [Symbol.asyncDispose]() {
      for (const { program, group } of workers) {
        program[Symbol.dispose]();
        await group[Symbol.asyncDispose]();
      }
    },
  };
}

function largestError(actual: Float32Array, expected: ArrayLike<number>): number {
  return Math.max(...actual.map((value, index) => Math.abs(value - (expected[index] ?? NaN))));
}

describe('PowerSGD', () => {
  it.each(golden.cases)(
    "gives the gradients of PyTorch's powerSGD_hook at rank $rank",
    async ({ rank, ...expected }) => {
      await using workers = compressors(golden.shapes, rank, golden.worldSize);
      const gradient = (step: number, name: string, worker: number): Float32Array =>
        noise(
          numValues([{ shape: golden.shapes[name]! }]),
          100 * step + 10 * worker + Object.keys(golden.shapes).indexOf(name),
        );
      const steps: Values[][] = [];
      for (let step = 0; step < golden.steps; step++) {
        steps.push(await workers.step((name, worker) => gradient(step, name, worker)));
      }
      for (const name of workers.names) {
        expect(largestError(steps[0]![0]![name]!, expected.first[name]!)).toBeLessThan(5e-6);
        expect(largestError(steps.at(-1)![0]![name]!, expected.last[name]!)).toBeLessThan(5e-5);
        for (const results of steps) for (const result of results) expect(result[name]).toEqual(results[0]![name]);
      }
      // PyTorch compresses the same tensors: the others come back as exact sums.
      const isExact = (name: string): boolean => {
        const [a, b, c] = [0, 1, 2].map((worker) => gradient(0, name, worker));
        const sum = a!.map((value, index) => value + b![index]! + c![index]!);
        return largestError(sum, expected.first[name]!) < 1e-5;
      };
      expect(Object.keys(golden.shapes).filter((name) => !isExact(name))).toEqual(workers.names);
    },
  );

  const SHAPES = { weight: [24, 20] };
  const SIZE = 24 * 20;

  it('conserves the gradients: the applied sums and the error buffers add up to them', async () => {
    await using workers = compressors(SHAPES, 2, 2);
    const missing = new Float32Array(SIZE);
    const add = (values: Float32Array, sign: number): void =>
      values.forEach((value, index) => (missing[index]! += sign * value));
    let results: Values[] = [];
    for (let step = 0; step < 10; step++) {
      const gradients = [noise(SIZE, 2 * step), noise(SIZE, 2 * step + 1)];
      results = await workers.step((_, worker) => gradients[worker]!);
      gradients.forEach((gradient) => add(gradient, 1));
      add(results[0]!['weight']!, -1);
    }
    expect(largestError(missing, new Float32Array(SIZE))).toBeGreaterThan(1);
    results.forEach((result) => add(result[errorName(0)]!, -1));
    expect(largestError(missing, new Float32Array(SIZE))).toBeLessThan(1e-5);
  });

  it('is exact for gradients of rank 0 and 1, small ones too, and recovers from zeros', async () => {
    await using workers = compressors(SHAPES, 4, 2);
    const [u, v] = [noise(24, 1), noise(20, 2)];
    const outer = new Float32Array(SIZE).map((_, index) => u[Math.floor(index / 20)]! * v[index % 20]!);
    const oneColumn = outer.map((value, index) => (index % 20 === 3 ? value : 0));
    const zeros = new Float32Array(SIZE);
    for (const gradient of [zeros, zeros, outer.map((value) => value * 1e-9), oneColumn, outer]) {
      const [result] = await workers.step(() => gradient);
      const sum = gradient.map((value) => 2 * value);
      expect(largestError(result!['weight']!, sum)).toBeLessThanOrEqual(1e-4 * largestError(sum, zeros));
    }
  });

  it.each([1, 4, 33])(
    'rebuilds a matrix of rank %i with bits that do not depend on the order of its sums',
    async (rank) => {
      using program = tensorflowEngine(testRuntime()).compile({
        name: 'product',
        precision: 'fp32',
        ports: false,
        variables: {},
        inputs: { q: { shape: [1, rank, 24], dtype: 'float32' }, p: { shape: [1, rank, 20], dtype: 'float32' } },
        body({ inputs }) {
          const [q, p] = [inputs['q'] as tf.Tensor, inputs['p'] as tf.Tensor];
          const reversed = reproducibleProduct(tf.reverse(q, 1), tf.reverse(p, 1));
          return { forward: reproducibleProduct(q, p), reversed, plain: tf.matMul(q, p, true, false) };
        },
      });
      const outputs = await program.run({ q: noise(rank * 24, 1), p: noise(rank * 20, 2) });
      const forward = await readAndDispose(outputs['forward']);
      expect(await readAndDispose(outputs['reversed'])).toEqual(forward);
      expect(largestError(forward, await readAndDispose(outputs['plain']))).toBeLessThan(rank * 2e-6);
    },
  );

  it.each([NaN, Infinity, 1e25])('gives all workers a sum that is not finite if one has %s', async (value) => {
    await using workers = compressors(SHAPES, 2, 2);
    const results = await workers.step((_, worker) => noise(SIZE, worker).fill(value, 7, 7 + worker));
    expect(results.map(({ weight }) => weight!.every(Number.isFinite))).toEqual([false, false]);
  });
});
