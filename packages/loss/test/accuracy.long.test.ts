import * as tf from '@tensorflow/tfjs';
import * as fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import * as library from '../src/index.ts';
import { recordWarnings } from './support/warnings.ts';

const { circleLoss, layersAccuracy, layersLoss, layersTargets, pkSampler, recallAt1, validationOrder } = library;
const warnings = recordWarnings();

const [P, K] = [16, 4];
const batchSize = P * K;
const SIZES = { one: [2, ...Array<number>(126).fill(1)], two: [2], three: [3], many: [8], mixed: [1, 2, 1, 9, 3] };

/** Returns 128 samples of noise, whose classes have these sizes in turn. */
function noiseOf(sizes: readonly number[]) {
  const labels: number[] = [];
  for (let label = 0; labels.length < 128; label++)
    labels.push(...Array<number>(sizes[label % sizes.length]!).fill(label));
  const inputs = tf.randomNormal([labels.length, 12], 0, 1, 'float32', 3);
  const inOrder = (order: number[]) => ({ xs: inputs.gather(order), ys: order.map((index) => labels[index]!) });
  return { labels, inOrder };
}

/** Under dropout, the copies of a sample have different embeddings. */
function untrained(loss: library.PairLevelLoss | library.ClassLevelLoss, ...head: tf.layers.Layer[]) {
  const dense = tf.layers.dense({ units: 16, kernelInitializer: tf.initializers.glorotNormal({ seed: 1 }) });
  const dropout = tf.layers.dropout({ inputShape: [12], rate: 0.1, seed: 1 });
  const model = tf.sequential({ layers: [dropout, dense, tf.layers.batchNormalization(), ...head] });
  model.compile({ optimizer: tf.train.sgd(0), loss: layersLoss(loss), metrics: [layersAccuracy(loss)] });
  return model;
}

describe.each(Object.entries(SIZES))('on noise with classes of size: %s', (_name, sizes) => {
  const { labels, inOrder } = noiseOf(sizes);
  const batches = [...pkSampler(labels, { P, K, seed: 1 })];
  const orders = { pkSampler: batches.flat(), validationOrder: validationOrder(labels), sorted: [...labels.keys()] };
  // Chance is at most 8 positives among 63 neighbors. Counting copies gives 0.5 to 1 for classes smaller than K.
  const expectChance = (...scores: unknown[]) => scores.forEach((score) => expect(score).toBeLessThan(0.22));

  it.each(Object.entries(orders))('every metric is near chance in the order %s', async (_order, order) => {
    const { xs, ys } = inOrder(order);
    const head = library.cosineHead(tf, { numClasses: labels.at(-1)! + 1 });
    for (const model of [untrained(circleLoss()), untrained(library.arcFaceLoss(), head)]) {
      const targets = layersTargets(model, ys);
      const options = { batchSize, shuffle: false, verbose: 0 } as const;
      const { history } = await model.fit(xs, targets, { ...options, validationData: [xs, targets] });
      const { history: ofSplit } = await model.fit(xs, targets, { ...options, validationSplit: 0.5 });
      const [, evaluated] = model.evaluate(xs, targets, { batchSize }) as tf.Scalar[];
      expectChance(history['acc']![0], history['val_acc']![0], ofSplit['val_acc']![0], evaluated!.arraySync());
    }
    expectChance(recallAt1(xs, ys));
  });

  it('the accuracy of fitDataset is near chance', async () => {
    const dataset = tf.data.generator(function* () {
      for (const { xs, ys } of batches.map(inOrder)) yield { xs, ys: tf.tensor1d(ys, 'int32') };
    });
    const { history } = await untrained(circleLoss()).fitDataset(dataset, {
      epochs: 1,
      validationData: dataset,
      verbose: 0,
    });
    expectChance(history['acc']![0], history['val_acc']![0]);
  });
});

