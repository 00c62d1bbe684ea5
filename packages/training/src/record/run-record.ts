// A run evaluates on classes that it holds out of training. Its scores are too good if an ancestor (its initial
// weights, its teacher, or theirs) was trained on those classes. To detect this leak, every run passes on a training
// record, which lists what it and its ancestors were trained on.
import { type DatasetSplit, type ImageDataset, splitDataset, subset } from '@circlet/data';
import type { DecodingOptions } from '@circlet/data/copies';
import { isLarge, readsOf, type RunCache } from '@circlet/data/internal';
import { findOverlap, mergeRecords, pickEvenly, recordTraining, type TrainingRecord } from '@circlet/data/record';
import type { Recipe } from '@circlet/recipe';
import { ancestorsRecord, recordInFolder } from './model-record.ts';

const SAMPLED_CLASSES = 100;

/** What a run inherits from the model that it starts from, and what it passes on. */
export interface RunRecord {
  /** This is the run's split, with what its ancestors have seen of the evaluated classes. */
  readonly split: DatasetSplit;
  readonly warnings: readonly string[];
  /** Returns the record of this run and its ancestors. The first call reads the images that it samples. */
  readonly trainingRecord: (options?: RecordOptions) => Promise<TrainingRecord>;
  /** Repeats the search for leaked classes and the record, if the disk has withheld an image. Returns whether the record is new. */
  readonly readAgain: (options?: DecodingOptions) => Promise<boolean>;
}

interface RecordOptions extends DecodingOptions {
  /** Whether the record in the run's folder, if there is one, describes this data. No image is read then. */
  readonly isResumed?: boolean;
}

interface RunOptions {
  /** The location of the run's data. It helps to rebuild the record of an ancestor that stored none. */
  readonly source: string;
  readonly recipe: Recipe;
  readonly runFolder?: string | undefined;
  /** The training images of further data sets, each of which is recorded like a run of its own. */
  readonly more?: readonly ImageDataset[];
  readonly cache?: RunCache | undefined;
}

/** Checks whether a run's ancestors were trained on its held-out classes, and prepares its own training record. */
export async function runRecord(dataset: ImageDataset, split: DatasetSplit, options: RunOptions): Promise<RunRecord> {
  const { recipe, runFolder, more = [] } = options;
  const { unseen } = split;
  const ancestors = await findAncestors(options);
  const hasUnknownAncestor = ancestors?.isComplete === false;

  const reads = readsOf(dataset);
  const trainedBefore = new Set<string>();
  const warnings: string[] = [];
  const searchLeaks = async (): Promise<void> => {
    if (ancestors === null || unseen === null) return;
    const build = (): Promise<string[]> => findLeaks(ancestors, dataset, unseen.classes);
    const entry = { format: 'leaks-1', key: [unseen.fingerprint, ancestors], build };
    const isWorthKeeping = (): boolean => isLarge(dataset.items.length);
    for (const name of await (options.cache?.get({ ...entry, isWorthKeeping }) ?? build())) trainedBefore.add(name);
  };
  await searchLeaks();
  const mayLackLeaks = reads.lastSkip() !== undefined;
  if (ancestors !== null && unseen !== null) {
    const parent = recipe.teacher == null ? 'the starting model' : 'the teacher or the starting model';
    if (trainedBefore.size > 0) {
      warnings.push(
        `${parent} was trained on ${trainedBefore.size} of the ${unseen.classes.length} evaluated classes, so they are not held out`,
      );
    } else if (hasUnknownAncestor) {
      warnings.push(`it is unknown what ${parent} was trained on, so the evaluated classes may not be held out`);
    }
  }

  let ownRecords: TrainingRecord[] | undefined;
  let mayLackImages = false;
  const recordOwn = async (reading?: DecodingOptions): Promise<TrainingRecord[]> => {
    const skipBefore = reads.lastSkip();
    const records = [await recordTraining(splitDataset(dataset, recipe.data), reading)];
    for (const train of more) records.push(await recordTraining({ train, unseen: null }, reading));
    mayLackImages = reads.lastSkip() !== skipBefore;
    return records;
  };
  const trainingRecord = async ({ isResumed = false, ...reading }: RecordOptions = {}): Promise<TrainingRecord> => {
    const stored = isResumed && ownRecords === undefined && runFolder !== undefined ? recordInFolder(runFolder) : null;
    // A new teacher adds to a stored record. A damaged one has no runs.
    if (stored !== null && stored.runs.length > 0)
      return mergeRecords(ancestors === null ? [stored] : [stored, ancestors]);
    ownRecords ??= await recordOwn(reading);
    return mergeRecords(ancestors === null ? ownRecords : [...ownRecords, ancestors]);
  };
  return {
    split: { ...split, trainedBefore, hasUnknownAncestor },
    warnings,
    trainingRecord,
    async readAgain(reading) {
      if (mayLackLeaks) await searchLeaks();
      if (ownRecords === undefined || !mayLackImages) return false;
      const again = await recordOwn(reading);
      // The disk may now withhold more than it did.
      if (digitsIn(again) >= digitsIn(ownRecords)) ownRecords = again;
      return ownRecords === again;
    },
  };
}

