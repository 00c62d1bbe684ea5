import { countTrainedClasses, createSampler, holdOut, type ImageDataset, splitDataset } from '@circlet/data';
import { parseRecipe, totalSteps } from '@circlet/recipe';
import { firstInTest } from '@circlet/testing/cases';
import { describe, expect, it } from 'vitest';
import { chooseRecipe } from '../../src/operations/auto-recipe/choose-recipe.ts';
import { chooseSplit, unlabeledSplit } from '../../src/operations/auto-recipe/choose-split.ts';
import type { Situation } from '../../src/operations/auto-recipe/situation.ts';
import { fixedValues, parseRequest } from '../../src/operations/train-request.ts';
import { listedDataset } from '../support/listed-dataset.ts';

const DINOV2 = {
  model: {
    backbone: 'vit',
    vit: { size: 'small', patchSize: 14 },
    embeddingDimension: 384,
    inputShape: [224, 224, 3],
    initialWeights: 'hf://a/b',
  },
  data: {
    resize: { kernel: 'pil-bicubic', fit: 'cover', cropFraction: 0.875 },
    normalization: { mean: [128], deviation: [64] },
  },
} as unknown as Situation['pretrained'];

const even = (numClasses: number, size: number) => Array.from({ length: numClasses }, () => size);

/** The speed of about two AVX2 cores with DINOv2-S, times a factor. */
const speedOf = (factor: number): Situation['speed'] => ({
  inputShape: [140, 140, 3],
  startSeconds: 3,
  decodeSeconds: 0.002 / factor,
  embedSeconds: 0.03 / factor,
  gradientSeconds: 0.03 / factor,
  stem: { seconds: 0.02 / factor, isExact: true },
  applySeconds: 0.05 / factor,
});

function choose(sizes: readonly number[], situation: Partial<Situation> = {}) {
  const dataset = listedDataset(sizes);
  const usual = {
    imageSize: { height: 480, width: 640 },
    pretrained: DINOV2,
    numGpus: 0,
    budgetSeconds: situation.numGpus === undefined ? 700 : Infinity,
    speed: speedOf(1),
    framings: null,
    fixed: {},
  };
  const choice = chooseRecipe({ ...usual, split: chooseSplit(dataset), ...situation });
  const recipe = parseRecipe(JSON.stringify(choice.recipe));
  const split = splitDataset(dataset, recipe.data);
  const { classEvery: unseenEvery = 0, by: unseenBy = 'class' } = recipe.validation;
  const { train } = holdOut(split.train, { ...recipe.data, unseenEvery, unseenBy }, 'validation');
  return { ...choice, recipe, split, train };
}

describe.each<[string, Partial<Situation>, number, number]>([
  ['for a linear probe', { fixed: { mode: 'probe' }, budgetSeconds: Infinity }, 400, 10],
  ['for a quick run', { fixed: { mode: 'quick' } }, 20, 4],
  ['on 3 GPUs', { numGpus: 3, fixed: { mode: 'fine-tune' } }, 200, 10],
])('a recipe that is chosen %s', (_, situation, minSteps, numValidations) => {
  it.each(
    firstInTest(7, [
      ['2 classes of 4 images', even(2, 4)],
      ['4 classes of 2 images', even(4, 2)],
      ['5 classes of 3 images', even(5, 3)],
      ['5 classes of 200 images', even(5, 200)],
      ['20 classes of 10 images', even(20, 10)],
      ['a long tail', Array.from({ length: 600 }, (_, rank) => Math.ceil(300 / (rank + 1)))],
      [
        'single images wherever one class in 4 is held out',
        Array.from({ length: 40 }, (_, at) => (at % 4 === 3 ? 1 : 5)),
      ],
      ['10,000 classes', even(10_000, 2)],
    ]),
  )('can be trained and evaluated with %s', (_name, sizes) => {
    const { recipe, split, train, numWorkers } = choose(sizes, situation);
    const { P, K } = recipe.data.sampler as { P: number; K: number };
    const shardSize = recipe.batch.global / numWorkers;
    const { stepsPerEpoch } = createSampler(train, {
      kind: 'pk',
      seed: 1,
      classesPerBatch: P,
      imagesPerClass: K,
      shardSize,
    });
    const steps = totalSteps(recipe, stepsPerEpoch);
    expect(steps).toBeGreaterThanOrEqual(minSteps);
    const { everySteps, classEvery, keepPretrained } = recipe.validation;
    // The smallest sets have no validation images, so nothing is chosen.
    expect(keepPretrained === true).toBe(classEvery !== 0);
    expect(everySteps === 0 ? 0 : steps / everySteps).toBeCloseTo(classEvery === 0 ? 0 : numValidations, 0);
    const unseen = split.unseen as ImageDataset;
    expect(unseen.classes.length).toBeGreaterThanOrEqual(2);
    expect(unseen.items.length).toBeGreaterThan(unseen.classes.length);
    expect(unseen.items.length).toBeLessThanOrEqual(4000);
    expect(split.train.items.length + unseen.items.length).toBe(sizes.reduce((sum, size) => sum + size));
  });
});

