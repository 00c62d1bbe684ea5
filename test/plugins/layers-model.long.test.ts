import { defineBackbone, fromLayersModel, initialParameters, type Network, networkFrom } from '@circlet/backbone';
import { circleLoss } from '@circlet/loss';
import { parseRecipe } from '@circlet/recipe';
import { type Engine, locateRuntime, startRuntime, tensorflowEngine } from '@circlet/tensorflow';
import { createTrainer, type Trainer } from '@circlet/training';
import * as tf from '@tensorflow/tfjs';
import { beforeAll, describe, expect, it } from 'vitest';

const { layers } = tf;
const [BATCH, SIDE, DIMENSION, RATE] = [8, 12, 6, 0.02];
const labels = Int32Array.from({ length: BATCH }, (_, index) => index >> 1);
let engine: Engine;

beforeAll(async () => {
  engine = tensorflowEngine(startRuntime({ directory: locateRuntime().directory, intraOpThreads: 1 }));
  await tf.setBackend('tensorflow');
});

const chain = (x: tf.SymbolicTensor, ...steps: tf.layers.Layer[]): tf.SymbolicTensor =>
  steps.reduce((value, layer) => layer.apply(value) as tf.SymbolicTensor, x);

/** It has every supported kind of layer but dropout, whose masks tfjs draws differently. */
function richModel(): tf.LayersModel {
  const images = tf.input({ shape: [SIDE, SIDE, 3] });
  const stem = chain(
    images,
    layers.conv2d({ name: 'frozen', filters: 4, kernelSize: 3, padding: 'same', trainable: false }),
    layers.conv2d({ filters: 6, kernelSize: 3, strides: 2, padding: 'same', useBias: false }),
    layers.batchNormalization({ name: 'norm', momentum: 0.8 }),
    layers.reLU({ maxValue: 6 }),
  );
  const block = tf.sequential({
    layers: [
      layers.depthwiseConv2d({ inputShape: [6, 6, 6], kernelSize: 3, padding: 'same', depthMultiplier: 2 }),
      layers.batchNormalization(),
      layers.separableConv2d({ filters: 6, kernelSize: 3, padding: 'same', activation: 'tanh' }),
    ],
  });
  const shared = layers.conv2d({ filters: 6, kernelSize: [1, 3], padding: 'same', activation: 'elu' });
  const sum = layers.add().apply([chain(stem, shared), chain(stem, block, shared)]) as tf.SymbolicTensor;
  const pooled = [
    chain(sum, layers.maxPooling2d({ poolSize: 3, strides: 2, padding: 'same' }), layers.flatten()),
    chain(sum, layers.averagePooling2d({ poolSize: 2 }), layers.globalAveragePooling2d({})),
  ];
  const embeddings = chain(
    layers.concatenate().apply(pooled) as tf.SymbolicTensor,
    layers.dense({ name: 'fc', units: DIMENSION, useBias: false, kernelRegularizer: tf.regularizers.l2({ l2: 0.01 }) }),
    layers.batchNormalization(),
  );
  return tf.model({ inputs: images, outputs: embeddings });
}

/** Builds a model as a plugin does, so that its weights follow from the seed. */
function build(create: () => tf.LayersModel, seed = 1): { model: tf.LayersModel; network: Network } {
  let model: tf.LayersModel | undefined;
  const definition = defineBackbone({ name: 'mine', build: () => fromLayersModel((model = create())) });
  const context = { inputShape: [SIDE, SIDE, 3] as const, embeddingDimension: DIMENSION, options: {} };
  const network = networkFrom({ ...definition, file: 'mine.mjs' }, context, seed);
  return { model: model as tf.LayersModel, network };
}

function trainerOf(network: Network): Trainer {
  const recipe = parseRecipe(`
name: layers
model: { backbone: iresnet, inputShape: [${SIDE}, ${SIDE}, 3], embeddingDimension: ${DIMENSION} }
losses: [{ kind: pair-circle, gamma: 8, margin: 0.25 }]
batch: { global: ${BATCH} }
optimizer: { kind: sgd, learningRate: ${RATE}, momentum: 0.9, weightDecay: 0, clipNorm: null }
epochs: 1`);
  return createTrainer({
    engine,
    group: null,
    recipe,
    network,
    numClasses: 4,
    numMicroBatches: 1,
    totalSteps: 9,
    stepsPerEpoch: 9,
  });
}

const pixels = (step: number): Uint8Array =>
  Uint8Array.from(
    { length: BATCH * SIDE * SIDE * 3 },
    (_, at) => Math.imul((at + 1) * (at + step + 7), 0x9e3779b1) >>> 24,
  );
const normalised = (step: number): tf.Tensor =>
  tf.tensor(
    Float32Array.from(pixels(step), (value) => value / 127.5 - 1),
    [BATCH, SIDE, SIDE, 3],
  );
const batch = (step: number) => [{ images: pixels(step), labels, items: labels }];
const distance = (a: ArrayLike<number>, b: ArrayLike<number>): number =>
  Math.max(...Array.from(a, (value, at) => Math.abs(value - (b[at] ?? NaN))));

