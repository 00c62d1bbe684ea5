import { writeFile } from 'node:fs/promises';
import { dirname } from 'node:path';
import { WorkerUsageError } from '@circlet/common';
import { type ModelSummary as ReportedSummary, type PairScores, replaceOutput } from '@circlet/common/internal';
import { writeRemedy } from '@circlet/common/internal/files';
import { type ImageLoader, imageLoader, openDataset } from '@circlet/data';
import { PATIENCE, readsOf, skipOf } from '@circlet/data/internal';
import type { Recipe } from '@circlet/recipe';
import { locateTensorflow, startTensorflow, tensorflowEngine } from '@circlet/tensorflow';
import type { Trainer } from '@circlet/training';
import { datasetOptionsOf, featureCache, shapeOf } from '@circlet/training/loader';
import { type Embedded, embedItems } from '../embed/embed-items.ts';
import { progressLine } from '../embed/progress-line.ts';
import { matchRules } from '../evaluate/match-rules.ts';
import { pixelKeeper } from '../evaluate/raw-pixels.ts';
import { engineSimilarity } from '../evaluate/similarity.ts';
import { asModelInput } from '../faces.ts';
import {
  detectorOf,
  findModel,
  type FoundModel,
  modelHash,
  loadWeights,
  readEmbeddingTensors,
  untrainedModel,
} from '../open-model.ts';
import { sampleHeldOut } from './held-out-sample.ts';
import { subset } from './kept-embeddings.ts';
import { pairScores } from './pair-scores.ts';
import { gallery, imageMap } from './pictures.ts';
import { startingWeights } from './starting-weights.ts';