it('trains all of a few classes, and holds out whole classes of many', () => {
  expect(choose(even(5, 20)).split.train.classes).toHaveLength(5);
  expect(countTrainedClasses(choose(even(20, 10)).split)).toBe(0);
});

it('picks the checkpoint on classes of its own when some can be spared', () => {
  expect(choose(even(8, 20)).recipe.validation).toMatchObject({ classEvery: 5, by: 'image' });
  expect(choose(even(200, 10), { numGpus: 1 }).recipe.validation).toMatchObject({ classEvery: 5, by: 'name' });
});

it('fine-tunes the whole network if there are enough images, and in full if there is a GPU too', () => {
  const modeOf = (sizes: number[], numGpus: number) => choose(sizes, { numGpus }).recipe.name;
  expect([modeOf(even(20, 10), 0), modeOf(even(20, 10), 1)]).toEqual(['probe', 'probe']);
  expect([modeOf(even(100, 50), 0), modeOf(even(100, 50), 1)]).toEqual(['quick', 'fine-tune']);
});

describe('a quick run', () => {
  it.each([
    [even(5, 400), 240],
    [even(80, 70), 240],
    [even(80, 70), 700],
    [even(1000, 20), 240],
  ])('embeds and trains no more images than the time allows (%#)', (sizes, budgetSeconds) => {
    const { recipe, split, train } = choose(sizes, { budgetSeconds });
    const { maxImages = {} } = recipe.validation;
    const numEmbedded =
      (maxImages.train ?? train.items.length) + 2 * (maxImages.test ?? split.unseen?.items.length ?? 0);
    const numTrained = recipe.epochs * train.items.length;
    const seconds = (0.03 * numEmbedded + 0.05 * numTrained) * (recipe.model.inputShape[0] / 140) ** 2;
    expect(recipe.name).toBe('quick');
    expect(seconds / budgetSeconds).toBeGreaterThan(0.4);
    expect(seconds / budgetSeconds).toBeLessThan(0.9);
  });

  it('gives way to a linear probe if there is time for only a few steps', () => {
    expect(choose(even(80, 70), { budgetSeconds: 60 }).recipe).toMatchObject({
      model: { linearProbe: true, whitening: true },
    });
  });

  it('does not claim to train if there is no time for it', () => {
    const reasons = new Map(choose(even(80, 70), { budgetSeconds: 10 }).reasons);
    expect(reasons.get('Mode')).toContain('only to whiten');
    expect(reasons.has('Length')).toBe(false);
  });

  it('freezes the lower blocks when the time is short', () => {
    const { rateFactors } = choose(even(80, 70)).recipe.optimizer;
    expect(rateFactors.filter(({ factor }) => factor > 0).map(({ layer }) => layer)).toEqual(
      [8, 9, 10, 11].map((block) => `blocks.${block}`),
    );
  });

  it('caches their output in place of augmenting, until there is time for several epochs', () => {
    const dataOf = (budgetSeconds: number) => choose(even(80, 30), { budgetSeconds }).recipe.data;
    expect(dataOf(700)).toMatchObject({ cacheFeatures: true, augmentation: { flip: 0 } });
    expect(dataOf(2000).cacheFeatures).toBeUndefined();
    expect(dataOf(2000).augmentation.flip).toBe(0.5);
  });

  const resnet = { backbone: 'resnet18', embeddingDimension: 512, inputShape: [224, 224, 3], initialWeights: 'a' };
  it.each<[string, Partial<Situation>]>([
    ['the backbone cannot be cut', { pretrained: { ...DINOV2, model: resnet } as unknown as Situation['pretrained'] }],
    ['a setting rules out the cache', { fixed: { uncached: true } }],
  ])('keeps augmenting if %s', (_, situation) => {
    const { data } = choose(even(80, 30), situation).recipe;
    expect([data.cacheFeatures, data.augmentation.flip]).toEqual([undefined, 0.5]);
  });

  it.each([
    [{}, 384, ['patch_embed', 'cls_token', 'pos_embed'], 12],
    [{ size: 'large', registers: 4 }, 1024, ['patch_embed', 'cls_token', 'pos_embed', 'register_tokens'], 24],
  ])('lowers the rate towards the input of the ViT %j', (vit, embeddingDimension, embeddings, depth) => {
    const pretrained = { ...DINOV2, model: { ...DINOV2.model, vit, embeddingDimension } } as Situation['pretrained'];
    const { rateFactors } = choose(even(80, 30), { pretrained, budgetSeconds: 1e5 }).recipe.optimizer;
    const blocks = Array.from({ length: depth }, (_, index) => `blocks.${index}`);
    expect(rateFactors.map(({ layer }) => layer)).toEqual([...embeddings, ...blocks]);
    const factors = rateFactors.map(({ factor }) => factor);
    expect(factors).toEqual(factors.toSorted((a, b) => a - b));
    expect([factors[0], factors.at(-1)]).toEqual([0.14, 1]);
  });

  it('trains longer on a faster machine or with more minutes, up to the epochs of a full run, or as long as --epochs says', () => {
    const epochsOf = (situation: Partial<Situation>) => choose(even(80, 70), situation).recipe.epochs;
    expect(epochsOf({ speed: speedOf(3) })).toBeGreaterThan(2 * epochsOf({}));
    expect(epochsOf({ budgetSeconds: 2100 })).toBeGreaterThan(2 * epochsOf({}));
    expect(epochsOf({ speed: speedOf(500) })).toBeCloseTo(10, 0);
    expect(epochsOf({ fixed: { epochs: 3 } })).toBe(3);
  });
});