describe('fromLayersModel', () => {
  it('trains as eager tfjs does: losses, weights, moving statistics and embeddings', async () => {
    const { model, network } = build(richModel);
    const frozen = model.getLayer('frozen').getWeights()[0]?.dataSync().slice() ?? [];
    await using trainer = trainerOf(network);
    const optimizer = tf.train.momentum(RATE, 0.9);
    const loss = circleLoss({ gamma: 8, margin: 0.25 });
    const variables = model.trainableWeights.map((weight) => weight.read() as tf.Variable);
    const [ours, theirs]: [number[], number[]] = [[], []];
    for (let step = 0; step < 6; step++) {
      const pending = await trainer.gradients(batch(step));
      await trainer.apply(pending);
      ours.push(pending.loss);
      const objective = (): tf.Scalar => {
        const embeddings = model.apply(normalised(step), { training: true }) as tf.Tensor2D;
        return tf.addN([loss(embeddings, labels).loss, ...model.calculateLosses()]);
      };
      theirs.push(optimizer.minimize(objective, true, variables)?.dataSync()[0] ?? NaN);
    }
    expect(distance(ours, theirs), `${ours.join()} against ${theirs.join()}`).toBeLessThan(1e-3);

    const { tensors } = await trainer.snapshot();
    const valuesOf = (name: string): Float32Array => tensors.get(name)?.values as Float32Array;
    expect(valuesOf('frozen.weight')).toEqual(frozen);
    const norm = model.getLayer('norm').getWeights();
    ['weight', 'bias', 'running_mean', 'running_var'].forEach((key, index) => {
      expect(distance(valuesOf(`norm.${key}`), norm[index]?.dataSync() ?? []), key).toBeLessThan(1e-4);
    });
    const predicted = (model.predict(normalised(9)) as tf.Tensor).dataSync();
    expect(distance(await trainer.embed(pixels(9), BATCH), predicted)).toBeLessThan(
      1e-4 * Math.max(...predicted.map(Math.abs)),
    );
  });

  it('gives the same names and weights for the same seed, and other weights for another', () => {
    const [first, again, other] = [1, 1, 2].map((seed) => initialParameters(build(richModel, seed).network, 0));
    expect(again).toEqual(first);
    expect([...(other?.keys() ?? [])]).toEqual([...(first?.keys() ?? [])]);
    expect(other?.get('fc.weight')).not.toEqual(first?.get('fc.weight'));
  });

  it('draws independent dropout masks for each layer and step, and none in evaluation', async () => {
    const { model, network } = build(() => {
      const images = tf.input({ shape: [SIDE, SIDE, 3] });
      const features = chain(images, layers.flatten(), layers.dense({ units: DIMENSION }));
      // With equal masks, the product of the two would keep half of the values instead of a quarter.
      const dropped = [0, 1].map(() => chain(features, layers.dropout({ rate: 0.5 })));
      return tf.model({ inputs: images, outputs: layers.multiply().apply(dropped) as tf.SymbolicTensor });
    });
    const initial = initialParameters(network, 0);
    const parameters = Object.fromEntries(
      network.parameters.map(({ name, shape }) => [name, tf.tensor(initial.get(name) as Float32Array, [...shape])]),
    );
    const kept = (step: number): number[] => {
      const context = {
        parameters,
        buffers: {},
        training: true,
        batchNorm: 'per-shard',
        dropoutSeed: tf.tensor1d([1, step], 'int32'),
      } as const;
      return Array.from(network.forward(normalised(0) as tf.Tensor4D, context).embeddings_BD.dataSync(), (value) =>
        Number(value !== 0),
      );
    };
    const all = Array.from({ length: 20 }, (_, step) => kept(step)).flat();
    expect(all.reduce((sum, one) => sum + one) / all.length).toBeCloseTo(0.25, 1);
    expect(kept(3)).toEqual(kept(3));
    expect(kept(3)).not.toEqual(kept(4));

    await using trainer = trainerOf(network);
    const predicted = (model.predict(normalised(0)) as tf.Tensor).dataSync();
    expect(distance(await trainer.embed(pixels(0), BATCH), predicted)).toBeLessThan(1e-4);
  });

  const flatten = (): tf.layers.Layer => layers.flatten({ inputShape: [SIDE, SIDE, 3] });
  it.each([
    ['a map as output', () => [layers.conv2d({ inputShape: [SIDE, SIDE, 3], filters: 2, kernelSize: 1 })], /12, 12, 2/],
    ['another width', () => [flatten(), layers.dense({ units: 5 })], /embeddingDimension/],
    [
      'other images',
      () => [layers.flatten({ inputShape: [4, 4, 3] }), layers.dense({ units: DIMENSION })],
      /inputShape/,
    ],
    [
      'noise',
      () => [flatten(), layers.dense({ units: DIMENSION }), layers.gaussianNoise({ stddev: 1 })],
      /GaussianNoise/,
    ],
    ['a constraint', () => [flatten(), layers.dense({ units: DIMENSION, kernelConstraint: 'nonNeg' })], /constraint/],
    ['only frozen weights', () => [flatten(), layers.dense({ units: DIMENSION, trainable: false })], /trainable/],
  ])('refuses a model with %s', (_, layersOf, named) => {
    expect(() => build(() => tf.sequential({ layers: layersOf() }))).toThrow(
      expect.objectContaining({
        code: 'CIRCLET_PLUGIN_FAILED',
        message: expect.stringMatching(named) as string,
      }) as Error,
    );
  });
});
