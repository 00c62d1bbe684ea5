import { dirname } from 'node:path';
import { evaluatedParts, type ImageDataset, splitDataset } from '@circlet/data';
import { type DistinctImages, distinctImages } from '@circlet/data/copies';
import { queryCoverage } from '@circlet/data/internal';
import type { Recipe } from '@circlet/recipe';
import { MAX_SEARCHED_IMAGES, reportedSplit } from '@circlet/training/loader';
import { selectImages } from '../evaluate/evaluation-data.ts';
import type { ScoredDataset } from '../evaluate/match-rules.ts';
import { measuredItems } from '../evaluate/measured-items.ts';
import type { FoundModel } from '../open-model.ts';
import { type KeptEmbeddings, MAX_PLOTTED_IMAGES, readKeptEmbeddings } from './kept-embeddings.ts';
import { itemsOfWholeClasses } from './sampled-items.ts';

/** Images are embedded twice, so their total pixels are limited to this, but at least `MIN_IMAGES` are allowed. */
const MAX_PIXELS = 2 ** 24;
const MIN_IMAGES = 2_000;
/** A report must not take longer than its training, so it embeds at most this fraction of the samples trained on. */
const FRACTION_OF_TRAINING = 1 / 8;
/** It may embed this many images even after a very short training. */
const MIN_IMAGES_IF_SHORT = 512;

interface HeldOutSample {
  readonly dataset: ScoredDataset;
  /** The indices in `dataset` of the images that were sampled from `numHeldOut`. */
  readonly items: Int32Array;
  readonly numHeldOut: number;
  readonly warnings: readonly string[];
  /** The embeddings from the run's final evaluation, if it has just ended. They cover all `items`. */
  readonly cached: KeptEmbeddings | null;
}

/** Chooses the held-out images that a model's report scores and plots, or returns null without any. @throws WorkerUsageError */
export async function sampleHeldOut(
  fullDataset: ImageDataset,
  model: FoundModel,
  isAfterRun: boolean,
): Promise<HeldOutSample | null> {
  const { data } = model.recipe;
  const reported = reportedSplit(model.recipe);
  const { train, unseen } = splitDataset(fullDataset, data, reported);
  if (unseen === null || queryCoverage(unseen).problem !== null) return null;
  const maxImages = imageLimit(model.recipe, train.items.length);
  if (isAfterRun) {
    const heldOut = measuredItems(unseen);
    const cached = await readKeptEmbeddings(dirname(model.path));
    // The run's final evaluation has removed the duplicates already, unless the queries are given.
    const isSearched = cached === null || evaluatedParts(unseen, reported).includes('query');
    const { leftOut, copyOf } = isSearched
      ? await findDuplicates(unseen, cached === null ? [train] : [])
      : NO_DUPLICATES;
    const distinct = cached === null ? heldOut.filter((item) => !leftOut.has(item)) : cachedItems(cached, heldOut);
    const items = itemsOfWholeClasses(unseen, distinct, maxImages);
    return { dataset: { ...unseen, copyOf }, items, numHeldOut: heldOut.length, warnings: [], cached };
  }

  // The data may have changed since the run, so `selectImages` checks it against the model's list of trained classes.
  const split = evaluatedParts(fullDataset, reported).includes('validation') ? 'val' : undefined;
  const selected = await selectImages(fullDataset, data.source ?? '', model, { split, labels: {} });
  const { dataset } = selected;
  const heldOut = measuredItems(dataset);
  const { warning } = await selected.statusOf(heldOut);
  const warnings = warning === null ? [] : [`trainedClasses: ${warning}`];
  const { leftOut, copyOf } = await findDuplicates(dataset, await selected.trainedImages());
  const distinct = heldOut.filter((item) => !leftOut.has(item));
  const items = itemsOfWholeClasses(dataset, distinct, maxImages);
  return { dataset: { ...dataset, copyOf }, items, numHeldOut: heldOut.length, warnings, cached: null };
}

function imageLimit({ model, epochs }: Recipe, numTrainingImages: number): number {
  const [height, width] = model.inputShape;
  const limitByPixels = Math.max(MIN_IMAGES, Math.floor(MAX_PIXELS / (height * width)));
  // A linear probe trains on cached outputs of a frozen backbone, so its epochs cost next to nothing.
  const numTrained = model.linearProbe === true ? 0 : epochs * numTrainingImages;
  const limitByTime = Math.max(MIN_IMAGES_IF_SHORT, Math.floor(FRACTION_OF_TRAINING * numTrained));
  return Math.min(MAX_PLOTTED_IMAGES, limitByPixels, limitByTime);
}

type Duplicates = Pick<DistinctImages, 'leftOut' | 'copyOf'>;

const NO_DUPLICATES: Duplicates = { leftOut: new Set() };

function findDuplicates(dataset: ImageDataset, trained: readonly ImageDataset[]): Promise<Duplicates> {
  return distinctImages(dataset, { trained, maxTrained: MAX_SEARCHED_IMAGES });
}

function cachedItems(cached: KeptEmbeddings, items: Int32Array): Int32Array {
  const wanted = new Set(items);
  return cached.final.items_N.filter((item) => wanted.has(item));
}
