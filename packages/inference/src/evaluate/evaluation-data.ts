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
  /** The data's format. The default is the recipe's (training configuration's) for training data, else detected. */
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
  /** Says whether those of its images that a protocol scores are held out. */
  readonly statusOf: (items: Int32Array) => Promise<HeldOutStatus>;
  /** Finds the training images that can still be read. */
  readonly trainedImages: (onShare?: (share: number) => void) => Promise<ImageDataset[]>;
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
 * Selects the images to evaluate: a data set's own evaluation split (`part`) or pairs, or else the classes that the
 * model was not trained on. @throws WorkerUsageError, DataError
 */
export async function selectImages(
  whole: ImageDataset,
  source: string,
  model: Pick<FoundModel, 'path' | 'recipe'>,
  selection: DataSelection,
  onShare?: (share: number) => void,
): Promise<SelectedImages> {
  const { data } = model.recipe;
  const hasPairs = selection.pairs !== undefined || whole.pairs !== undefined;
  const parts = selection.pairs === undefined ? partsToEvaluate(whole, selection.split) : [];
  const record = (await trainingRecordOf(model.path, source)) ?? UNKNOWN_TRAINING;
  const isTrainingSource = isSameSource(source, data.source);
  // Other label flags would give another split than the one that the model was trained with.
  const isRelabeled =
    needsNewReader(data, selection.labels) ||
    LABEL_KEYS.some((key) => (Number(selection.labels[key]) || (selection.labels[key] ?? data[key])) !== data[key]);
  const byRecipe = (): ImageDataset =>
    (isTrainingSource && !isRelabeled ? splitDataset(whole, data).unseen : null) ?? whole;
  const overlap = await findOverlap(record, whole, { onShare });
  const evidence = { record, overlap, isTrainingSource };
  const selected = (dataset: ImageDataset, ...notes: string[]): SelectedImages => ({
    dataset,
    notes,
    statusOf: (items) => heldOutStatus(dataset, items, evidence),
    trainedImages: (onFound) => trainedImagesAtHand(evidence, model.recipe, whole, onFound),
  });
  if (parts.length > 0) {
    const isEvaluated = ({ part }: Item): boolean => part !== undefined && parts.includes(part);
    const notes = parts.length === 1 ? [`evaluated split: ${parts.join()}`] : [];
    if (isTrainingSource) return selected(imagesWhere(whole, `${whole.name} (unseen)`, isEvaluated), ...notes);
    return selected(parts.join() === 'validation' ? imagesWhere(whole, whole.name, isEvaluated) : whole, ...notes);
  }
  const hasProtocol = hasPairs || whole.lists.length > 0 || selection.protocol === 'megaface';
  if (hasProtocol || selection.includeTrained === true) return selected(whole);

  // Without a record, the recipe's split is the best guess.
  if (record.runs.length === 0) return selected(byRecipe());
  if (overlap.trained.size === 0) return selected(whole);
  const isUntrained = ({ classIndex }: Item): boolean => !overlap.trained.has(whole.classes[classIndex] as string);
  const untrained = imagesWhere(whole, `${whole.name} (unseen)`, isUntrained);
  if (canBeScored(untrained)) {
    return selected(
      untrained,
      `${overlap.trained.size} classes that the model was trained on are left out (--include-trained scores them too)`,
    );
  }
  if (!record.runs.every(({ hasAllImages }) => hasAllImages)) return selected(byRecipe());
  const trainedImages = await findTrainedImages(record, whole);
  const others = imagesWhere(whole, `${whole.name} (held out)`, (_, index) => !trainedImages.has(index));
  if (trainedImages.size === 0) return selected(byRecipe());
  return canBeScored(others)
    ? selected(
        others,
        `${trainedImages.size} images that the model was trained on are left out (--include-trained scores them too)`,
      )
    : selected(whole, 'these images include those that the model was trained on');
}

/** Returns the predefined splits that are evaluated. @throws WorkerUsageError if `--split` names none of them */
function partsToEvaluate(whole: ImageDataset, split: string | undefined): readonly Part[] {
  const preferred = split === undefined ? 'test' : partOfName(split);
  const parts = evaluatedParts(whole, preferred === 'validation' ? preferred : 'test');
  if ((preferred !== 'validation' && preferred !== 'test') || (split !== undefined && parts.join() !== preferred)) {
    const found = parts.length === 0 ? 'has no splits' : `is evaluated on ${parts.slice(-2).join(' and ')}`;
    throw new WorkerUsageError(`--split=${split} does not fit ${whole.name}, which ${found}. Leave it out.`);
  }
  return parts;
}

function imagesWhere(whole: ImageDataset, name: string, isKept: (item: Item, index: number) => boolean): ImageDataset {
  const classIndices = new Set<number>();
  whole.items.forEach((item, index) => isKept(item, index) && classIndices.add(item.classIndex));
  return subset(
    whole,
    [...classIndices].sort((a, b) => a - b),
    name,
    `evaluated: ${name}`,
    isKept,
  );
}

function canBeScored(dataset: ImageDataset): boolean {
  return dataset.classes.length >= 2 && countPaired(classSizes(dataset)) > 0;
}

/** Returns whether label flags need newer data loading rules than version 1, which an old recipe may pin. */
function needsNewReader(data: Recipe['data'], { layout, namePattern, columns, imageRoot }: LabelFlags): boolean {
  return data.readerVersion === 1 && (layout ?? namePattern ?? columns ?? imageRoot) !== undefined;
}

/** `emoji` names a built-in data set, and any other source is a path. */
function isSameSource(a: string, b: string | null): boolean {
  return a === (b ?? '') || (b !== null && a !== 'emoji' && b !== 'emoji' && resolve(a) === resolve(b));
}
