import * as tf from '@tensorflow/tfjs';
import { afterEach, expect, it, vi } from 'vitest';
import { createModel, iresnet, type Model, networkFrom, defineBackbone, nn } from '../src/index.ts';

tf.env().set('PROD', true); // tfjs would otherwise warn that tfjs-node is faster.
await tf.setBackend('cpu');
const recordWarnings = () => vi.spyOn(console, 'warn').mockImplementation(() => undefined).mock.calls;
afterEach(() => vi.restoreAllMocks());

const build = () => nn.sequential(nn.flatten(), nn.batchNorm(4), nn.dropout(0.5), nn.linear(4, 3));
const context = { inputShape: [2, 2, 1], embeddingDimension: 3, options: {} } as const;
const network = networkFrom(defineBackbone({ name: 'tiny', build }), context, 1);
const images = tf.randomNormal([6, 2, 2, 1], 3, 2, 'float32', 1);
const embed = (model: Model, training?: boolean) =>
  model.forward(images, training ? { training } : {}).embeddings_BD.arraySync();
const statisticsOf = (model: Model) => Object.values(model.buffers).map((buffer) => buffer.dataSync());

it('updates the running statistics as PyTorch does, and only in training', () => {
  const [model, frozen] = [createModel(network), createModel(network, { batchNorm: 'frozen' })];
  expect(embed(model)).toEqual(embed(model));
  embed(frozen, true);
  expect(statisticsOf(model)).toEqual(statisticsOf(frozen));
  embed(model, true);
  const { mean, variance } = tf.moments(images.reshape([6, 4]), 0);
  tf.test_util.expectArraysClose(statisticsOf(model)[0]!, mean.mul(0.1).dataSync(), 1e-5);
  tf.test_util.expectArraysClose(
    statisticsOf(model)[1]!,
    variance
      .mul((0.1 * 6) / 5)
      .add(0.9)
      .dataSync(),
    1e-5,
  );
});

it('draws new dropout masks in each step, which the seeds decide', () => {
  const twoSteps = (options: object) =>
    [createModel(network, options)].flatMap((model) => [embed(model, true), embed(model, true)]);
  const [first, second] = twoSteps({ seed: 1 });
  expect(second).not.toEqual(first);
  expect(twoSteps({ seed: 1 })).toEqual([first, second]);
  expect(twoSteps({ seed: 1, dropoutSeed: 2 })[0]).not.toEqual(first);
});

it('has a gradient for each trainable parameter and nothing else, and leaks nothing', () => {
  const small = iresnet({
    depth: 10,
    widthMultiplier: 1 / 16,
    inputShape: [16, 16, 1],
    embeddingDimension: 2,
    dropout: 0.1,
  });
  const batch = tf.randomNormal([2, 16, 16, 1], 0, 1, 'float32', 1);
  const before = tf.memory().numTensors;
  const model = createModel(small);
  const result = tf.variableGrads(() => model.forward(batch, { training: true }).embeddings_BD.square().sum());
  const trainable = small.parameters.filter((spec) => spec.trainable).map(({ name }) => model.parameters[name]!.name);
  expect(Object.keys(result.grads)).toEqual(trainable);
  tf.dispose(result);
  model.dispose();
  expect(tf.memory().numTensors).toBe(before);
});

it.each<[RegExp, object, object]>([
  [/"sead".*"seed"/, { sead: 1 }, {}],
  [/"train".*"training"/, {}, { train: true }],
  [/"synchronized".*synchronised/, { batchNorm: 'synchronized' }, { training: true }],
  [/SyncBatchNorm.*only in Circlet's trainer/, { batchNorm: 'synchronised' }, { training: true }],
])('warns once: %s', (pattern, options, forwardOptions) => {
  const [warnings, model] = [recordWarnings(), createModel(network, options)];
  for (let step = 0; step < 2; step++) model.forward(images, forwardOptions);
  expect(warnings).toEqual([[expect.stringMatching(pattern)]]);
});

it("names an unknown key of a forward pass's context", () => {
  const [warnings, { parameters, buffers }] = [recordWarnings(), createModel(network)];
  network.forward(images as tf.Tensor4D, { parameters, buffers, isTraining: true } as never);
  expect(warnings).toEqual([[expect.stringMatching(/"isTraining".*"training"/)]]);
});
