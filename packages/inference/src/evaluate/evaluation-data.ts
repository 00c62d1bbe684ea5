import { resolve } from 'node:path';
import { WorkerUsageError } from '@circlet/common';
import {
  classSizes,
  countPaired,
  evaluatedParts,
  type ImageDataset,
  type Item,
  type LabelFlags,
  labelOptionsOf,
  openDataset,
  type Part,
  partOfName,
  READER_VERSION,
  splitDataset,
  subset,
} from '@circlet/data';
import { findOverlap, findTrainedImages, UNKNOWN_TRAINING } from '@circlet/data/record';
import { activePlugins } from '@circlet/plugins';
import { mustBeDefined, type Recipe } from '@circlet/recipe';
import { datasetOptionsOf, pluginOptionsOf, rememberedLabels } from '@circlet/training/loader';
import { trainingRecordOf } from '@circlet/training/record';
import { dataKind } from '../embed/open-images.ts';
import type { FoundModel } from '../open-model.ts';
import { type HeldOutStatus, heldOutStatus } from './held-out-status.ts';
import { trainedImagesAtHand } from './trained-images.ts';

/** The flags that decide which images are evaluated, and with which labels. */
export interface DataSelection {
  /** The data's format. The default is that of the model's recipe for its training data, and else detected. */
  readonly kind?: string | undefined;
  /** Whether links in a folder of images may lead out of it, also where the recipe does not say so. */
  readonly outsideLinks?: boolean;
  /** A list of pairs to verify. */
  readonly pairs?: string | undefined;
  /** The split to evaluate, `val` or `test`. The default is the query and gallery splits, else `test`, else `val`. */
  readonly split?: string | undefined;
  /** The benchmark's rules of evaluation. The default is verification if there are pairs, and retrieval otherwise. */
  readonly protocol?: string | undefined;
  /** Also scores the classes that the model was trained on, and lets their threshold replace a stored one. */
  readonly includeTrained?: boolean;
  readonly labels: LabelFlags;
}

export interface SelectedImages {
  readonly dataset: ImageDataset;
  readonly notes: readonly string[];
  /** Says whether the images with these indices in `dataset` were held out from training. */
  readonly statusOf: (items: Int32Array) => Promise<HeldOutStatus>;
  /** Finds the training images that can still be read. */
  readonly trainedImages: (onProgress?: (fraction: number) => void) => Promise<ImageDataset[]>;
}

const LABEL_KEYS = ['layout', 'classLevel', 'unknownLabels', 'namePattern', 'columns'] as const;

/** Opens a model's own training data as its recipe says, and any other data as the flags say. @throws DataError, WorkerUsageError */
export function openEvaluationData(source: string, recipe: Recipe, selection: DataSelection): Promise<ImageDataset> {
  const { data } = recipe;
  const { kind, outsideLinks, pairs, labels } = selection;
  const isTrainingData = isSameSource(source, data.source);
  if (kind === undefined && isTrainingData) mustBeDefined(recipe, activePlugins(), 'dataset', data.kind);
  return openDataset(source, {
    ...(isTrainingData ? datasetOptionsOf(data) : rememberedLabels(data)),
    ...labelOptionsOf(labels),
    ...(needsNewReader(data, labels) && { readerVersion: READER_VERSION }),
    ...(kind !== undefined && { kind: dataKind(kind), pluginOptions: pluginOptionsOf(data, kind) }),
    ...(outsideLinks && { outsideLinks }),
    // A list of pairs says which of them match, so the images need no class labels.
    ...(pairs !== undefined && { allowLooseImages: true, allowEmptyClasses: true }),
  });
}

/**
 * Selects the images to evaluate. A model's training record lists the classes that it was trained on, with hashes of
 * all or some of their images. The first rule that applies decides:
 *
 * 1. A data set with predefined splits (`Part`) is evaluated on its evaluation splits.
 * 2. A benchmark that lists its own images or pairs is used whole, and so is any data with `--include-trained`.
 * 3. Without a training record, the recipe's held-out split is the best guess.
 * 4. The trained classes are left out, if enough other classes remain.
 * 5. The trained images are left out, if the record lists them all and enough other images remain.
 *
 * @throws WorkerUsageError, DataError
 */