it('follows the size and the shape of the images, and the time that a CPU needs', () => {
  const shapeOf = (sizes: number[], situation?: Partial<Situation>) => choose(sizes, situation).recipe.model.inputShape;
  expect(shapeOf(even(20, 10))).toEqual([224, 224, 3]);
  expect(shapeOf(even(20, 10), { imageSize: { height: 32, width: 32 } })).toEqual([112, 112, 3]);
  expect(shapeOf(even(20, 10), { imageSize: { height: 128, width: 64 } })).toEqual([252, 126, 3]);
  expect(shapeOf(even(50, 400), { budgetSeconds: 150 })[0]).toBeLessThan(224);
  expect(shapeOf(even(50, 400), { budgetSeconds: 150, speed: speedOf(16) })).toEqual([224, 224, 3]);
});

it.each([
  [null, 'fill'],
  [{ whole: 0.5, crop: 0.52, margin: 0.03 }, 'fill'],
  [{ whole: 0.5, crop: 0.56, margin: 0.03 }, 'cover'],
])('keeps the whole picture unless the crop is clearly better: %j', (framings, fit) => {
  const { recipe, reasons } = choose(even(20, 10), { framings });
  expect(recipe.data.resize.fit).toBe(fit);
  expect(new Map(reasons).get('Resolution')).toContain(
    fit === 'fill' ? 'sees the whole picture' : 'sees a centre crop',
  );
  // The pretrained model's own input is a candidate if the run has another.
  const own = { inputShape: [224, 224, 3], fit: 'cover', cropFraction: 0.875 };
  expect(recipe.validation.pretrainedInput).toEqual(fit === 'fill' ? own : undefined);
});

it.each([[even(100, 1)], [[50]], [[3, 3]]])('refuses data without pairs on both sides: %j', (sizes) => {
  expect(() => chooseSplit(listedDataset(sizes))).toThrow(
    expect.objectContaining({ code: 'CIRCLET_DATA_TOO_FEW_CLASSES' }),
  );
});

