import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { defineBackbone, networkFrom, nn } from '@circlet/backbone';
import type { ImageBatch } from '@circlet/data';
import { usePlugins } from '@circlet/plugins';
import {
  applyOverrides,
  overrideWritten,
  type OverrideValue,
  parseWrittenRecipe,
  resolvePlugins,
} from '@circlet/recipe';
import { shardsOf } from '@circlet/testing/images';
import {
  copyState,
  latestCheckpoint,
  modelTensors,
  restoreCheckpoint,
  saveCheckpoint,
  type TrainerState,
} from '@circlet/training';
import * as tf from '@tensorflow/tfjs';
import { afterAll, describe, expect, it } from 'vitest';
import { type Cluster, cluster, largestDifference } from '../../packages/training/test/support/cluster.ts';
import { temporaryPlace } from '../e2e/support/place.ts';
import { workspace } from '../e2e/support/program.ts';

const [BATCH, FEATURES, DIMENSION, CLASSES, RATE] = [12, 12, 4, 3, 0.05];
const files = [join(workspace, 'examples/adaface.mjs'), join(import.meta.dirname, 'stateful-losses.mjs')];
const plugins = await usePlugins(files);
const place = temporaryPlace();
afterAll(() => place[Symbol.dispose]());

const waves = (seed: number, length: number): Float32Array =>
  Float32Array.from({ length }, (_, at) => Math.sin(seed + at ** 2));

function batchOf(step: number): ImageBatch {
  const labels = Int32Array.from({ length: BATCH }, (_, sample) => sample % CLASSES);
  return { images: Uint8Array.from(waves(10 + step, BATCH * FEATURES), (x) => 127.5 + 127 * x), labels, items: labels };
}

const linear = defineBackbone({
  name: 'linear',
  build: () =>
    nn.module({ fc: nn.parameter([FEATURES, DIMENSION], waves(1, FEATURES * DIMENSION)) }, (x, { fc }) =>
      x.reshape([-1, FEATURES]).matMul(fc),
    ),
});
const network = networkFrom(linear, { inputShape: [2, 2, 3], embeddingDimension: DIMENSION, options: {} }, 1);

const RECIPE = `
name: state
model: { backbone: iresnet, inputShape: [16, 16, 3], embeddingDimension: ${DIMENSION} }
losses: [{ kind: pair-circle, gamma: 8, margin: 0.25 }]
batch: { global: ${BATCH} }
optimizer: { kind: sgd, learningRate: ${RATE}, momentum: 0, weightDecay: 0 }
epochs: 1`;

type Settings = Readonly<Record<string, OverrideValue>>;

function workers(numWorkers: number, numMicroBatches: number, settings: Settings = {}): Cluster {
  const set = { losses: [{ kind: 'pairs' }, { kind: 'centers' }], ...settings };
  const recipe = applyOverrides(resolvePlugins(overrideWritten(parseWrittenRecipe(RECIPE, files), set), plugins), {});
  return cluster({ recipe, network, numWorkers, numMicroBatches, numClasses: CLASSES });
}

/** Trains up to step 3, and returns the state after checking that all ranks have the same bits. */
async function trained(some: Cluster): Promise<TrainerState> {
  for (let step = some.trainers[0]?.step ?? 0; step < 3; step++) await some.step(batchOf(step));
  const hashes = await Promise.all(some.trainers.map((trainer) => trainer.weightsHash()));
  expect(new Set(hashes).size).toBe(1);
  return (await some.snapshots())[0] as TrainerState;
}

const valuesOf = ({ tensors }: TrainerState, name: string): number[] => [...(tensors.get(name)?.values ?? [])];
const near = (values: ArrayLike<number>): unknown[] => Array.from(values, (value): unknown => expect.closeTo(value, 4));

