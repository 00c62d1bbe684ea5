import { resolve } from 'node:path';
import { WorkerUsageError } from '@circlet/common';
import {
  countTrainedClasses,
  evaluatedParts,
  type ImageDataset,
  type LabelFlags,
  labelOptionsOf,
  openDataset,
  partOfName,
  READER_VERSION,
  splitDataset,
  subset,
} from '@circlet/data';
import { activePlugins } from '@circlet/plugins';
import { mustBeDefined, type Recipe } from '@circlet/recipe';
import { datasetOptionsOf, pluginOptionsOf } from '@circlet/training/loader';
import { dataKind } from '../embed/open-images.ts';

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
  readonly labels: LabelFlags;
}

export interface SelectedImages {
  readonly dataset: ImageDataset;
  /** Whether it is certain that none of the classes was trained. */
  readonly heldOut: boolean;
  /** Whether it is certain that some of the classes were trained. */
  readonly hasTrainedClasses?: boolean;
  readonly notes: readonly string[];
}

/** Opens a model's own training data as its recipe says, and any other data as the flags say. @throws DataError, WorkerUsageError */
export function openEvaluationData(source: string, recipe: Recipe, selection: DataSelection): Promise<ImageDataset> {
  const { data } = recipe;
  const { kind, outsideLinks, pairs, labels } = selection;
  const isTrainingData = isSameSource(source, data.source);
  if (kind === undefined && isTrainingData) mustBeDefined(recipe, activePlugins(), 'dataset', data.kind);
  return openDataset(source, {
    ...(isTrainingData && datasetOptionsOf(data)),
    ...labelOptionsOf(labels),
    ...(needsNewReader(data, labels) && { readerVersion: READER_VERSION }),
    ...(kind !== undefined && { kind: dataKind(kind), pluginOptions: pluginOptionsOf(data, kind) }),
    ...(outsideLinks && { outsideLinks }),
    // A list of pairs says which of them match, so the images need no class labels.
    ...(pairs !== undefined && { allowLooseImages: true, allowEmptyClasses: true }),
  });
}

/**
 * Selects the images to evaluate. Of the model's own training data, it takes the held-out (`unseen`) images if there
 * are any. A `part` is one of a data set's predefined splits. @throws WorkerUsageError, DataError
 */
export function selectImages(
  whole: ImageDataset,
  source: string,
  { data }: Recipe,
  selection: DataSelection,
): SelectedImages {
  if (selection.pairs !== undefined) return { dataset: whole, heldOut: false, notes: [] };
  const preferred = selection.split === undefined ? 'test' : partOfName(selection.split);
  const parts = evaluatedParts(whole, preferred === 'validation' ? preferred : 'test');
  if (
    (preferred !== 'validation' && preferred !== 'test') ||
    (selection.split !== undefined && parts.join() !== preferred)
  ) {
    const found = parts.length === 0 ? 'has no splits' : `is evaluated on ${parts.slice(-2).join(' and ')}`;
    throw new WorkerUsageError(`--split=${selection.split} does not fit ${whole.name}, which ${found}. Leave it out.`);
  }
  const notes = parts.length === 1 ? [`evaluated split: ${parts.join()}`] : [];
  // Other label flags would give another train/test split than the one that the model was trained with.
  const isRelabeled =
    needsNewReader(data, selection.labels) ||
    (['layout', 'namePattern', 'columns'] as const).some((key) => (selection.labels[key] ?? data[key]) !== data[key]);
  const isTrainingData = isSameSource(source, data.source);
  const split = isTrainingData && !isRelabeled ? splitDataset(whole, data, preferred) : null;
  if (split?.unseen != null) {
    const numTrained = countTrainedClasses(split);
    if (numTrained > 0) notes.push(`${numTrained} of these classes were also trained, so they are not held out`);
    return { dataset: split.unseen, heldOut: numTrained === 0, hasTrainedClasses: numTrained > 0, notes };
  }
  if (isTrainingData) notes.push('these images include those that the model was trained on');
  if (parts.join() !== 'validation')
    return { dataset: whole, heldOut: false, hasTrainedClasses: isTrainingData, notes };
  const classes = [...whole.classes.keys()];
  const dataset = subset(whole, classes, whole.name, 'split: validation', ({ part }) => part === 'validation');
  return { dataset, heldOut: false, notes };
}

/** Returns whether label flags need newer data loading rules than version 1, which an old recipe may pin. */
function needsNewReader(data: Recipe['data'], { layout, namePattern, columns, imageRoot }: LabelFlags): boolean {
  return data.readerVersion === 1 && (layout ?? namePattern ?? columns ?? imageRoot) !== undefined;
}

/** `emoji` names a built-in data set, and any other source is a path. */
function isSameSource(a: string, b: string | null): boolean {
  return a === (b ?? '') || (b !== null && a !== 'emoji' && b !== 'emoji' && resolve(a) === resolve(b));
}
