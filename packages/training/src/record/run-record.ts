import { type DatasetSplit, type ImageDataset, splitDataset, subset } from '@circlet/data';
import { findOverlap, mergeRecords, pickEvenly, recordTraining, type TrainingRecord } from '@circlet/data/record';
import type { Recipe } from '@circlet/recipe';
import { ancestorsRecord, recordInFolder } from './model-record.ts';

/** This many training classes show whether the data is that of an ancestor, under the same class names. */
const SAMPLED_CLASSES = 100;

/** What a run inherits from the model that it starts from, and what it passes on. */
export interface RunRecord {
  /** This is the run's split, with what its ancestors have seen of the evaluated classes. */
  readonly split: DatasetSplit;
  readonly warnings: readonly string[];
  /** Returns the record of this run and its ancestors. The first call reads the images that it samples. */
  readonly trainingRecord: () => Promise<TrainingRecord>;
}

/**
 * Checks whether a run's ancestors (its initial weights, its teacher, and theirs) were trained on its held-out
 * (`unseen`) classes, and prepares its training record, which lists what it and they were trained on.
 *
 * @param runFolder - A resumed run finds its ancestors there, if the initial weights are gone.
 * @param more - The training images of further data sets, each of which is recorded like a run of its own.
 */
export async function runRecord(
  dataset: ImageDataset,
  split: DatasetSplit,
  {
    source,
    recipe,
    runFolder,
    more = [],
  }: {
    readonly source: string;
    readonly recipe: Recipe;
    readonly runFolder?: string | undefined;
    readonly more?: readonly ImageDataset[];
  },
): Promise<RunRecord> {
  const { unseen } = split;
  const parents = [recipe.model.initialWeights, recipe.teacher?.model];
  const hasParent = parents.some((weights) => weights != null);
  const resumed = hasParent && runFolder !== undefined ? recordInFolder(runFolder) : null;
  // A stored record lists the run's own data sets first, and then those of its ancestors.
  const numOwnDatasets = 1 + more.length;
  const ancestors =
    (await ancestorsRecord(parents, source)) ?? (resumed && { ...resumed, runs: resumed.runs.slice(numOwnDatasets) });
  const parent = recipe.teacher == null ? 'the starting model' : 'the teacher or the starting model';
  const trainedBefore = new Set<string>();
  const warnings: string[] = [];
  if (ancestors !== null && unseen !== null) {
    const compared = new Set([...unseen.classes, ...pickEvenly(dataset.classes, SAMPLED_CLASSES)]);
    const classIndices = dataset.classes.flatMap((name, index) => (compared.has(name) ? index : []));
    const { trained } = await findOverlap(ancestors, subset(dataset, classIndices, dataset.name, ''));
    for (const name of unseen.classes) if (trained.has(name)) trainedBefore.add(name);
    if (trainedBefore.size > 0) {
      warnings.push(
        `${parent} was trained on ${trainedBefore.size} of the ${unseen.classes.length} evaluated classes, so they are not held out`,
      );
    } else if (!ancestors.isComplete) {
      warnings.push(`it is unknown what ${parent} was trained on, so the evaluated classes may not be held out`);
    }
  }
  let record: Promise<TrainingRecord> | undefined;
  const makeRecord = async (): Promise<TrainingRecord> => {
    const records = [await recordTraining(splitDataset(dataset, recipe.data))];
    for (const train of more) records.push(await recordTraining({ train, unseen: null }));
    return mergeRecords(ancestors === null ? records : [...records, ancestors]);
  };
  const hasUnknownAncestor = ancestors?.isComplete === false;
  return {
    split: { ...split, trainedBefore, hasUnknownAncestor },
    warnings,
    trainingRecord: () => (record ??= makeRecord()),
  };
}
