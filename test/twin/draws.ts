import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { writeSafetensors } from '@circlet/checkpoint';
import { type ImageDataset, type Item, keyedRandom, openDataset, type RandomStream, randomUse } from '@circlet/data';
import { isPairLevel, parseStoredRecipe, type Recipe, totalSteps } from '@circlet/recipe';
import { buildNetwork } from '@circlet/training';
import sharp from 'sharp';
import { randomResizedCrop } from '../../packages/data/src/transforms/random-resized-crop.ts';
import { splitForTraining } from '../../packages/training/src/loader/split-for-training.ts';
import { sampleHead } from '../../packages/training/src/objective/head-sample.ts';
import { planHead } from '../../packages/training/src/plan/head-plan.ts';
import { buildModel, type Model } from '../../packages/training/src/plan/model.ts';

// This file is all that the twin takes from Circlet's code. It repeats a run's random draws, and touches no pixel.

type Box = readonly [left: number, top: number, right: number, bottom: number];

interface ImageDraws {
  readonly id: string;
  readonly crop: Box | null;
  /** The corner of the crop in the padded image. */
  readonly offset: readonly [top: number, left: number];
  readonly flip: boolean;
  readonly erase: Box | null;
}

/** Writes draws.json and initial.safetensors into a finished run's folder, and returns the model that the run trained. */
export async function writeDraws(run: string): Promise<Model> {
  const recipe = parseStoredRecipe(readFileSync(join(run, 'recipe.yaml'), 'utf8'));
  const { workers, shards } = JSON.parse(readFileSync(join(run, 'run.json'), 'utf8')) as Record<
    'workers' | 'shards',
    number
  >;
  await using dataset = await openDataset(recipe.data.source ?? '');
  const { sampler, split } = splitForTraining(dataset, recipe, 1);
  const { global } = recipe.batch;
  const microBatchSizes =
    global % shards === 0
      ? sectionSizes(global, shards)
      : sectionSizes(global, workers).flatMap((share) => sectionSizes(share, shards / workers));
  const { stepsPerEpoch } = sampler;
  const numClasses = split.train.classes.length;

  const steps = [];
  for (let step = 0; step < totalSteps(recipe, stepsPerEpoch); step++) {
    const position = [Math.floor(step / stepsPerEpoch), step % stepsPerEpoch] as const;
    const [images, labels]: [ImageDraws[], number[]] = [[], []];
    const batch = [...sampler.shard(...position, 0)];
    for (const [shard, size] of microBatchSizes.entries()) {
      for (const [index, item] of batch.splice(0, size).entries()) {
        const random = (use: number): RandomStream => keyedRandom(recipe.seed, use, ...position, shard, index);
        images.push(await drawImage(recipe, split.train, item, random));
        labels.push((split.train.items.at(item) as Item).classIndex);
      }
    }
    const classesOf = (rank: number): number[] => {
      const head = planHead(recipe, numClasses, rank, workers);
      const { rows } = sampleHead(head, rank, Int32Array.from(labels), recipe.seed, step);
      return Array.from(rows, (row) => head.firstRow + row);
    };
    const ranks = Array.from({ length: workers }, (_, rank) => rank);
    steps.push({ images, sampledClasses: recipe.head.sampleRate < 1 ? ranks.flatMap(classesOf) : null });
  }
  writeFileSync(join(run, 'draws.json'), JSON.stringify({ recipe, stepsPerEpoch, microBatchSizes, steps }));

  const wholeHead = recipe.losses.every(isPairLevel) ? null : planHead(recipe, numClasses, 0, 1);
  const model = buildModel(buildNetwork(recipe.model), recipe, wholeHead);
  const values = new Map(model.initialValues());
  const tensors = [...model.parameters, ...model.buffers].map(
    ({ name, shape }) => [name, { shape, values: values.get(name) as Float32Array }] as const,
  );
  await writeSafetensors(join(run, 'initial.safetensors'), new Map(tensors), {});
  return model;
}

/** Returns the sizes of `torch.tensor_split`. */
function sectionSizes(total: number, sections: number): number[] {
  return Array.from({ length: sections }, (_, index) => Math.ceil((total - index) / sections));
}

async function drawImage(
  { model, data: { augmentation } }: Recipe,
  images: ImageDataset,
  item: number,
  random: (use: number) => RandomStream,
): Promise<ImageDraws> {
  const [padding, erasing] = [random(randomUse.cropPad), random(randomUse.erase)];
  const numOffsets = 2 * augmentation.cropPadding + 1;
  const chooseCrop =
    augmentation.randomResizedCrop && randomResizedCrop(augmentation.randomResizedCrop, random(randomUse.resizedCrop));
  return {
    id: (images.items.at(item) as Item).id,
    crop: chooseCrop?.(await sharp(images.locate(item).path).metadata()) ?? null,
    offset: [padding.below(numOffsets), padding.below(numOffsets)],
    flip: random(randomUse.flip).unit() < augmentation.flip,
    erase: erasing.unit() < augmentation.erase ? drawErasedBox(model.inputShape, erasing) : null,
  };
}

/** Draws the rectangle of random erasing (Zhong et al., AAAI 2020, algorithm 1). */
function drawErasedBox([height, width]: Recipe['model']['inputShape'], random: RandomStream): Box {
  for (;;) {
    const area = random.between(0.02, 0.4) * height * width;
    const aspect = random.between(0.3, 1 / 0.3);
    const [h, w] = [Math.round(Math.sqrt(area * aspect)), Math.round(Math.sqrt(area / aspect))];
    if (h >= height || w >= width) continue;
    const [top, left] = [random.below(height - h + 1), random.below(width - w + 1)];
    return [left, top, left + w, top + h];
  }
}
