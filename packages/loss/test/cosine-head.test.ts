import { failure } from '@circlet/testing/matchers';
import * as tf from '@tensorflow/tfjs';
import { describe, expect, it, vi } from 'vitest';
import * as library from '../src/index.ts';
import { recordWarnings, useDevice } from './support/warnings.ts';

const { arcFaceLoss, classCircleLoss, classHead, cosineHead, layersLoss, layersTargets } = library;
const warnings = recordWarnings();
const saying = (pattern: RegExp): string => expect.stringMatching(pattern) as string;

const dense = (units: number, seed: number, more = {}) =>
  tf.layers.dense({ units, kernelInitializer: tf.initializers.glorotNormal({ seed }), ...more });
const labels = [0, 1, 2, 0, 1, 2, 0, 1];
const inputs = tf.randomNormal([8, 5], 0, 1, 'float32', 1);

function compiled(last: tf.layers.Layer, loss: library.ClassLevelLoss = classCircleLoss()) {
  const model = tf.sequential({ layers: [dense(4, 1, { inputShape: [5] }), last] });
  model.compile({ optimizer: tf.train.adam(0.01), loss: layersLoss(loss) });
  return model;
}
const fit = (model: tf.LayersModel, epochs = 2, xs = inputs) =>
  model.fit(xs, layersTargets(model, labels), { epochs, shuffle: false, verbose: 0 });

describe('a cosine head', () => {
  it.each([classCircleLoss(), arcFaceLoss(), library.subCenterArcFaceLoss()])(
    'gives fit the steps that classHead gives a loop: %$',
    async (loss) => {
      const model = compiled(cosineHead(tf, { numClasses: 3, weightsPerClass: loss.weightsPerClass }), loss);
      const variables = model.getWeights().map((weight) => tf.variable(weight.clone()));
      const [kernel, bias, rows] = variables as [tf.Variable, tf.Variable, tf.Variable];
      const initialRows = rows.arraySync();
      const optimizer = tf.train.adam(0.01);
      const objective = () => classHead(loss)(inputs.matMul(kernel).add(bias), rows, labels).loss;
      for (let step = 0; step < 2; step++) optimizer.minimize(objective, false, variables);
      await fit(model);
      model
        .getWeights()
        .forEach((weight, at) => tf.test_util.expectArraysClose(weight.dataSync(), variables[at]!.dataSync(), 1e-5));
      expect(rows.arraySync()).not.toEqual(initialRows);
      expect(warnings).toEqual([]);
    },
  );

  it.each([{}, { weightsPerClass: 2, name: 'myHead', trainable: false }])('saves and loads: %j', async (options) => {
    const model = compiled(cosineHead(tf, { numClasses: 3, seed: 5, ...options }));
    await fit(model);
    let saved: tf.io.ModelArtifacts = {};
    await model.save(
      tf.io.withSaveHandler((artifacts) => {
        saved = artifacts;
        return Promise.resolve({} as never);
      }),
    );
    // A new program does not know the layer.
    delete tf.serialization.SerializationMap.getMap().classNameMap['CircletCosineHead'];
    await expect(tf.loadLayersModel(tf.io.fromMemory(saved))).rejects.toThrow('CircletCosineHead');
    library.registerCosineHead(tf);
    const loaded = await tf.loadLayersModel(tf.io.fromMemory(saved));
    expect((loaded.predict(inputs) as tf.Tensor).arraySync()).toEqual((model.predict(inputs) as tf.Tensor).arraySync());
    expect(loaded.layers[1]!.getConfig()).toEqual(model.layers[1]!.getConfig());
    expect(loaded.trainableWeights).toHaveLength(model.trainableWeights.length);
  });

  it('leaks nothing', async () => {
    const before = tf.memory().numTensors;
    const model = tf.sequential({ layers: [cosineHead(tf, { numClasses: 3, inputShape: [5] })] });
    model.compile({ optimizer: 'sgd', loss: layersLoss(arcFaceLoss()) });
    const targets = layersTargets(model, labels);
    await model.fit(inputs, targets, { epochs: 2, verbose: 0 });
    targets.dispose();
    model.dispose();
    expect(tf.memory().numTensors).toBe(before);
  });

  it('says what is wrong with its arguments', () => {
    const refused = (text: string) => failure({ name: saying(/^Loss/) }, text);
    expect(() => cosineHead({ numClasses: 3 } as never, undefined as never)).toThrow(refused('first argument'));
    expect(() => cosineHead(tf, { units: 3 } as never)).toThrow(refused('numClasses must be'));
    expect(warnings).toEqual([saying(/"units".*"numClasses"/)]);
    const input = tf.input({ shape: [4, 4, 2] });
    expect(() => cosineHead(tf, { numClasses: 3 }).apply(input)).toThrow(refused('flatten'));
  });
});

