import { failure } from '@circlet/testing/matchers';
import * as tf from '@tensorflow/tfjs';
import { describe, expect, it, vi } from 'vitest';
import * as library from '../src/index.ts';
import { recordWarnings, useDevice } from './support/warnings.ts';

const { circleLoss, crossBatchMemory, layersAccuracy, layersLoss, layersTargets, softmaxLoss } = library;
const warnings = recordWarnings();
const saying = (pattern: RegExp): string => expect.stringMatching(pattern) as string;

const LABELS = [0, 0, 0, 0, 0, 0, 0, 0, 1, 1, 2, 2];
const inputs = tf.randomNormal<tf.Rank.R2>([12, 3], 0, 1, 'float32', 1);
const ONCE = { epochs: 1, shuffle: false, verbose: 0 } as const;

/** This model's outputs are its inputs, and stay so. */
function identity(args: Omit<tf.ModelCompileArgs, 'optimizer'>, units = 3): tf.Sequential {
  const model = tf.sequential({
    layers: [tf.layers.dense({ inputShape: [units], units, kernelInitializer: 'identity' })],
  });
  model.compile({ optimizer: tf.train.sgd(0), ...args });
  return model;
}

const datasetOf = (ys: () => tf.Tensor) => tf.data.generator(() => [{ xs: inputs.clone(), ys: ys() }].values());
const LOOPS = Object.entries({
  fit: (model: tf.Sequential, options = {}) => model.fit(inputs, layersTargets(model, LABELS), { ...ONCE, ...options }),
  fitDataset: (model: tf.Sequential, options = {}) =>
    model.fitDataset(
      datasetOf(() => tf.tensor1d(LABELS)),
      { ...ONCE, ...options },
    ),
});

describe.each(LOOPS)('%s', (_name, train) => {
  const classWeight = { 0: 1, 1: 4, 2: 0.5 };

  it("with the loss's classWeight trains as tfjs does with its own on one-hot targets", async () => {
    const ours = identity({ loss: layersLoss(softmaxLoss(), { classWeight }) });
    const theirs = identity({ loss: (y, logits) => tf.neg(tf.sum(tf.mul(y, tf.logSoftmax(logits)), 1)) });
    for (const model of [ours, theirs]) (model.optimizer as tf.SGDOptimizer).setLearningRate(0.5);
    const got = await train(ours);
    const expected = await theirs.fit(inputs, tf.oneHot(LABELS, 3).toFloat(), { ...ONCE, classWeight });
    expect(got.history['loss']![0]).toBeCloseTo(expected.history['loss']![0] as number, 5);
    tf.test_util.expectArraysClose(ours.getWeights()[0]!.dataSync(), theirs.getWeights()[0]!.dataSync(), 1e-5);
    expect(warnings).toEqual([]);
  });

  it.each([softmaxLoss(), circleLoss()])('warns once of its own classWeight: %$', async (loss) => {
    await train(identity({ loss: layersLoss(loss) }), { epochs: 2, classWeight });
    expect(warnings).toEqual([saying(/layersLoss\(loss, \{ classWeight \}\)/)]);
  });

  it.each(['accuracy', tf.metrics.categoricalAccuracy])('warns once of a one-hot metric: %$', async (metric) => {
    await train(identity({ loss: layersLoss(softmaxLoss()), metrics: [metric] }), { epochs: 2 });
    expect(warnings).toEqual([saying(/layersAccuracy/)]);
  });

  it('has the accuracy of the logits, or of the nearest neighbors, and leaks nothing', async () => {
    const rows = inputs.arraySync();
    const cosine = (a: number[], b: number[]) => a.reduce((sum, x, d) => sum + x * b[d]!, 0) / Math.hypot(...b);
    const argMax = (values: number[]) => values.indexOf(Math.max(...values));
    const nearest = (row: number[]) => argMax(rows.map((other) => (other === row ? -Infinity : cosine(row, other))));
    for (const [loss, predicted] of [
      [softmaxLoss(), rows.map(argMax)],
      [circleLoss(), rows.map((row) => LABELS[nearest(row)])],
    ] as const) {
      const model = identity({ loss: layersLoss(loss), metrics: [layersAccuracy(loss)] });
      const counts: number[] = [];
      const callbacks = { onEpochEnd: () => void counts.push(tf.memory().numTensors) };
      const { history } = await train(model, { epochs: 3, callbacks });
      expect(history['acc']![0]).toBeCloseTo(predicted.filter((label, at) => label === LABELS[at]).length / 12, 6);
      expect(counts[2]).toBe(counts[1]);
    }
    expect(warnings).toEqual([]);
  });
});

