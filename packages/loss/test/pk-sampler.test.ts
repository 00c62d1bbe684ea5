import { failure } from '@circlet/testing/matchers';
import * as tf from '@tensorflow/tfjs';
import * as fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import { pkSampler } from '../src/index.ts';

const sorted = Array.from({ length: 48 }, (_, index) => Math.floor(index / 8));
const countsOf = (values: readonly unknown[], among: readonly unknown[]): number[] =>
  among.map((one) => values.filter((value) => value === one).length);
const spread = (counts: readonly number[]): number => Math.max(...counts) - Math.min(...counts);

describe('pkSampler', () => {
  it('yields P classes with K samples each, and draws classes and samples evenly', async () => {
    const [count, sizes] = [fc.integer({ min: 1, max: 5 }), fc.array(fc.integer({ min: 1, max: 9 }), { minLength: 4 })];
    await fc.assert(
      fc.property(sizes, count, count, fc.integer(), (classSizes, P, K, seed) => {
        const labels = [2, ...classSizes].flatMap((size, label) => Array<number>(size).fill(900_000_001 + label));
        const classes = [...new Set(labels)];
        const membersOf = (label: number) => [...labels.keys()].filter((index) => labels[index] === label);
        const sampler = pkSampler(labels, { P, K, seed });
        const batches = [...sampler];
        expect([batches.length, sampler.length]).toEqual(Array(2).fill(Math.ceil(labels.length / (P * K))));
        for (const batch of batches) {
          const drawn = batch.map((index) => labels[index]);
          expect(countsOf(drawn, classes).filter(Boolean)).toEqual(Array(P).fill(K));
          const numDistinct = [...new Set(drawn)].map((label) => Math.min(K, membersOf(label!).length));
          expect(new Set(batch).size).toBe(numDistinct.reduce((sum, each) => sum + each));
        }
        const all = batches.flat();
        const allLabels = all.map((index) => labels[index]);
        expect(spread(countsOf(allLabels, classes))).toBeLessThanOrEqual(K);
        for (const label of classes) expect(spread(countsOf(all, membersOf(label)))).toBeLessThanOrEqual(1);
      }),
    );
  });

  it('uses every sample once in an epoch if the classes divide evenly', () => {
    expect([...pkSampler(sorted, { P: 3, K: 4 })].flat().sort((a, b) => a - b)).toEqual([...sorted.keys()]);
  });

  it('depends on the seed and the epoch, and not on how the classes are named', () => {
    const options = { P: 2, K: 2, seed: 5 };
    const sampler = pkSampler(sorted, options);
    const [first, second] = [[...sampler], [...sampler]];
    expect(second).not.toEqual(first);
    expect([...pkSampler(sorted, { ...options, seed: 6 })]).not.toEqual(first);
    for (const labels of [Uint8Array.from(sorted), sorted.map((label) => `name ${9 - label}`), sorted.map(BigInt)]) {
      expect([...pkSampler(labels, options).epoch(1)]).toEqual(second);
    }
  });

  it('gives fitDataset one epoch after the other', async () => {
    const sampler = pkSampler(sorted, { P: 3, K: 4 });
    const seen: number[][] = [];
    const model = tf.sequential({ layers: [tf.layers.dense({ inputShape: [1], units: 1 })] });
    model.compile({ optimizer: 'sgd', loss: 'meanSquaredError' });
    const batches = tf.data.generator(function* () {
      for (const indices of sampler) {
        seen.push(indices);
        yield { xs: tf.zeros([12, 1]), ys: tf.zeros([12, 1]) };
      }
    });
    await model.fitDataset(batches, { epochs: 2, verbose: 0 });
    expect(seen).toEqual([...sampler.epoch(0), ...sampler.epoch(1)]);
  });

  it.each<[unknown, object, string]>([
    [sorted, { P: 7, K: 2 }, 'lower P'],
    [sorted, { P: 2 }, 'K must be'],
    [sorted, { P: 2, K: 2, seed: 0.5 }, 'seed'],
    [[], { P: 2, K: 2 }, 'got 0'],
    [[1, 2, 3], { P: 2, K: 2 }, 'all different'],
    [[0, 0, NaN], { P: 2, K: 2 }, 'index 2'],
    [[[0, 1]], { P: 1, K: 2 }, 'index 0'],
    [tf.tensor1d(sorted), { P: 2, K: 2 }, 'dataSync'],
  ])('refuses what cannot fill its batches: %#', (labels, options, named) => {
    expect(() => pkSampler(labels as number[], options as never)).toThrow(
      failure({ name: expect.stringMatching(/^Loss/) as string }, named),
    );
  });
});