describe('a choice that flags have narrowed', () => {
  function lengthOf({ recipe, train }: ReturnType<typeof choose>) {
    const steps = totalSteps(recipe, Math.max(1, Math.floor(train.items.length / recipe.batch.global)));
    return { steps, validations: Math.floor(steps / recipe.validation.everySteps) };
  }

  it.each([
    [even(5, 200), 32, { P: 4, K: 8 }],
    [even(20, 10), 128, { P: 8, K: 16 }],
    [even(80, 30), 256, { P: 32, K: 8 }],
    [even(80, 30), 6, { P: 2, K: 3 }],
  ])('fills the batch size and keeps its length (%#)', (sizes, batchSize, sampler) => {
    const choice = choose(sizes, { fixed: { mode: 'probe', batchSize }, budgetSeconds: Infinity });
    expect(choice.recipe.data.sampler).toMatchObject(sampler);
    expect(lengthOf(choice)).toEqual({ steps: 400, validations: 10 });
  });

  it('scales the learning rate with the square root of the batch size', () => {
    const rateAt = (batchSize?: number) =>
      choose(even(200, 10), { fixed: { batchSize } }).recipe.optimizer.learningRate;
    expect([rateAt(), rateAt(8), rateAt(128)]).toEqual([5e-5, 2.5e-5, 1e-4]);
  });

  it('refuses a batch size that no classes add up to', () => {
    expect(() => choose(even(20, 10), { fixed: { batchSize: 17 } })).toThrow('--batch-size=16');
  });

  it('spreads the validations and the warm-up over the epochs', () => {
    const choice = choose(even(20, 10), { fixed: { mode: 'fine-tune', epochs: 2 } });
    const steps = 2 * Math.floor(choice.train.items.length / choice.recipe.batch.global);
    expect(lengthOf(choice)).toEqual({ steps, validations: steps });
    expect(choice.recipe.schedule.warmupSteps).toBe(0);
  });

  it('lengthens the schedule to reach the steps', () => {
    expect(lengthOf(choose(even(20, 10), { fixed: { steps: 1000 } }))).toEqual({ steps: 1000, validations: 10 });
  });

  it.each([
    [2, 10],
    [0, 16],
  ])('draws its batches from the classes that unseenEvery %i leaves', (unseenEvery, P) => {
    const { recipe } = choose(even(20, 10), {
      split: chooseSplit(listedDataset(even(20, 10)), { unseenEvery, unseenBy: 'class' }),
    });
    expect(recipe.data).toMatchObject({ unseenEvery, sampler: { P } });
  });
});

describe('a recipe with a teacher', () => {
  const teacher = { model: 'runs/large', seconds: 0.2 };

  it('leaves the teacher its share of the time', () => {
    const fixed = { inputShape: [140, 140, 3] } as const;
    const [alone, taught] = [choose(even(100, 50), { fixed }), choose(even(100, 50), { fixed, teacher })];
    expect(taught.recipe.teacher).toMatchObject({ model: 'runs/large', loss: 'similarity' });
    expect(taught.recipe.epochs).toBeLessThan(alone.recipe.epochs);
  });

  it('trains on all images of a folder without labels, on every GPU', () => {
    const split = unlabeledSplit(listedDataset([1000]));
    const { recipe, numWorkers } = choose(even(20, 10), { teacher, numGpus: 3, fixed: { unlabeled: true }, split });
    expect(numWorkers).toBe(3);
    expect(recipe).toMatchObject({ losses: [], batch: { global: 192 }, data: { sampler: 'shuffled', unseenEvery: 0 } });
  });
});

it("crops at random in the images' own aspect ratio, and only flips faces", () => {
  const augmentationOf = (faces: boolean) =>
    choose(even(40, 20), { numGpus: 1, imageSize: { height: 400, width: 300 }, fixed: { faces, mode: 'fine-tune' } })
      .recipe.data.augmentation;
  expect(augmentationOf(false)).toMatchObject({ flip: 0.5, randomResizedCrop: { ratio: [9 / 16, 1] } });
  expect([augmentationOf(true).flip, augmentationOf(true).randomResizedCrop ?? null]).toEqual([0.5, null]);
});

it.each([
  [{}, { uncached: false, pooling: false }],
  [{ set: ['model.vit.pooling=class'] }, { pooling: true }],
  ...[
    'data.augmentation.grey=0.1',
    'data.transforms=[]',
    'model.batchNorm=per-shard',
    'optimizer.rateFactors=[]',
    'deterministic=true',
    'data.cacheFeatures=false',
  ].map((key) => [{ set: [key] }, { uncached: true }]),
  [
    { embeddingDim: 64, set: ['model.whitening=false'] },
    { pooling: true, whitening: false },
  ],
  [
    { imageSize: '56x28', batchSize: 12, epochs: 3, steps: 7 },
    { inputShape: [56, 28, 3], batchSize: 12, epochs: 3, steps: 7 },
  ],
])('plans around the flags %j', (flags, expected) => {
  const request = parseRequest(flags as never, () => undefined);
  expect(
    fixedValues(request, { source: '', isEarlierRun: false, sections: DINOV2, graph: undefined }, false),
  ).toMatchObject(expected);
});