describe('class weights', () => {
  it('are refused where they cannot apply', () => {
    const pooled = circleLoss({ reduction: 'pooled' });
    const wrapped = crossBatchMemory(library.pairLossOfParts(pooled, { of: 3 }), { capacity: 16, dimension: 3 });
    for (const loss of [library.proxyAnchorLoss(), pooled, wrapped]) {
      expect(() => layersLoss(loss, { classWeight: { 0: 1 } })).toThrow('whole batch');
    }
    expect(() => layersLoss(circleLoss(), { classWeight: { 0: NaN } })).toThrow('classWeight[0]');
    expect(() => layersLoss(circleLoss(), { classWeight: [1, 1] })(tf.tensor1d(LABELS), inputs)).toThrow('include 2');
  });

  it("weight a pair-level loss's anchors", () => {
    const losses = circleLoss()(inputs, LABELS).losses_B.arraySync();
    const weighted = layersLoss(circleLoss(), { classWeight: [0, 3, 0] })(tf.tensor1d(LABELS), inputs);
    expect(weighted.arraySync()).toBeCloseTo((3 * (losses[8]! + losses[9]!)) / 12, 3);
  });
});

describe('metrics', () => {
  it('by name draw a warning before evaluate, which has no backward pass', () => {
    layersTargets(identity({ loss: layersLoss(softmaxLoss()), metrics: 'categoricalCrossentropy' }), LABELS);
    expect(warnings).toEqual([saying(/layersAccuracy/)]);
  });

  it('count the sub-centers of a class as that class', () => {
    const accuracy = layersAccuracy(library.subCenterArcFaceLoss({ centers: 2 }));
    expect(accuracy(tf.tensor1d([0, 0, 1, 0]), tf.eye(4)).arraySync()).toEqual([1, 1, 1, 0]);
    expect(() => layersAccuracy(undefined as never)).toThrow(failure({ code: 'CIRCLET_LOSS_OPTIONS' }));
  });
});

describe('validation', () => {
  it('warns once if validationSplit takes a single class', async () => {
    const model = identity({ loss: layersLoss(circleLoss()) });
    const targets = layersTargets(model, LABELS.toReversed());
    const { history } = await model.fit(inputs, targets, { ...ONCE, epochs: 4, validationSplit: 0.25 });
    expect(history['val_loss']).toEqual([0, 0, 0, 0]);
    expect(warnings).toEqual([saying(/validation batch.*label 0.*validationSplit/)]);
  });

  it('does not warn of a short last batch', () => {
    const model = identity({ loss: layersLoss(circleLoss()) });
    for (let epoch = 0; epoch < 4; epoch++) model.evaluate(inputs, layersTargets(model, LABELS), { batchSize: 10 });
    expect(warnings).toEqual([]);
  });

  it('neither reads nor fills a cross-batch memory', async () => {
    const labels = [0, 0, 1, 1, 0, 0, 1, 1, 0, 1, 0, 1];
    const withMemory = () => crossBatchMemory(circleLoss(), { capacity: 32, dimension: 3 });
    const [model, reference] = [identity({ loss: layersLoss(withMemory()) }), withMemory()];
    const { history } = await model.fit(inputs, layersTargets(model, labels), {
      ...ONCE,
      epochs: 3,
      validationSplit: 0.5,
    });
    const trained = () => reference(inputs.slice(0, 6), labels.slice(0, 6)).loss.arraySync();
    const validated = circleLoss()(inputs.slice(6), labels.slice(6)).loss.arraySync();
    tf.test_util.expectArraysClose(history['loss'] as number[], [trained(), trained(), trained()], 1e-3);
    tf.test_util.expectArraysClose(history['val_loss'] as number[], [validated, validated, validated], 1e-3);
  });
});

describe('a model with two outputs', () => {
  const input = tf.input({ shape: [3] });
  const embedding = tf.layers.dense({ name: 'embedding', units: 5 }).apply(input) as tf.SymbolicTensor;
  const scores = tf.layers.dense({ name: 'scores', units: 3, activation: 'softmax' }).apply(embedding);
  const model = tf.model({ inputs: input, outputs: [embedding, scores as tf.SymbolicTensor] });

  it('needs to be told which output the targets are for', () => {
    for (const output of [undefined, 2, 'other']) {
      expect(() => layersTargets(model, LABELS, output)).toThrow("0 or 'embedding', 1 or 'scores'");
    }
    expect([0, 'scores'].map((output) => layersTargets(model, LABELS, output).shape[1])).toEqual([5, 3]);
  });

  it("trains, with tfjs's own metric and classWeight on the other output", async () => {
    const loss = [layersLoss(circleLoss()), tf.metrics.categoricalCrossentropy];
    model.compile({ optimizer: tf.train.sgd(0), loss, metrics: { scores: 'accuracy' } });
    const targets = [layersTargets(model, LABELS, 'embedding'), tf.oneHot(LABELS, 3)];
    const { history } = await model.fit(inputs, targets, { ...ONCE, classWeight: { scores: { 0: 1, 1: 2, 2: 2 } } });
    const [embeddings] = model.predict(inputs) as tf.Tensor[];
    expect(history['embedding_loss']![0]).toBeCloseTo(circleLoss()(embeddings!, LABELS).loss.arraySync(), 3);
    expect(warnings).toEqual([]);
  });

  it("warns that tfjs reports only the first output's loss as val_loss", async () => {
    model.compile({ optimizer: tf.train.sgd(0), loss: [layersLoss(circleLoss()), tf.metrics.categoricalCrossentropy] });
    const targets = [layersTargets(model, LABELS, 0), tf.oneHot(LABELS, 3)];
    const { history } = await model.fit(inputs, targets, { ...ONCE, validationData: [inputs, targets] });
    expect(history['val_loss']![0]).toBeCloseTo(history['embedding_loss']![0] as number, 3);
    expect(history['val_loss']![0]).not.toBeCloseTo(history['loss']![0] as number, 1);
    expect(warnings).toEqual([saying(/several outputs/)]);
  });
});

