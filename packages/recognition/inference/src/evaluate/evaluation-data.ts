import { resolve } from 'node:path';
import { WorkerUsageError } from '@circlet/common';
import {
  classSizes,
  countPaired,
  DataMissingError,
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
import { PATIENCE, readsOf } from '@circlet/data/internal';
import { findOverlap, findTrainedImages, type TrainingRecord, UNKNOWN_TRAINING } from '@circlet/data/record';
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
  /** Whether the threshold is stored with the model. */
  readonly saveThreshold?: boolean | undefined;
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

type ImagesWithNotes = Pick<SelectedImages, 'dataset' | 'notes'>;

const LABEL_KEYS = ['layout', 'classLevel', 'unknownLabels', 'namePattern', 'columns'] as const;

/** Opens a model's own training data as its recipe says, and any other data as the flags say. @throws DataError, WorkerUsageError */
export async function openEvaluationData(
  source: string,
  recipe: Recipe,
  selection: DataSelection,
): Promise<ImageDataset> {
  const { data } = recipe;
  const { kind, outsideLinks, pairs, labels } = selection;
  const isTrainingData = isSameSource(source, data.source);
  if (kind === undefined && isTrainingData) mustBeDefined(recipe, activePlugins(), 'dataset', data.kind);
  const dataset = await openDataset(source, {
    // Other data inherits only the recipe's `classLevel` and `unknownLabels`.
    ...(isTrainingData ? datasetOptionsOf(data) : rememberedLabels(data)),
    ...labelOptionsOf(labels),
    ...(needsNewReader(data, labels) && { readerVersion: READER_VERSION }),
    ...(kind !== undefined && { kind: dataKind(kind), pluginOptions: pluginOptionsOf(data, kind) }),
    ...(outsideLinks && { outsideLinks }),
    // A list of pairs says which of them match, so the images need no class labels.
    ...(pairs !== undefined && { allowLooseImages: true, allowEmptyClasses: true }),
  }).catch((error: unknown) => {
    if (isTrainingData && error instanceof DataMissingError)
      error.message += '. If the data has moved, pass --data=PATH';
    throw error;
  });
  // A list of pairs cannot be scored without all of its images, and a stored threshold would keep the gap.
  const needsAll = (pairs ?? dataset.pairs) !== undefined || selection.saveThreshold === true;
  const patience = needsAll ? PATIENCE.final : PATIENCE.mendable;
  readsOf(dataset).setPolicy({ patience, limit: data.maxBroken, limitFlag: null });
  return dataset;
}

/**
 * Selects the images to evaluate, which the model should not have seen. Its training record lists the classes that it
 * was trained on, with hashes of all or some of their images. The first numbered rule that applies decides.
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
  const overlap = await findOverlap(record, whole, { onShare: onProgress });
  const evidence = { record, overlap, isTrainingSource };
  const selected = (dataset: ImageDataset, notes: readonly string[] = []): SelectedImages => ({
    dataset,
    notes,
    statusOf: (items) => heldOutStatus(dataset, items, evidence),
    trainedImages: (onSearchProgress) => trainedImagesAtHand(evidence, model.recipe, whole, onSearchProgress),
  });

  // 1. A data set with predefined splits (parts) is evaluated on its evaluation splits.
  if (parts.length > 0) {
    const notes = parts.length === 1 ? [`evaluated split: ${parts.join()}`] : [];
    const dataset = imagesOfParts(whole, parts, isTrainingSource);
    if (whole.pairs !== undefined && dataset.pairs === undefined)
      notes.push('the list of pairs is not scored, because it is of the whole data set and not of this split');
    return selected(dataset, notes);
  }
  // 2. A benchmark that lists its own images or pairs is used whole.
  const isBenchmark = hasPairs || whole.lists.length > 0 || selection.protocol === 'megaface';
  if (isBenchmark || selection.includeTrained === true) return selected(whole);
  // 3. Without a training record, the recipe's held-out split is the best guess.
  if (record.runs.length === 0) return selected(heldOutByRecipe());
  // 4. Data without any trained class is used whole.
  if (overlap.trained.size === 0) return selected(whole);
  // 5. The trained classes are left out, or else the trained images. If neither works, the recipe's split is used.
  const rest = withoutTrainedClasses(whole, overlap.trained) ?? (await withoutTrainedImages(whole, record));
  return rest === null ? selected(heldOutByRecipe()) : selected(rest.dataset, rest.notes);
}

function imagesOfParts(whole: ImageDataset, parts: readonly Part[], isTrainingSource: boolean): ImageDataset {
  const isEvaluated = ({ part }: Item): boolean => part !== undefined && parts.includes(part);
  // The model's own data gets a name which tells the user that its training split is left out.
  if (isTrainingSource) return imagesWhere(whole, `${whole.name} (unseen)`, isEvaluated);
  // The protocols pick the test, query and gallery images by themselves, so only `validation` needs a subset.
  return isOnlyPart(parts, 'validation') ? imagesWhere(whole, whole.name, isEvaluated) : whole;
}

/** Returns null if too little would remain. */
function withoutTrainedClasses(whole: ImageDataset, trained: ReadonlySet<string>): ImagesWithNotes | null {
  const isUntrained = ({ classIndex }: Item): boolean => !trained.has(whole.classes[classIndex] as string);
  const dataset = imagesWhere(whole, `${whole.name} (unseen)`, isUntrained);
  const note = `${trained.size} classes that the model was trained on are left out (--include-trained scores them too)`;
  return canBeScored(dataset) ? { dataset, notes: [note] } : null;
}

/** Returns null if the record cannot identify the trained images, and all images if too few would remain. */
async function withoutTrainedImages(whole: ImageDataset, record: TrainingRecord): Promise<ImagesWithNotes | null> {
  if (!record.runs.every(({ hasAllImages }) => hasAllImages)) return null;
  const trained = await findTrainedImages(record, whole);
  const dataset = imagesWhere(whole, `${whole.name} (held out)`, (_, index) => !trained.has(index));
  if (trained.size === 0) return null;
  if (!canBeScored(dataset))
    return { dataset: whole, notes: ['these images include those that the model was trained on'] };
  const note = `${trained.size} images that the model was trained on are left out (--include-trained scores them too)`;
  return { dataset, notes: [note] };
}

/** Returns the predefined splits that are evaluated. @throws WorkerUsageError if `--split` names none of them */
function partsToEvaluate(whole: ImageDataset, split: string | undefined): readonly Part[] {
  if (split === undefined) return evaluatedParts(whole, 'test');
  const wanted = partOfName(split);
  // `evaluatedParts` falls back to other splits if the data lacks the wanted one.
  const parts = evaluatedParts(whole, wanted === 'validation' ? wanted : 'test');
  if (wanted !== undefined && isOnlyPart(parts, wanted)) return parts;
  const named = parts.includes('query') ? 'query and gallery' : parts.join();
  const found = parts.length === 0 ? 'has no splits' : `is evaluated on ${named}`;
  throw new WorkerUsageError(`--split=${split} does not fit ${whole.name}, which ${found}. Leave it out.`);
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
    // A flag such as `--class-level=2` is compared as a number, any other as text, and an absent one changes nothing.
    const value = Number(flag) || (flag ?? data[key]);
    return value !== data[key];
  });
}

/** Returns whether label flags need newer data loading rules than version 1, which an old recipe may pin. */
function needsNewReader(data: Recipe['data'], { layout, namePattern, columns, imageRoot }: LabelFlags): boolean {
  const anyNewerFlag = layout ?? namePattern ?? columns ?? imageRoot;
  return data.readerVersion === 1 && anyNewerFlag !== undefined;
}

/** A source is a path, or `emoji` for the built-in data set. A recipe without a source matches only ''. */
function isSameSource(source: string, ofRecipe: string | null): boolean {
  if (ofRecipe === null) return source === '';
  if (source === 'emoji' || ofRecipe === 'emoji') return source === ofRecipe;
  return source === ofRecipe || resolve(source) === resolve(ofRecipe);
}