describe('the AdaFace example', () => {
  const text = readFileSync(join(import.meta.dirname, 'golden/adaface.json'), 'utf8');
  const golden = JSON.parse(text) as Record<number, Record<string, number[]>>;

  it.each([
    [1, 1, {}],
    [3, 4, {}],
    [2, 4, { 'batch.keepActivations': true }],
  ])(
    "trains as its authors' code does, with %i workers and %i micro-batches",
    async (numWorkers, numMicroBatches, set) => {
      await using some = workers(numWorkers, numMicroBatches, {
        losses: [{ kind: 'adaface', scale: 16, momentum: 0.9 }],
        ...set,
      });
      const head = { shape: [CLASSES, DIMENSION], values: waves(2, CLASSES * DIMENSION) };
      for (const trainer of some.trainers) trainer.loadWeights(new Map([['head.weight', head]]));
      const { losses = [], ...tensors } = golden[numMicroBatches] ?? {};
      for (const step of [0, 1, 2])
        expect((await some.step(batchOf(step)))[0]?.loss).toBeCloseTo(losses[step] ?? NaN, 4);
      const state = await trained(some);
      for (const [name, values] of Object.entries(tensors)) expect(valuesOf(state, name), name).toEqual(near(values));
    },
  );
});

/** Trains the formulas of stateful-losses.mjs with tfjs's own optimizer, on whole batches. */
function reference({ tensors }: TrainerState, withCenters: boolean): Record<string, ArrayLike<number>> {
  const names = ['fc', 'loss/0.temperature', ...(withCenters ? ['head.weight', 'loss/1.0', 'loss/1.centers'] : [])];
  const variables = names.map((name) =>
    tf.variable(tf.tensor(tensors.get(name)?.values ?? [], [...(tensors.get(name)?.shape ?? [])])),
  );
  const [fc, temperature, head, gain, centers] = variables as [
    tf.Variable,
    tf.Variable,
    tf.Variable,
    tf.Variable,
    tf.Variable,
  ];
  const unit = (x: tf.Tensor): tf.Tensor => x.div(x.norm(2, 1, true));
  let center = tf.zeros([DIMENSION]);
  for (const step of [0, 1, 2]) {
    const { images, labels } = batchOf(step);
    const x = tf.tensor(Float32Array.from(images), [BATCH, FEATURES]).div(127.5).sub(1);
    const targets = tf.oneHot(labels, CLASSES).toFloat();
    const signs = tf.sub(1, targets.matMul(targets, false, true).sub(tf.eye(BATCH)).mul(2));
    center = center.add(x.matMul(fc).mean(0)).div(2);
    const loss = (): tf.Scalar => {
      const embeddings = x.matMul(fc);
      const logits = unit(embeddings).matMul(unit(embeddings), false, true).mul(signs).mul(temperature.exp());
      const ofPairs: tf.Scalar = logits.softplus().mean().add(embeddings.sub(center).square().mean().mul(0.1));
      if (!withCenters) return ofPairs;
      const distances = embeddings.mul(gain).sub(targets.matMul(centers)).square().mean();
      return ofPairs.add(distances).sub(
        unit(embeddings)
          .mul(targets.matMul(unit(head)))
          .sum(1)
          .mean(),
      );
    };
    tf.train.sgd(RATE).minimize(loss, false, variables);
  }
  const learned = names.map((name, index) => [name, variables[index]?.dataSync() ?? []] as const);
  return { ...Object.fromEntries(learned), 'loss/0.center': center.dataSync() };
}