describe('ids that float32 cannot hold', () => {
  const ids = LABELS.map((label) => 900_000_001 + label);
  const expected = circleLoss()(inputs, LABELS).loss.arraySync();

  it('stay apart as int32', async () => {
    const model = identity({ loss: layersLoss(circleLoss()) });
    const ofFit = await model.fit(inputs, layersTargets(model, ids), ONCE);
    const ofDataset = await model.fitDataset(
      datasetOf(() => tf.tensor1d(ids, 'int32')),
      ONCE,
    );
    expect([ofFit.history['loss'], ofDataset.history['loss']]).toEqual([[expected], [expected]]);
    expect(warnings).toEqual([]);
  });

  const samples = inputs.arraySync().map((xs, index) => ({ xs, ys: 900_000_001 + index }));
  it.each<[string, (model: tf.Sequential) => unknown]>([
    ['fitDataset', (model) => model.fitDataset(tf.data.array(samples).batch(12), { ...ONCE, epochs: 2 })],
    ['evaluateDataset', (model) => model.evaluateDataset(tf.data.array(samples).batch(6) as never, {})],
    ['layersTargets', (model) => layersTargets(model, tf.tensor1d(ids))],
    ['a loss', () => circleLoss()(inputs, Float32Array.from(ids))],
  ])('draw one warning as float32, in %s', async (_name, call) => {
    await call(identity({ loss: layersLoss(circleLoss()) }));
    expect(warnings.filter((text) => text.includes('float32'))).toEqual([saying(/900000000.*'int32'/)]);
  });
});

describe('batches without an anchor', () => {
  const embeddings = tf.randomNormal([4, 48], 0, 1, 'float32', 2);
  const [ONE_CLASS, DIFFERENT, GOOD] = [
    [7, 7, 7, 7],
    [1, 2, 3, 4],
    [1, 1, 2, 3],
  ];
  const pairLosses = Object.entries(library)
    .filter(([name]) => /(?<!^layers)Loss$/.test(name))
    .map(([, create]) => create as () => library.PairLevelLoss)
    .filter((create) => create().kind === 'pair');

  it.each(pairLosses)('draw one warning when they are three in a row: %$', (create) => {
    const loss = create();
    for (const labels of [ONE_CLASS, DIFFERENT, GOOD, DIFFERENT, ONE_CLASS]) loss(embeddings, labels);
    expect(warnings).toEqual([]);
    for (const labels of [DIFFERENT, ONE_CLASS]) loss(embeddings, tf.tensor1d(labels, 'int32'));
    expect(warnings).toEqual([saying(/no anchor with both a positive and a negative.*no two samples.*pkSampler/)]);
  });

  it('draw it in fit on data that is sorted by class', async () => {
    const model = identity({ loss: layersLoss(circleLoss()) });
    await model.fit(inputs, layersTargets(model, LABELS), { ...ONCE, epochs: 2, batchSize: 2 });
    expect(warnings).toEqual([saying(/all samples have the label 0/)]);
  });

  it("are judged on a device by arrays of labels and the memory's, and its tensors are not read", async () => {
    await useDevice();
    const run = (batches: library.Labels[]) => {
      const loss = crossBatchMemory(circleLoss(), { capacity: 8, dimension: 48 });
      warnings.length = 0;
      for (const labels of batches) loss(embeddings, labels);
      return warnings.length;
    };
    const [zeros, others] = [
      [0, 0, 0, 0],
      [5, 6, 8, 9],
    ];
    expect(run([DIFFERENT, DIFFERENT, DIFFERENT, DIFFERENT])).toBe(0);
    expect(run([ONE_CLASS, zeros, ONE_CLASS, zeros])).toBe(0);
    expect(run([ONE_CLASS, ONE_CLASS, ONE_CLASS])).toBe(1);
    expect(run([DIFFERENT, others, DIFFERENT])).toBe(1);
    const tensor = tf.tensor1d(ONE_CLASS, 'int32');
    const read = vi.spyOn(tensor, 'dataSync');
    expect(run([tensor, tensor, tensor])).toBe(0);
    expect(read).not.toHaveBeenCalled();
  });
});
