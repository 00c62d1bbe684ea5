import { dirname } from 'node:path';
import { WorkerUsageError } from '@circlet/common';
import { evaluatedParts, type ImageDataset, imageLoader, openDataset, splitDataset } from '@circlet/data';
import { distinctImages } from '@circlet/data/copies';
import type { Recipe } from '@circlet/recipe';
import { locateTensorflow, startTensorflow, tensorflowEngine } from '@circlet/tensorflow';
import type { Trainer } from '@circlet/training';
import { datasetOptionsOf, featureCache, shapeOf } from '@circlet/training/loader';
import { type Embedded, embedItems, labelsOf } from '../embed/embed-items.ts';
import { progressLine } from '../embed/progress-line.ts';
import { selectImages } from '../evaluate/evaluation-data.ts';
import { measuredItems } from '../evaluate/measured-items.ts';
import { replaceOutput } from '../evaluate/output-file.ts';
import { pixelKeeper } from '../evaluate/raw-pixels.ts';
import { engineSimilarity } from '../evaluate/similarity.ts';
import { putInitialWeights } from '../load-pretrained.ts';
import { asModelInput } from '../faces.ts';
import { detectorOf, findModel, modelHash, loadWeights, readEmbeddingTensors, untrainedModel } from '../open-model.ts';
import { type KeptEmbeddings, MAX_PLOTTED_IMAGES, readKeptEmbeddings, subset } from './kept-embeddings.ts';
import { pairScores, type PairScores } from './pair-scores.ts';
import { gallery, type Gallery, type ImageMap, imageMap } from './pictures.ts';
import { itemsOfWholeClasses } from './sampled-items.ts';

/** The metrics and plots of a model's held-out embeddings, computed once for its report. */
export interface ModelSummary {
  readonly format: 1;
  /** `model` is the model's hash, and `data` is the data set's name. */
  readonly model: string;
  readonly data: string;
  /** The number of embedded images, out of `ofImages` held-out ones. */
  readonly images: number;
  readonly ofImages: number;
  readonly classes: number;
  readonly seconds: number;
  readonly scores: PairScores;
  /** The metrics of the same images with the weights from before training, or null if their file is gone. */
  readonly untrained: PairScores | null;
  /** The baseline of raw pixels minus their mean image, or null if they would not fit into memory. */
  readonly rawPixels: PairScores | null;
  /** `map` has the PCA and UMAP projections, and `gallery` has the best and worst queries, both with thumbnails. */
  readonly map: ImageMap;
  readonly gallery: Gallery | null;
}

export interface SummariseOptions {
  readonly model: string;
  /** The file to be written. */
  readonly out: string;
  readonly threads?: number | undefined;
  /** Whether the model's run has just ended, so that the embeddings which it kept belong to this model. */
  readonly isAfterRun?: boolean;
  readonly print: (line: string) => void;
}

/** Images are embedded twice, so their total pixels are limited to this, but at least `MIN_IMAGES` are allowed. */
const MAX_PIXELS = 2 ** 24;
const MIN_IMAGES = 2_000;
/** A report must not take longer than its training, so it embeds at most this fraction of the samples trained on. */
const FRACTION_OF_TRAINING = 1 / 8;
/** It may embed this many images even after a very short training. */
const MIN_IMAGES_IF_SHORT = 512;

/**
 * Writes the summary that a model's report needs. It samples the held-out images, and scores them with the initial
 * weights, with the trained weights and as raw pixels. Right after a run, it reuses the embeddings that the run `kept`.
 * @throws WorkerUsageError
 */