export async function selectImages(
  whole: ImageDataset,
  source: string,
  model: Pick<FoundModel, 'path' | 'recipe'>,
  selection: DataSelection,
  onProgress?: (fraction: number) => void,
): Promise<SelectedImages> {
  const { data } = model.recipe;
  const hasPairs = selection.pairs !== undefined || whole.pairs !== undefined;
  const parts = selection.pairs === undefined ? partsToEvaluate(whole, selection.split) : [];
  const record = (await trainingRecordOf(model.path, source)) ?? UNKNOWN_TRAINING;
  const isTrainingSource = isSameSource(source, data.source);
  // Other label flags would give another split than the one that the model was trained with.
  const canRepeatSplit = isTrainingSource && !changesLabels(data, selection.labels);
  // `unseen` is the held-out split, or null if the recipe holds nothing out.
  const heldOutByRecipe = (): ImageDataset => (canRepeatSplit ? splitDataset(whole, data).unseen : null) ?? whole;
  // `overlap.trained` names the classes of this data that the model was trained on.
  const overlap = await findOverlap(record, whole, { onShare: onProgress });
  const evidence = { record, overlap, isTrainingSource };
  const selected = (dataset: ImageDataset, ...notes: string[]): SelectedImages => ({
    dataset,
    notes,
    statusOf: (items) => heldOutStatus(dataset, items, evidence),
    trainedImages: (onSearchProgress) => trainedImagesAtHand(evidence, model.recipe, whole, onSearchProgress),
  });
  if (parts.length > 0) {
    const isEvaluated = ({ part }: Item): boolean => part !== undefined && parts.includes(part);
    const notes = parts.length === 1 ? [`evaluated split: ${parts.join()}`] : [];
    if (isTrainingSource) return selected(imagesWhere(whole, `${whole.name} (unseen)`, isEvaluated), ...notes);
    // The protocols pick the test, query and gallery images by themselves, so only `validation` needs a subset.
    return selected(isOnlyPart(parts, 'validation') ? imagesWhere(whole, whole.name, isEvaluated) : whole, ...notes);
  }
  const isBenchmark = hasPairs || whole.lists.length > 0 || selection.protocol === 'megaface';
  if (isBenchmark || selection.includeTrained === true) return selected(whole);

  const hasRecord = record.runs.length > 0;
  if (!hasRecord) return selected(heldOutByRecipe());
  if (overlap.trained.size === 0) return selected(whole);
  const isUntrained = ({ classIndex }: Item): boolean => !overlap.trained.has(whole.classes[classIndex] as string);
  const untrainedClasses = imagesWhere(whole, `${whole.name} (unseen)`, isUntrained);
  if (canBeScored(untrainedClasses)) {
    return selected(
      untrainedClasses,
      `${overlap.trained.size} classes that the model was trained on are left out (--include-trained scores them too)`,
    );
  }
  if (!record.runs.every(({ hasAllImages }) => hasAllImages)) return selected(heldOutByRecipe());
  const trainedImages = await findTrainedImages(record, whole);
  const untrainedImages = imagesWhere(whole, `${whole.name} (held out)`, (_, index) => !trainedImages.has(index));
  if (trainedImages.size === 0) return selected(heldOutByRecipe());
  return canBeScored(untrainedImages)
    ? selected(
        untrainedImages,
        `${trainedImages.size} images that the model was trained on are left out (--include-trained scores them too)`,
      )
    : selected(whole, 'these images include those that the model was trained on');
}

/** Returns the predefined splits that are evaluated. @throws WorkerUsageError if `--split` names none of them */
function partsToEvaluate(whole: ImageDataset, split: string | undefined): readonly Part[] {
  const preferred = split === undefined ? 'test' : partOfName(split);
  const parts = evaluatedParts(whole, preferred === 'validation' ? preferred : 'test');
  const isEvaluationSplit = preferred === 'validation' || preferred === 'test';
  const fitsData = split === undefined || (isEvaluationSplit && isOnlyPart(parts, preferred));
  if (!fitsData) {
    const named = parts.includes('query') ? 'query and gallery' : parts.join();
    const found = parts.length === 0 ? 'has no splits' : `is evaluated on ${named}`;
    throw new WorkerUsageError(`--split=${split} does not fit ${whole.name}, which ${found}. Leave it out.`);
  }
  return parts;
}

function isOnlyPart(parts: readonly Part[], part: Part): boolean {
  return parts.length === 1 && parts[0] === part;
}

function imagesWhere(whole: ImageDataset, name: string, isKept: (item: Item, index: number) => boolean): ImageDataset {
  const classIndices = new Set<number>();
  whole.items.forEach((item, index) => {
    if (isKept(item, index)) classIndices.add(item.classIndex);
  });
  return subset(
    whole,
    [...classIndices].sort((a, b) => a - b),
    name,
    `evaluated: ${name}`,
    isKept,
  );
}

/** The metrics need at least two classes, and a class with at least two images. */
function canBeScored(dataset: ImageDataset): boolean {
  return dataset.classes.length >= 2 && countPaired(classSizes(dataset)) > 0;
}

/** Returns whether the flags label the images differently than the recipe does. */
function changesLabels(data: Recipe['data'], labels: LabelFlags): boolean {
  if (needsNewReader(data, labels)) return true;
  return LABEL_KEYS.some((key) => {
    const flag = labels[key];
    // A flag such as `--class-level=2` may arrive as text, whereas the recipe holds a number.
    const value = Number(flag) || (flag ?? data[key]);
    return value !== data[key];
  });
}

/** Returns whether label flags need newer data loading rules than version 1, which an old recipe may pin. */
function needsNewReader(data: Recipe['data'], { layout, namePattern, columns, imageRoot }: LabelFlags): boolean {
  const anyNewerFlag = layout ?? namePattern ?? columns ?? imageRoot;
  return data.readerVersion === 1 && anyNewerFlag !== undefined;
}

/** `emoji` names a built-in data set, and any other source is a path. */
function isSameSource(a: string, b: string | null): boolean {
  if (b === null) return a === '';
  if (a === b) return true;
  return a !== 'emoji' && b !== 'emoji' && resolve(a) === resolve(b);
}