it('copies are found in a model with two inputs, a convolution and later dropout', async () => {
  const { labels, inOrder } = noiseOf(SIZES.one);
  const { xs, ys } = inOrder([...pkSampler(labels, { P, K })].flat());
  const inputs = [tf.input({ shape: [2, 2, 3] }), tf.input({ shape: [1] })];
  const kernelInitializer = tf.initializers.glorotNormal({ seed: 1 });
  const maps = tf.layers.conv2d({ filters: 4, kernelSize: 1, kernelInitializer }).apply(inputs[0]!);
  const joined = tf.layers.concatenate().apply([tf.layers.flatten().apply(maps) as tf.SymbolicTensor, inputs[1]!]);
  const model = tf.model({
    inputs,
    outputs: tf.layers.dropout({ rate: 0.1, seed: 1 }).apply(joined) as tf.SymbolicTensor,
  });
  model.compile({
    optimizer: tf.train.sgd(0),
    loss: layersLoss(circleLoss()),
    metrics: [layersAccuracy(circleLoss())],
  });
  const [, accuracy] = (await model.trainOnBatch(
    [xs.reshape([-1, 2, 2, 3]), tf.zeros([ys.length, 1])],
    layersTargets(model, ys),
  )) as number[];
  expect(accuracy).toBeLessThan(0.1);
});

it('a validation batch with copies draws one warning, whose advice works', () => {
  const { labels, inOrder } = noiseOf(SIZES.two);
  const evaluate = (order: number[]) => {
    const [model, { xs, ys }] = [untrained(circleLoss()), inOrder(order)];
    model.evaluate(xs, layersTargets(model, ys));
  };
  evaluate(validationOrder(labels));
  expect(warnings).toEqual([]);
  evaluate([...pkSampler(labels, { P, K })].flat());
  expect(warnings).toEqual([expect.stringMatching(/copies.*validationOrder/)]);
});

it.each([1e-3, 1, 1e4])('samples that are close but not equal are hits, at the scale %d', async (scale) => {
  const { labels, inOrder } = noiseOf(SIZES.two);
  const noise = inOrder([...labels.keys()]).xs;
  const order = [...pkSampler(labels, { P, K })].flat();
  const xs = noise.gather(labels).add(noise.mul(1e-3)).mul(scale).gather(order);
  const { ys } = inOrder(order);
  expect(recallAt1(xs, ys)).toBe(1);
  const model = untrained(circleLoss());
  const { history } = await model.fit(xs, layersTargets(model, ys), { batchSize, shuffle: false, verbose: 0 });
  expect(history['acc']![0]).toBeGreaterThan(0.9);
});

it('recallAt1 equals the accuracy of one batch, with copies, single samples and a zero vector', () => {
  const { labels, inOrder } = noiseOf(SIZES.mixed);
  const order = [...pkSampler(labels, { P, K })].flat();
  const noise = inOrder([...labels.keys()]).xs;
  const kept = tf.tensor2d(order.map((_, at) => [Number(at !== 5)]));
  const [xs, { ys }] = [noise.gather(labels).add(noise).gather(order).mul(kept), inOrder(order)];
  const accuracy = layersAccuracy(circleLoss())(tf.tensor1d(ys), xs).mean().arraySync() as number;
  expect(accuracy).toBeGreaterThan(0.1);
  expect(recallAt1(xs, ys)).toBeCloseTo(accuracy, 6);
});

it('validationOrder has each sample once, next to another of its class if there is one', async () => {
  const sizes = fc.array(fc.integer({ min: 1, max: 12 }));
  await fc.assert(
    fc.property(sizes, fc.integer({ min: 2, max: 5 }), fc.integer(), (classSizes, K, seed) => {
      const labels = classSizes.flatMap((size, label) => Array<number>(size).fill(label));
      const order = validationOrder(labels, { K, seed });
      expect(order.toSorted((a, b) => a - b)).toEqual([...labels.keys()]);
      const ordered = order.map((index) => labels[index]!);
      const alone = ordered.filter((label, at) => label !== ordered[at - 1] && label !== ordered[at + 1]);
      expect(alone.filter((label) => classSizes[label]! > 1)).toEqual([]);
    }),
  );
  const twoLargeClasses = Array.from({ length: 128 }, (_, index) => Math.floor(index / 64));
  const firstBatch = validationOrder(twoLargeClasses).slice(0, 32);
  expect(new Set(firstBatch.map((index) => twoLargeClasses[index])).size).toBe(2);
});