export async function summarise({
  model: modelPath,
  out,
  threads,
  isAfterRun,
  print,
}: SummariseOptions): Promise<void> {
  const begun = performance.now();
  const model = findModel(modelPath);
  const { recipe } = model;
  const { seed, data } = recipe;
  const isLinearProbe = recipe.model.linearProbe === true;
  const tensors = await readEmbeddingTensors(model.path);
  const { directory } = locateTensorflow();
  await using fullDataset = await openDataset(data.source ?? '', datasetOptionsOf(data));
  const { train, unseen } = splitDataset(fullDataset, data);
  if (unseen === null) {
    throw new WorkerUsageError(
      'the model was trained on all classes of its data, so there are no held-out classes to evaluate',
    );
  }
  // The data may have changed since the run, so the model's record decides what is held out. A run reports on `val`.
  const split = evaluatedParts(fullDataset, 'validation').includes('validation') ? 'val' : undefined;
  const selected = isAfterRun ? null : await selectImages(fullDataset, data.source ?? '', model, { split, labels: {} });
  const dataset = selected?.dataset ?? unseen;
  const measured = measuredItems(dataset);
  const warning = (await selected?.statusOf(measured))?.warning ?? null;
  const kept = isAfterRun ? await readKeptEmbeddings(dirname(model.path)) : null;
  const shape = shapeOf(recipe);
  const maxImages = Math.min(
    MAX_PLOTTED_IMAGES,
    Math.max(MIN_IMAGES, Math.floor(MAX_PIXELS / (shape.height * shape.width))),
  );
  // A linear probe trains on cached outputs of a frozen backbone, so its epochs cost next to nothing.
  const numTrained = isLinearProbe ? 0 : recipe.epochs * train.items.length;
  const affordable = Math.max(MIN_IMAGES_IF_SHORT, Math.floor(FRACTION_OF_TRAINING * numTrained));
  const candidates = await distinctItems(dataset, (await selected?.trainedImages()) ?? [train], measured, kept);
  const items = itemsOfWholeClasses(dataset, candidates, Math.min(maxImages, affordable));
  const { resize, maxBroken } = data;
  const input = await asModelInput(dataset, { recipe, detector: detectorOf(model, { directory, threads }), items });
  await using loader = imageLoader(input, { shape, seed, resize, prefetch: 0, maxBroken });
  const dimension = recipe.model.embeddingDimension;
  const load = (wanted: Int32Array) => loader.load({ items: wanted, augment: null });
  const valuesPerImage = shape.height * shape.width * shape.channels;
  // This keeps the pixels that it loads, for the raw-pixel baseline. It is null if they would not fit into memory.
  const pixels = pixelKeeper(load, items.length, valuesPerImage);
  // The similarities need the engine's tfjs backend, even if no image is embedded.
  tensorflowEngine(startTensorflow({ directory, threads }));
  using similarityBlock = engineSimilarity();
  const scoresOf = ({ embeddings_ND, items_N }: Embedded, length = dimension): Promise<PairScores> =>
    pairScores(embeddings_ND, length, labelsOf(dataset, items_N), similarityBlock);

  // No network is needed if the run kept the embeddings from both before (`pretrained`) and after (`final`) training.
  await using trainer = kept?.pretrained === undefined ? untrainedModel(recipe, { directory, threads }) : null;
  // A linear probe's backbone is the same before and after training, so both passes share its outputs.
  const features =
    isLinearProbe && trainer !== null ? featureCache(loader, (images, count) => trainer.features(images, count)) : null;
  const embed = (from: Trainer, when: string): Promise<Embedded> =>
    embedItems(from, (wanted) => features?.load(wanted) ?? load(wanted), items, dimension, {
      onShare: progressPrinter(items.length, when, print),
    });
  let initialEmbeddings = kept?.pretrained && subset(kept.pretrained, items);
  if (trainer !== null && (await loadInitialWeights(trainer, recipe, print)))
    initialEmbeddings = await embed(trainer, 'before training');
  const untrained = initialEmbeddings === undefined ? null : await scoresOf(initialEmbeddings);
  if (kept === null) await loadWeights(trainer as Trainer, model.path, tensors);
  const embedded = kept === null ? await embed(trainer as Trainer, 'after training') : subset(kept.final, items);
  await pixels?.load(items);
  const labels = labelsOf(dataset, embedded.items_N);
  const source = { embedded, dimension, dataset, data: { evaluation: load, shape }, seed };
  const scores = await scoresOf(embedded);
  const summary: ModelSummary = {
    format: 1,
    model: modelHash(recipe, tensors),
    data: fullDataset.name,
    images: embedded.items_N.length,
    ofImages: measured.length,
    classes: new Set(labels).size,
    scores: {
      ...scores,
      conventions: [...(warning === null ? [] : [`trainedClasses: ${warning}`]), ...scores.conventions],
    },
    untrained,
    rawPixels: pixels === null ? null : await scoresOf(pixels.embedded(), valuesPerImage),
    map: await imageMap(source),
    gallery: await gallery(source, labels, similarityBlock),
    seconds: (performance.now() - begun) / 1000,
  };
  replaceOutput(out, `${JSON.stringify(summary)}\n`);
  print(
    `evaluated ${summary.images} images of ${summary.classes} classes in ${summary.data}, ${summary.seconds.toFixed(1)} s`,
  );
}

/** Returns the measured images without the copies among them, which a run's final evaluation has left out already. */
async function distinctItems(
  dataset: ImageDataset,
  trained: readonly ImageDataset[],
  measured: Int32Array,
  kept: KeptEmbeddings | null,
): Promise<Int32Array> {
  if (kept !== null) {
    const wanted = new Set(measured);
    return kept.final.items_N.filter((item) => wanted.has(item));
  }
  const { leftOut } = await distinctImages(dataset, { trained });
  return measured.filter((item) => !leftOut.has(item));
}

/** Loads the weights that training began with, and returns whether they are still available. */
async function loadInitialWeights(trainer: Trainer, recipe: Recipe, print: (line: string) => void): Promise<boolean> {
  try {
    await putInitialWeights(trainer, recipe, () => undefined);
    return true;
  } catch (error) {
    print(`the comparison with the model before training is left out: ${(error as Error).message}`);
    return false;
  }
}

/** Returns a callback that takes the finished fraction (`share`) of the images, and prints it at intervals. */
function progressPrinter(numImages: number, when: string, print: (line: string) => void): (share: number) => void {
  const progress = progressLine({ write: (line) => print(`${when}: ${line.trimEnd()}`) });
  return (share) => progress.update({ numDone: Math.round(share * numImages), numImages, numBefore: 0, numBroken: 0 });
}
