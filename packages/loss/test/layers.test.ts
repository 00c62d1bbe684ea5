import * as tf from '@tensorflow/tfjs';
import { describe, expect, it } from 'vitest';
import * as losses from '../src/index.ts';

const { circleLoss, classCircleLoss, classHead, layersLoss, layersTargets } = losses;
const LABELS = [0, 0, 1, 1, 2, 2];
const labels = tf.tensor1d(LABELS, 'int32');
const inputs = tf.randomNormal([6, 16], 0, 1, 'float32', 1) as tf.Tensor2D;
const weights = tf.randomNormal([3, 16], 0, 1, 'float32', 2) as tf.Tensor2D;
const REFUSED = expect.objectContaining({ code: 'CIRCLET_LOSS_INPUT' }) as Error;

describe('labels as arrays', () => {
  const head = classHead(classCircleLoss());
  const calls: Record<string, (given: losses.Labels) => tf.Tensor> = {
    circle: (given) => circleLoss()(inputs, given).loss,
    triplet: (given) => losses.tripletLoss()(inputs, given).loss,
    'pair loss of parts': (given) => losses.pairLossOfParts(circleLoss(), { of: 2 })(inputs, given).loss,
    logits: (given) => losses.softmaxLoss()(inputs, given).loss,
    head: (given) => head(inputs, weights, given).loss,
    'head of parts': (given) => losses.classHeadOfParts(head, { of: 2 })(inputs, weights, given).loss,
    remember: (given) => losses.remember(losses.emptyMemory(8, 16), inputs, given).labels_M,
  };

  it.each(Object.entries(calls))('give what a tensor gives: %s', (_name, call) => {
    const expected = call(labels).arraySync();
    for (const given of [LABELS, Int32Array.from(LABELS), Uint8Array.from(LABELS)]) {
      expect(call(given).arraySync()).toEqual(expected);
    }
  });

  it('leak no more tensors than tensor labels do', () => {
    const growth = (given: losses.Labels) => {
      const before = tf.memory().numTensors;
      circleLoss()(inputs, given);
      return tf.memory().numTensors - before;
    };
    expect(growth(LABELS)).toBe(growth(labels));
  });

  it.each([
    [['a', 'a', 'b', 'b', 'c', 'c'], 'index 0'],
    [[0, 0, 1.5, 1, 2, 2], '1.5'],
    [[0, 0, 2 ** 31, 1, 2, 2], '2147483648'],
    [[0, 0, 1], '3'],
    [LABELS.map((label) => [label]), 'argMax'],
    [tf.oneHot(labels, 3), 'argMax'],
    [undefined, 'undefined'],
  ])('are refused where they would be misread: %#', (given, named) => {
    const call = () => circleLoss()(inputs, given as number[]);
    expect(call).toThrow(REFUSED);
    expect(call).toThrow(named);
  });
});

describe('a layers model', () => {
  function compiled(units = 8) {
    const kernelInitializer = tf.initializers.glorotNormal({ seed: 3 });
    const model = tf.sequential({ layers: [tf.layers.dense({ inputShape: [16], units, kernelInitializer })] });
    model.compile({ optimizer: tf.train.sgd(0.01), loss: layersLoss(circleLoss()) });
    return model;
  }
  const options = { epochs: 3, shuffle: false, verbose: 0 } as const;

  it.each<[string, (model: tf.Sequential) => Promise<unknown>]>([
    ['fit', (model) => model.fit(inputs, layersTargets(model, LABELS), options)],
    ['fitDataset', (model) => model.fitDataset(tf.data.array([{ xs: inputs, ys: tf.tensor1d(LABELS) }]), options)],
  ])('trains with %s as with a loop of optimizer.minimize', async (_name, train) => {
    const [model, reference] = [compiled(), compiled()];
    await train(model);
    const variables = reference.trainableWeights.map((weight) => weight.read() as tf.Variable);
    const objective = () => circleLoss()(reference.apply(inputs) as tf.Tensor2D, labels).loss;
    const first = objective().arraySync();
    for (let step = 0; step < 3; step++) tf.train.sgd(0.01).minimize(objective, false, variables);
    expect(objective().arraySync()).toBeLessThan(first);
    expect(model.getWeights()[0]?.arraySync()).toEqual(reference.getWeights()[0]?.arraySync());
  });

  it('refuses one-hot targets, although they have the shape of its output', async () => {
    await expect(compiled(3).fit(inputs, tf.oneHot(labels, 3), options)).rejects.toThrow(REFUSED);
    expect(() => layersTargets(compiled(), tf.oneHot(labels, 3) as tf.Tensor1D)).toThrow(REFUSED);
  });

  it('with a feature map as its output has no targets', () => {
    expect(() => layersTargets({ outputShape: [null, 4, 4, 8] }, LABELS)).toThrow(REFUSED);
  });
});

describe.each([
  ['a pair-level loss', circleLoss()],
  ['a class-level loss', classCircleLoss()],
  ['a loss of parts', losses.pairLossOfParts(circleLoss(), { of: 2 })],
])('%s that is given straight to compile', (_name, loss) => {
  const model = tf.sequential({ layers: [tf.layers.dense({ inputShape: [16], units: 4 })] });
  model.compile({ optimizer: 'sgd', loss: loss as never });
  const batches = (ys: tf.Tensor) => tf.data.generator(() => [{ xs: inputs.clone(), ys: ys.clone() }].values());
  const fits = {
    'repeated labels': () => model.fit(inputs, layersTargets(model, LABELS), { verbose: 0 }),
    'one-hot rows': () => model.fit(inputs, tf.cast(tf.oneHot(labels, 4), 'float32'), { verbose: 0 }),
    'a data set of labels': () => model.fitDataset(batches(labels), { epochs: 1, verbose: 0 }),
    'a data set of float labels': () =>
      model.fitDataset(batches(tf.cast(labels, 'float32')), { epochs: 1, verbose: 0 }),
  };

  it.each(Object.entries(fits))('names layersLoss when it is trained on %s', async (_targets, fit) => {
    await expect(fit()).rejects.toThrow('layersLoss');
  });
});