describe("a loss's parameters and buffers", () => {
  it.each<[string, number, number, Settings]>([
    ['one micro-batch', 1, 1, {}],
    ['an all-gather', 3, 3, {}],
    ['gradient caching', 3, 4, {}],
    ['kept activations', 2, 4, { 'batch.keepActivations': true }],
    ['unequal micro-batches', 1, 5, {}],
    ['pairs alone', 2, 4, { losses: [{ kind: 'pairs' }] }],
  ])('train as in plain tfjs with %s', async (_, numWorkers, numMicroBatches, settings) => {
    await using some = workers(numWorkers, numMicroBatches, settings);
    const expected = reference((await some.snapshots())[0] as TrainerState, !('losses' in settings));
    const state = await trained(some);
    for (const [name, values] of Object.entries(expected)) expect(valuesOf(state, name), name).toEqual(near(values));
    expect(valuesOf(state, 'loss/0.calls')).toEqual([3]);
    // A class-level buffer changes by the mean over the micro-batches, weighted by their sizes.
    const meanSize = numMicroBatches === 5 ? (2 * 3 ** 2 + 3 * 2 ** 2) / 12 : 12 / numMicroBatches;
    if (!('losses' in settings) && numMicroBatches !== 5)
      expect(valuesOf(state, 'loss/1.counts')).toEqual(near(Array(CLASSES).fill(meanSize)));
    if (numMicroBatches === 5)
      expect([...valuesOf(state, 'loss/1.counts')].reduce((a, b) => a + b)).toBeCloseTo(CLASSES * meanSize, 4);
  });

  it.each([2, 4])(
    'train beside a sharded head as beside a whole one, with %i micro-batches',
    async (numMicroBatches) => {
      const losses = [{ kind: 'pairs' }, { kind: 'normface', scale: 8 }];
      await using sharded = workers(2, numMicroBatches, { losses, 'head.sharded': true });
      await using whole = workers(1, 1, { losses });
      const [ours, expected] = [await trained(sharded), await trained(whole)];
      for (const name of ['fc', 'loss/0.temperature', 'loss/0.center']) {
        expect(valuesOf(ours, name), name).toEqual(near(valuesOf(expected, name)));
      }
    },
  );

  const ADAM = {
    optimizer: { kind: 'adamw', learningRate: 0.01 },
    movingAverage: { decay: 0.5 },
    deterministic: true,
    'batch.shardSize': 3,
    threads: 1,
  };

  it('have the same bits after a checkpoint is resumed by more workers, and after workers join', async () => {
    const folder = join(place.path, 'checkpoints');
    await using alone = workers(1, 4, ADAM);
    const first = alone.trainers[0]!;
    await alone.step(batchOf(0));
    const pending = await first.gradients(shardsOf(batchOf(7), 4));
    // A step that is discarded must leave no trace in the buffers.
    first.discard(pending);
    await saveCheckpoint(first, null, folder, {
      epoch: 0,
      recipe: 'name: state\n',
      sampler: null,
      random: null,
      metadata: {},
    });
    const { path } = await latestCheckpoint(folder);
    const early = await first.snapshot();
    const expected = await trained(alone);
    expect(valuesOf(expected, 'loss/0.calls')).toEqual([3]);
    expect([...modelTensors(expected).keys()]).toEqual(['fc', 'head.weight']);

    await using resumed = workers(3, 4, ADAM);
    await Promise.all(resumed.trainers.map((trainer, rank) => restoreCheckpoint(trainer, resumed.groups[rank]!, path)));
    expect(largestDifference(await trained(resumed), expected)).toBe(0);

    await using joined = workers(2, 4, ADAM);
    await joined.trainers[1]!.restore(early);
    await Promise.all(joined.trainers.map((trainer, rank) => copyState(trainer, joined.groups[rank]!, 1)));
    expect(largestDifference(await trained(joined), expected)).toBe(0);
  });

  it.each<[string, Settings]>([
    ['a rate factor of 0', { 'optimizer.rateFactors': [{ layer: 'loss/0', factor: 0 }] }],
    ['a frozen backbone', { 'freezeBackbone.steps': 3 }],
  ])('keep their parameters under %s, and update their buffers', async (_, settings) => {
    await using some = workers(1, 2, settings);
    const state = await trained(some);
    expect([...valuesOf(state, 'loss/0.temperature'), ...valuesOf(state, 'loss/0.calls')]).toEqual([0.5, 3]);
  });

  it.each(['bf16', 'fp16'])('train in %s', async (precision) => {
    await using some = workers(2, 2, { precision });
    const expected = reference((await some.snapshots())[0] as TrainerState, true);
    expect(valuesOf(await trained(some), 'loss/0.temperature')[0]).toBeCloseTo(
      expected['loss/0.temperature']?.[0] ?? NaN,
      3,
    );
  });
});
