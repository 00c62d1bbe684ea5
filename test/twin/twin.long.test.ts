import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { parseRecipe, presetText } from '@circlet/recipe';
import { expect, it } from 'vitest';
import { AUGMENTATION_BUG } from './patches.ts';
import { describeTwin, expectAgreement, FACE, NARROW, place, replay, set, trainAndReplay } from './run-twin.ts';

const RESNET = ['--pretrained=resnet50.safetensors', ...NARROW, ...set({ 'data.unseenEvery': 0 })];
const PHOTOS = ['--data=photos', '--epochs=3', ...set({ 'data.resize.kernel': 'pil-bilinear' })];
const RETRIEVAL = ['--recipe=retrieval', '--image-size=32', '--embedding-dim=16', '--weight-decay=0.05'];
const REID = ['--recipe=reid-r50', '--image-size=32x16', '--embedding-dim=128', '--weight-decay=1'];
const ON_GPU = ['--device=gpu', '--workers=1', '--hang-timeout=600', ...set({ 'collective.bf16Buckets': null })];

describeTwin(() => {
  it('agrees with reid-r50', async () => {
    const flags = [...REID, ...PHOTOS, ...RESNET, '--batch-size=16', ...set({ 'schedule.warmupEpochs': 1 })];
    expectAgreement((await trainAndReplay('reid', flags)).steps, 3);
  });

  it('agrees on three workers with unequal shares', async () => {
    const flags = [...REID, ...PHOTOS, ...RESNET, '--batch-size=16', ...set({ 'schedule.warmupEpochs': 1 })];
    expectAgreement((await trainAndReplay('shares', [...flags, '--workers=3'])).steps, 3);
  });

  it('agrees with a frozen start, Circle loss alone and a step schedule', async () => {
    const more = set({
      losses: [{ kind: 'class-circle', gamma: 128, margin: 0.25, labelSmoothing: 0.1 }],
      schedule: { kind: 'step', milestones: [0.333, 0.583], warmupEpochs: 1 },
      freezeBackbone: { steps: 2, except: ['pool', 'bottleneck'], keepStatistics: true },
    });
    expectAgreement(
      (await trainAndReplay('frozen', [...REID, ...PHOTOS, ...RESNET, '--batch-size=16', ...more])).steps,
      3,
    );
  });

  it('agrees with retrieval', async () => {
    const flags = [...RETRIEVAL, ...PHOTOS, ...RESNET, '--batch-size=20'];
    expectAgreement((await trainAndReplay('retrieval', flags)).steps, 3);
  });

  it('agrees with retrieval on an ONNX backbone, with the feature cache, gradient caching and validation', async () => {
    const flags = [...RETRIEVAL, ...PHOTOS, '--pretrained=small.onnx', '--batch-size=20'];
    const more = set({
      'optimizer.rateFactors': ['stem', 'lower'].map((layer) => ({ layer, factor: 0 })),
      'data.cacheFeatures': true,
      'data.augmentation.flip': 0,
      'data.augmentation.randomResizedCrop': null,
      'batch.shardSize': 5,
      'data.unseenEvery': 4,
      'validation.everyEpochs': 1,
    });
    const { steps, model } = await trainAndReplay('onnx', [...flags, ...more]);
    expect(model.stem, 'the layers whose output is cached').not.toBeNull();
    expectAgreement(steps, 3);
  });

  // Only layers of this size run as fused kernels.
  it.each([
    ['SyncBatchNorm', [...REID, ...PHOTOS, ...RESNET, '--image-size=128x64', '--batch-size=32']],
    ['frozen batch norms', [...RETRIEVAL, ...PHOTOS, ...RESNET, '--image-size=96', '--batch-size=20']],
    ['PReLU', [...FACE, ...PHOTOS, '--image-size=64', '--batch-size=16', ...set({ 'model.depth': 10 })]],
    ["a GPU's compiled ResNet", [...REID, ...PHOTOS, ...RESNET, '--image-size=64x32', '--batch-size=32', ...ON_GPU]],
    ["a GPU's frozen batch norms", [...RETRIEVAL, ...PHOTOS, ...RESNET, '--batch-size=20', ...ON_GPU]],
    ["a GPU's IResNet", [...FACE, ...PHOTOS, '--batch-size=16', ...set({ 'model.depth': 10 }), ...ON_GPU]],
    ["a GPU's ONNX backbone", [...RETRIEVAL, ...PHOTOS, '--pretrained=small.onnx', '--batch-size=20', ...ON_GPU]],
  ])('has gradients in bf16 that are as close to float64 as those of autocast, with %s', async (name, flags) => {
    const more = ['--precision=bf16', '--epochs=2', ...set({ 'data.unseenEvery': 0, 'schedule.warmupEpochs': 0 })];
    const { steps } = await trainAndReplay(name.replaceAll(/\W+/g, '-'), [...flags, ...more]);
    const mean = steps.reduce((sum, { errorBesideAutocast = NaN }) => sum + errorBesideAutocast, 0) / steps.length;
    console.info(`${name}: the error is ${mean.toFixed(2)} times that of autocast, over ${steps.length} steps`);
    expect(mean).toBeLessThan(1.25);
  });

  it('disagrees from the second epoch on if augmentation changes the cached images', async () => {
    const flags = [...FACE, '--data=faces', '--batch-size=16', '--epochs=3', ...set({ 'model.depth': 10 })];
    const { steps } = await trainAndReplay('bug', flags, AUGMENTATION_BUG);
    expectAgreement(
      steps.filter(({ epoch }) => epoch === 0),
      1,
    );
    for (const epoch of [1, 2]) {
      const differing = steps.filter((step) => step.epoch === epoch).flatMap((step) => step.differing);
      expect(differing).toEqual(expect.arrayContaining(['loss', 'conv1.weight', 'bn1.running_mean', 'head.weight']));
    }
  });

  it('refuses a recipe key that it does not implement', async () => {
    const shipped = parseRecipe(presetText('reid-r50'));
    const augmentation = { ...shipped.data.augmentation, grey: 0.1, blur: 2 };
    const model = { ...shipped.model, width: 0.0625 };
    const data = { ...shipped.data, source: 'photos', augmentation };
    const recipe = { ...shipped, model, data, precision: 'fp32' };
    writeFileSync(
      join(place.path, 'draws.json'),
      JSON.stringify({ recipe, stepsPerEpoch: 1, microBatchSizes: [shipped.batch.global] }),
    );
    await expect(replay(place.path)).rejects.toThrow(
      'does not implement data.augmentation.grey=0.1, data.augmentation.blur=2.',
    );
  });
});
