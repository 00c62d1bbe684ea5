import { tensorflowEngine, type Variable } from '@circlet/tensorflow';
import * as tf from '@tensorflow/tfjs-core';
import { describe, expect, it } from 'vitest';
import { FlatVariable, snapshotAll, withViews, writeAll } from '../src/state/flat-variables.ts';
import { readAndDispose } from '../src/step/host-arrays.ts';
import { testRuntime } from './support/cluster.ts';
import { eagerEngine } from './support/eager-engine.ts';

const TENSORS = [
  { name: 'a', shape: [2, 2] },
  { name: 'b', shape: [1] },
  { name: 'c', shape: [3] },
];

describe.each([
  ['TensorFlow', tensorflowEngine(testRuntime())],
  ['the eager engine', eagerEngine()],
])('a flat variable on %s', (_name, engine) => {
  function filled() {
    const { storage, views } = new FlatVariable(engine, 'flat', TENSORS);
    const [a, b, c] = views as readonly Variable[] as [Variable, Variable, Variable];
    writeAll([
      [c, Float32Array.of(6, 7, 8)],
      [a, Float32Array.of(1, 2, 3, 4)],
      [b, Float32Array.of(5)],
    ]);
    return { storage, a, b, c, [Symbol.dispose]: () => storage[Symbol.dispose]() };
  }

  it('keeps the other views when one is written, and rejects a wrong length', () => {
    using flat = filled();
    flat.b.write(Float32Array.of(-5));
    expect(() => flat.b.write(Float32Array.of(0, 0))).toThrow(/b has the shape \[1\], but got 2 values/);
    expect([...flat.storage.readSync()]).toEqual([1, 2, 3, 4, -5, 6, 7, 8]);
  });

  it('gives snapshots that outlive later writes and each other', async () => {
    using flat = filled();
    const [a, b, c] = snapshotAll([flat.a, flat.b, flat.c]);
    flat.storage.write(new Float32Array(8));
    b?.[Symbol.dispose]();
    expect([...(await readAndDispose(c))]).toEqual([6, 7, 8]);
    expect([...(await readAndDispose(a))]).toEqual([1, 2, 3, 4]);
  });

  it("lets a graph read some views under its own names, in their shapes and from before the graph's update", async () => {
    using flat = filled();
    using program = withViews(engine).compile({
      name: 'views',
      precision: 'fp32',
      ports: false,
      inputs: {},
      variables: { matrix: flat.a, vector: flat.c },
      body({ variables, assign }) {
        assign('flat', tf.zeros([8]));
        return { rowSums: tf.sum(variables['matrix'] as tf.Tensor, 1), vector: variables['vector'] as tf.Tensor };
      },
    });
    const { rowSums, vector } = await program.run({});
    expect([...(await readAndDispose(rowSums))]).toEqual([3, 7]);
    expect([...(await readAndDispose(vector))]).toEqual([6, 7, 8]);
    expect([...flat.c.readSync()]).toEqual([0, 0, 0]);
  });
});