describe('a loss that needs cosines', () => {
  const cosineLosses = Object.entries(library)
    .filter(([name]) => /(?<!^layers)Loss$/.test(name))
    .map(([, create]) => create as () => library.ClassLevelLoss)
    .filter((create) => create().logits === 'cosine');
  const embeddings = tf.randomNormal([8, 9], 0, 1, 'float32', 2);
  const unitVectors = embeddings.div(embeddings.norm(2, 1, true));

  it.each(cosineLosses)('warns once of embeddings, whether or not they are normalized: %$', (create) => {
    for (const [wrong, reason] of [
      [embeddings, /reach ±/],
      [unitVectors, /norm of 1/],
    ] as const) {
      // prettier-ignore
      const loss = create();
      warnings.length = 0;
      for (let step = 0; step < 3; step++) loss(wrong, labels);
      expect(warnings).toEqual([saying(reason)]);
      expect(warnings[0]).toMatch(/cosineHead.*classHead/);
    }
  });

  it.each(cosineLosses)('accepts cosines that were computed elsewhere: %$', (create) => {
    create()(tf.matMul(unitVectors, tf.concat([unitVectors, unitVectors.slice(0, 1).neg()]), false, true), labels);
    create()(tf.oneHot(labels, 9).toFloat(), labels);
    library.softmaxLoss()(embeddings, labels);
    expect(warnings).toEqual([]);
  });

  it.each(['linear', 'softmax', 'sigmoid', 'tanh'] as const)('warns of a dense layer with %s', async (activation) => {
    await fit(compiled(dense(3, 2, { activation })));
    expect(warnings).toEqual([saying(activation === 'linear' ? /reach ±/ : new RegExp(activation))]);
  });

  it('reads from a device in few steps, and still sees logits that grow late', async () => {
    await useDevice();
    const [read, readSync] = [vi.spyOn(tf.backend(), 'read'), vi.spyOn(tf.Tensor.prototype, 'dataSync')];
    const [adapted, targets] = [layersLoss(classCircleLoss()), tf.tensor1d(labels)];
    const before = tf.memory().numTensors;
    for (let step = 1; step <= 64; step++) {
      tf.tidy(() => void adapted(targets, unitVectors.mul(step < 40 ? 0.5 : 5)));
      await new Promise(setImmediate);
      expect(warnings).toHaveLength(step < 64 ? 0 : 1);
    }
    expect(read).toHaveBeenCalledTimes(6);
    expect(new Set(readSync.mock.contexts)).toEqual(new Set([targets]));
    expect(tf.memory().numTensors).toBe(before);
  });

  it('reads nothing from a backend that may be tracing', async () => {
    await useDevice();
    const reads = [vi.spyOn(tf.backend(), 'read'), vi.spyOn(tf.Tensor.prototype, 'dataSync')];
    const loss = arcFaceLoss();
    for (let step = 0; step < 4; step++) loss(embeddings, labels);
    for (const read of reads) expect(read).not.toHaveBeenCalled();
  });
});
