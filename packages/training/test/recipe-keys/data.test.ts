// Follows the keys of `data` from a recipe to the pixels that a trainer gets, through real decoder processes.
import { mkdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { createSampler, imageLoader, openDataset } from '@circlet/data';
import { cachesFeatures, type OverrideValue } from '@circlet/recipe';
import { firstInTest } from '@circlet/testing/cases';
import { temporaryFolder } from '@circlet/testing/folders';
import { batchOf } from '@circlet/testing/images';
import { afterAll, expect, it } from 'vitest';
import { augmentOptions } from '../../src/loader/recipe-options.ts';
import { splitForTraining } from '../../src/loader/split-for-training.ts';
import { openTrainingData } from '../../src/loader/training-data.ts';
import { schemaKeys, within } from '../support/schema-keys.ts';
import { tinyRecipe } from '../support/tiny-recipe.ts';

const folder = await temporaryFolder();
afterAll(() => folder[Symbol.asyncDispose]());
for (let seed = 0; seed < 128; seed++) {
  const { images } = batchOf({ size: 1, numClasses: 1, pixels: 24 * 24, seed });
  mkdirSync(join(folder.path, `c${seed % 4}`), { recursive: true });
  writeFileSync(
    join(folder.path, `c${seed % 4}/${seed}.ppm`),
    Buffer.concat([Buffer.from('P6\n24 24\n255\n'), images]),
  );
}

const shape = { height: 16, width: 20, channels: 3 } as const;
const resize = { kernel: 'cubic', fit: 'cover', cropFraction: 0.8 } as const;

/** No two values are equal, so that a key in another one's place shows. */
const VALUES = {
  'randomResizedCrop.scale': [0.5, 0.9],
  'randomResizedCrop.ratio': [0.6, 1.1],
  'colorJitter.brightness': 0.15,
  'colorJitter.contrast': 0.25,
  'colorJitter.saturation': 0.35,
  'colorJitter.hue': 0.1,
  'colorJitter.probability': 0.8,
  rotation: 20,
  scale: 0.3,
  flip: 0.7,
  cropPadding: 2,
  cropFill: 77,
  grey: 0.2,
  erase: 0.45,
};

function open(augmentation: Record<string, OverrideValue>) {
  const base = { seed: 7, 'batch.global': 32, 'model.inputShape': [16, 20, 3], 'data.resize': resize };
  return openTrainingData(tinyRecipe({ ...base, ...within('data.augmentation', augmentation) }), folder.path, 2);
}

async function firstBatch(augmentation: Record<string, OverrideValue>) {
  await using data = await open(augmentation);
  data.deal({ first: 0, count: 2 });
  return Buffer.concat((await data.batches(0)).map(({ images }) => images as Uint8Array));
}

it('has a value for every key of the augmentation', () => {
  expect(Object.keys(VALUES).sort()).toEqual(schemaKeys('data.augmentation'));
});

it("augments a rank's batches as all keys say, anew in each step, and never the held-out images", async () => {
  await using data = await open(VALUES);
  await using loader = imageLoader(data.split.train, {
    shape,
    resize,
    seed: 7,
    augment: {
      resizedCrop: { scale: [0.5, 0.9], ratio: [0.6, 1.1] },
      colorJitter: { brightness: 0.15, contrast: 0.25, saturation: 0.35, hue: 0.1, probability: 0.8 },
      warp: { degrees: 20, scale: 0.3, fill: 77 },
      padCrop: { pixels: 2, fill: 77 },
      flip: 0.7,
      grey: 0.2,
      erase: { share: 0.45 },
    },
  });
  const digest = ({ images, labels }: { images: Uint8Array | Float32Array; labels: Int32Array }) => [
    Buffer.from(images).toString('base64'),
    [...labels],
  ];
  data.deal({ first: 1, count: 1 });
  for (const position of [0, 1, 2, 3]) {
    const [epoch, step] = [position >> 1, position % 2];
    const expected = await loader.load({
      items: data.sampler.shard(epoch, step, 1),
      augment: { epoch, step, shard: 1 },
    });
    expect((await data.batches(position)).map(digest)).toEqual([digest(expected)]);
  }
  const items = Int32Array.of(3, 40);
  expect(digest(await data.trainSample.load(items))).toEqual(digest(await loader.load({ items, augment: null })));
});

it("loads a share that lies across the sampler's own micro-batches", async () => {
  await using data = await open({});
  data.deal({ first: 2, count: 2 }, [
    { first: 11, count: 6 },
    { first: 17, count: 5 },
  ]);
  const batch = [0, 1].flatMap((shard) => [...data.sampler.shard(1, 1, shard)]);
  expect((await data.batches(3)).map(({ items }) => [...items])).toEqual([batch.slice(11, 17), batch.slice(17, 22)]);
});

it.each(Object.entries(VALUES).filter(([key]) => key !== 'cropFill'))('caches no features with %s', (key, value) => {
  expect(cachesFeatures(tinyRecipe({ 'data.cacheFeatures': true }))).toBe(true);
  expect(cachesFeatures(tinyRecipe({ 'data.cacheFeatures': true, [`data.augmentation.${key}`]: value }))).toBe(false);
});

let withAllKeys: Promise<Buffer> | undefined;

it.each(firstInTest(1, Object.keys(VALUES)))('gives other pixels without %s', async (key) => {
  const without = await firstBatch(Object.fromEntries(Object.entries(VALUES).filter(([name]) => name !== key)));
  expect(without.equals(await (withAllKeys ??= firstBatch(VALUES)))).toBe(false);
});

it('augments nothing by default, and pads photos with black and emoji with white', () => {
  const { augmentation } = tinyRecipe().data;
  expect(augmentOptions(augmentation, 'photos')).toEqual({
    warp: { degrees: 0, scale: 0, fill: 0 },
    padCrop: { pixels: 0, fill: 0 },
    flip: 0,
    grey: 0,
    erase: { share: 0 },
  });
  expect(augmentOptions(augmentation, 'emoji').padCrop?.fill).toBe(255);
  expect(augmentOptions({ ...augmentation, cropFill: 0 }, 'emoji').padCrop?.fill).toBe(0);
});

it("passes a recipe's transforms to the decoders", async () => {
  const recipe = tinyRecipe();
  await using data = await openTrainingData(
    { ...recipe, data: { ...recipe.data, transforms: [{ kind: 'unheard-of', options: {} }] } },
    folder.path,
    1,
  );
  data.deal({ first: 0, count: 1 });
  await expect(data.batches(0)).rejects.toThrow('unheard-of');
});

const PK = { kind: 'pk', classesPerBatch: 2, imagesPerClass: 8, shuffleBatch: false } as const;
const SHUFFLED = { kind: 'shuffled', globalBatch: 16 } as const;

it.each([
  [{}, SHUFFLED],
  [
    { 'data.weight': 3, 'data.more': [{ source: 'other' }] },
    { ...SHUFFLED, weights: [{ numClasses: 2, weight: 3 }] },
  ],
  [{ 'data.sampler': { P: 2, K: 8 } }, PK],
  [{ 'data.sampler': { P: 2, K: 8, everyImage: true } }, { ...PK, everyImage: true }],
  [
    { 'data.sampler': { P: 2, K: 8 }, 'batch.spreadClasses': true },
    { ...PK, spreadClasses: true },
  ],
  [
    { 'data.sampler': { P: 2, K: 8 }, 'batch.shuffle': true },
    { ...PK, shuffleBatch: true },
  ],
])('draws the images in the order of its seed and of %j', async (keys, plan) => {
  const { sampler, split } = splitForTraining(await openDataset(folder.path), tinyRecipe({ seed: 7, ...keys }), 2);
  const orderOf = (each: typeof sampler) => [each.stepsPerEpoch, each.shard(0, 0, 0), each.shard(1, 1, 1)];
  expect(orderOf(sampler)).toEqual(orderOf(createSampler(split.train, { ...plan, seed: 7, shardSize: 8 })));
});

it.each([
  [{}, [64, undefined, 64], ''],
  [{ 'data.quarterTurns': true }, [256, undefined, 64], ''],
  [{ 'data.unseenEvery': 0, 'validation.classEvery': 2 }, [64, 64, undefined], '2 of the training classes'],
  [{ 'validation.classEvery': 4, 'validation.by': 'image' }, [48, 16, 64], '16 of the training images'],
])('with %j, it trains, validates and tests on %j images', async (keys, counts, note) => {
  const { split, validation } = splitForTraining(await openDataset(folder.path), tinyRecipe(keys), 1);
  expect([split.train, validation, split.unseen].map((images) => images?.items.length)).toEqual(counts);
  expect(split.train.notes.join()).toContain(note);
});