/**
 * Warns if the initial weights of a new run compete on classes that they know. That is no error, because a training record
 * does not tell its validation classes from the trained ones, and a run may well continue with its parent's split.
 */
export async function unfairValidationWarnings(
  dataset: ImageDataset,
  { train, validation }: { readonly train: ImageDataset; readonly validation: ImageDataset | null },
  { source, recipe, runFolder }: RunOptions,
): Promise<string[]> {
  if (recipe.validation.keepPretrained !== true || validation === null) return [];
  const hasBegun = runFolder !== undefined && recordInFolder(runFolder) !== null;
  const record = hasBegun ? null : await ancestorsRecord([recipe.model.initialWeights], source);
  if (record === null) return [];
  // A data set's own val split may have further images of the training classes, which no run trains on.
  const fair = new Set(validation.items.at(0)?.part === 'validation' ? train.classes : []);
  const leaks = (await findLeaks(record, dataset, validation.classes)).filter((name) => !fair.has(name));
  if (leaks.length === 0) return [];
  return [
    `The starting model was trained or validated on ${leaks.length} of the ${validation.classes.length} validation classes, which favours it under validation.keepPretrained. If it was trained on them, pass --set=validation.keepPretrained=false.`,
  ];
}

/** Returns the total length of the images' digests. */
function digitsIn(records: readonly TrainingRecord[]): number {
  const classes = records.flatMap(({ runs }) => runs.flatMap(({ trained, heldOut }) => [...trained, ...heldOut]));
  return classes.reduce((sum, { images }) => sum + images.length, 0);
}

/** Returns the ancestors' merged record. If their files are gone, a resumed run has a copy in its own folder. */
async function findAncestors({ source, recipe, runFolder, more = [] }: RunOptions): Promise<TrainingRecord | null> {
  const parents = [recipe.model.initialWeights, recipe.teacher?.model];
  const hasParent = parents.some((weights) => weights != null);
  const stored = hasParent && runFolder !== undefined ? recordInFolder(runFolder) : null;
  const fromParents = await ancestorsRecord(parents, source);
  // A resume may have replaced the teacher, and the model has still learned from the earlier one.
  if (stored === null || (fromParents !== null && recipe.teacher == null)) return fromParents;
  // A stored record lists the run's own data sets first, and then those of its ancestors.
  const numOwnDatasets = 1 + more.length;
  const storedAncestors = { ...stored, runs: stored.runs.slice(numOwnDatasets) };
  return fromParents === null ? storedAncestors : mergeRecords([fromParents, storedAncestors]);
}

/**
 * Returns the held-out classes that an ancestor was trained on. A sample of all classes is compared too: if their
 * images show that this is the ancestor's data set, even a generic class name such as `c01` counts as a match.
 */
async function findLeaks(record: TrainingRecord, dataset: ImageDataset, heldOut: readonly string[]): Promise<string[]> {
  const compared = new Set([...heldOut, ...pickEvenly(dataset.classes, SAMPLED_CLASSES)]);
  const classIndices = dataset.classes.flatMap((name, index) => (compared.has(name) ? index : []));
  const { trained } = await findOverlap(record, subset(dataset, classIndices, dataset.name, /* note */ ''));
  return heldOut.filter((name) => trained.has(name));
}