/** The metrics and plots of a model's held-out embeddings, computed once for its report. */
export interface ModelSummary extends ReportedSummary {
  readonly format: 2;
  /** `model` is the model's hash, and `data` is the data set's name. */
  readonly model: string;
  readonly data: string;
  readonly seconds: number;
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

/**
 * Writes the summary that a model's report needs. It samples the held-out images, and scores them three times: with the
 * initial weights, with the trained weights and as raw pixels.
 * @throws WorkerUsageError
 */
export async function summarise(options: SummariseOptions): Promise<void> {
  const { out, threads, isAfterRun = false, print } = options;
  const begun = performance.now();
  const model = findModel(options.model);
  const { recipe } = model;
  const { seed, data } = recipe;
  const tensors = await readEmbeddingTensors(model);
  const engineOptions = { directory: locateTensorflow().directory, threads };

  // Choose the images, and open a loader for them.
  await using fullDataset = await openDataset(data.source ?? '', datasetOptionsOf(data));
  readsOf(fullDataset).setPolicy({
    patience: isAfterRun ? PATIENCE.sample : PATIENCE.mendable,
    limit: data.maxBroken,
    limitFlag: null,
  });
  const sample = await sampleHeldOut(fullDataset, model, isAfterRun);
  if (sample === null) return print('The run has no held-out images to score, so its report has no plots of them.');
  const { dataset, items, numHeldOut, warnings, cached } = sample;
  const shape = shapeOf(recipe);
  const input = await asModelInput(dataset, { recipe, detector: detectorOf(model, engineOptions), items });
  await using loader = imageLoader(input, { shape, seed, resize: data.resize, prefetch: 0, maxBroken: data.maxBroken });
  const load = (wanted: Int32Array) => loader.load({ items: wanted, augment: null });
  // The baseline uses each image's pixels as its embedding. It is null if they would not fit into memory.
  const valuesPerImage = shape.height * shape.width * shape.channels;
  const rawPixels = pixelKeeper(load, items.length, valuesPerImage);

  // Creating the engine sets up the tfjs backend, which scoring needs even if no image is embedded.
  tensorflowEngine(startTensorflow(engineOptions));
  using similarityBlock = engineSimilarity();
  const dimension = recipe.model.embeddingDimension;
  const scoresOf = (embedded: Embedded, length = dimension): Promise<PairScores> =>
    pairScores(dataset, embedded, length, similarityBlock);

  // A run that has just ended may have cached its final embeddings, and perhaps those from before training too.
  const isFullyCached = cached?.pretrained !== undefined;
  await using trainer = isFullyCached ? null : untrainedModel(recipe, engineOptions);

  /** Returns the scores from before training, and the embeddings from after it. */
  async function beforeAndAfter(): Promise<{ untrained: PairScores | null; embedded: Embedded }> {
    if (cached?.pretrained !== undefined) {
      return { untrained: await scoresOf(subset(cached.pretrained, items)), embedded: subset(cached.final, items) };
    }
    const network = trainer as Trainer;
    const embed = embedderOf(network, recipe, loader, items, print);
    const hasInitialWeights = await loadInitialWeights(network, model, print);
    const untrained = hasInitialWeights ? await scoresOf(await embed('before training')) : null;
    if (cached !== null) return { untrained, embedded: subset(cached.final, items) };
    await loadWeights(network, model.path, tensors);
    return { untrained, embedded: await embed('after training') };
  }
  const { untrained, embedded } = await beforeAndAfter();
  await rawPixels?.load(items);

  const plotted = { embedded, dimension, dataset, data: { evaluation: load, shape }, seed };
  const scores = await scoresOf(embedded);
  const unread = [...items].filter((item) => skipOf(dataset, item) !== undefined).map((item) => dataset.locate(item));
  const summary: ModelSummary = {
    format: 2,
    model: modelHash(recipe, tensors),
    data: fullDataset.name,
    images: embedded.items_N.length,
    ofImages: numHeldOut,
    classes: matchRules(dataset, embedded.items_N).classes.size,
    scores: { ...scores, conventions: [...warnings, ...scores.conventions] },
    untrained,
    rawPixels: rawPixels === null ? null : await scoresOf(rawPixels.embedded(), valuesPerImage),
    map: await imageMap(plotted),
    gallery: await gallery(plotted, similarityBlock),
    lacksImages: readsOf(fullDataset).lastSkip() !== undefined,
    unreadFiles: unread.filter(({ kind }) => kind === 'file').map(({ path }) => path),
    seconds: (performance.now() - begun) / 1000,
  };
  await replaceOutput(out, (partial) => writeFile(partial, `${JSON.stringify(summary)}\n`)).catch((cause: Error) => {
    throw new WorkerUsageError(`cannot write ${out}: ${cause.message}; ${writeRemedy(cause)}`, { cause });
  });
  print(
    `evaluated ${summary.images} images of ${summary.classes} classes in ${summary.data}, ${summary.seconds.toFixed(1)} s`,
  );
}

/** Returns a function that embeds `items` with the trainer's current weights. `when` labels its progress lines. */
function embedderOf(
  trainer: Trainer,
  recipe: Recipe,
  loader: ImageLoader,
  items: Int32Array,
  print: (line: string) => void,
): (when: string) => Promise<Embedded> {
  const { linearProbe, embeddingDimension } = recipe.model;
  // A linear probe's backbone is the same before and after training, so both passes share its outputs.
  const features =
    linearProbe === true ? featureCache(loader, (images, count) => trainer.features(images, count)) : null;
  const load = (wanted: Int32Array) => features?.load(wanted) ?? loader.load({ items: wanted, augment: null });
  return (when) =>
    embedItems(trainer, load, items, embeddingDimension, { onShare: progressPrinter(items.length, when, print) });
}

/** Loads the weights that training began with, and returns whether they are still available. */
async function loadInitialWeights(
  trainer: Trainer,
  { path, recipeFile, recipe }: FoundModel,
  print: (line: string) => void,
): Promise<boolean> {
  try {
    const tensors = await startingWeights(dirname(recipeFile ?? path), recipe);
    if (tensors !== null) trainer.loadWeights(tensors);
    return true;
  } catch (error) {
    print(`the comparison with the model before training is left out: ${(error as Error).message}`);
    return false;
  }
}

/** Returns a callback that takes the finished fraction of the images, and prints it at intervals. */
function progressPrinter(numImages: number, when: string, print: (line: string) => void): (share: number) => void {
  const progress = progressLine({ write: (line) => print(`${when}: ${line.trimEnd()}`) });
  return (share) => progress.update({ numDone: Math.round(share * numImages), numImages, numBefore: 0, numBroken: 0 });
}
