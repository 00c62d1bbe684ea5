// A training record lists the classes and some images that a model and its ancestors were trained on, so that an
// evaluation can tell whether its data is held out. A run keeps the record in its folder from the first step on, and a
// finished model has it in its metadata too.
import { createReadStream, existsSync, readFileSync, statSync } from 'node:fs';
import { basename, dirname, join, resolve } from 'node:path';
import { text } from 'node:stream/consumers';
import { CheckpointError, readModelMetadata, TRAINING_RECORD_FILE } from '@circlet/checkpoint';
import { CircletError, isFile, readTextFile } from '@circlet/common';
import { type ImageDataset, openDataset, splitDataset } from '@circlet/data';
import { dataExists, throwIfStorageFault } from '@circlet/data/internal';
import {
  datasetsAsOf,
  mergeRecords,
  overlapOf,
  parseTrainingRecord,
  recordTraining,
  type Sighting,
  type TrainingRecord,
  UNKNOWN_TRAINING,
  withoutThumbnails,
} from '@circlet/data/record';
import { MAX_RECIPE_BYTES, parseStoredRecipe, type Recipe } from '@circlet/recipe';
import { datasetOptionsOf } from '../loader/recipe-options.ts';

const METADATA_KEY = 'circlet.trainedOn';
/** A longer record, of some 100,000 classes, would crowd the model's header and stays in the run folder only. */
const MAX_METADATA_LENGTH = 6 * 2 ** 20;
/** Training data of more images than this is not opened just to check other data against it. */
const MAX_IMAGES_TO_REOPEN = 200_000;
/** This limit ends a chain of initial weights that forms a cycle. */
const MAX_ANCESTOR_DEPTH = 16;
/** Initial weights with such a name count as another program's, so no record is lost if they are gone. */
const FOREIGN_WEIGHTS = /^hf:|\.(?:pth?|bin|ckpt|onnx)$/;

/**
 * Returns what a model and its ancestors were trained on. For a run that kept no record, it is derived from the run's
 * data, if that can still be found as it was.
 *
 * @param weights - A model file, or the folder of a run or checkpoint.
 * @param source - The data at hand, which may be the training data in a new place.
 * @returns Null for weights that Circlet did not train, and `UNKNOWN_TRAINING` if their data cannot be identified.
 */
export async function trainingRecordOf(
  weights: string | null,
  source?: string,
  depth = 0,
): Promise<TrainingRecord | null> {
  if (weights === null || !existsSync(weights)) return null;
  const file = statSync(weights).isDirectory() ? join(weights, 'model.safetensors') : weights;
  // The file is RUN/model.safetensors or RUN/checkpoints/step-N/model.safetensors.
  const isCheckpoint = basename(dirname(dirname(resolve(file)))) === 'checkpoints';
  const runFolder = resolve(file, isCheckpoint ? '../../..' : '..');
  const metadata = metadataOf(file);
  const inModel = metadata[METADATA_KEY];
  const isOfRun = belongsToRun(file, metadata['step'], runFolder);
  const stored = [
    isOfRun ? recordInFolder(runFolder) : null,
    inModel === undefined ? null : parseTrainingRecord(inModel),
  ].filter((record) => record !== null);
  if (stored.length > 0) return mergeRecords(stored);

  // No record is stored, so it is derived from the run's recipe and data, and from its initial weights in turn.
  if (!isOfRun) return (await isCircletOnnx(file)) ? UNKNOWN_TRAINING : null;
  if (!isFile(join(runFolder, 'recipe.yaml')) || depth > MAX_ANCESTOR_DEPTH) return UNKNOWN_TRAINING;
  const recipe = parseStoredRecipe(readTextFile('a recipe', join(runFolder, 'recipe.yaml'), MAX_RECIPE_BYTES));
  const { initialWeights } = recipe.model;
  const isAncestorGone =
    initialWeights !== null && !existsSync(initialWeights) && !FOREIGN_WEIGHTS.test(initialWeights);
  const ancestors = isAncestorGone ? UNKNOWN_TRAINING : await trainingRecordOf(initialWeights, source, depth + 1);
  return mergeRecords([await deriveRecord(runFolder, recipe, source), ...(ancestors === null ? [] : [ancestors])]);
}

/** Tells whether a model file is a Circlet run's. `step` is from its metadata, which other programs do not write. */
function belongsToRun(file: string, step: string | undefined, runFolder: string): boolean {
  const isForeign = step === undefined && existsSync(file);
  if (isForeign) return false;
  const isTrained = step !== undefined && step !== '0'; // Imported weights are written with step 0.
  // Only run.json tells a run that has saved no step yet from imported weights.
  return isTrained || existsSync(join(runFolder, 'run.json'));
}

/** Merges the records of the models that a run learns from: its initial weights and its teacher. Returns null if none has one. */
export async function ancestorsRecord(
  models: readonly (string | null | undefined)[],
  source: string,
): Promise<TrainingRecord | null> {
  const records = await Promise.all(models.map((weights) => trainingRecordOf(weights ?? null, source)));
  const foundRecords = records.filter((record) => record !== null);
  return foundRecords.length === 0 ? null : mergeRecords(foundRecords);
}

/** Records are cached, because a search index needs one at every calibration, and deriving it reads the data. */
const recordsOfLoadedModels = new Map<string, Promise<TrainingRecord | null>>();

/** Returns the labels that a model was trained on. Each item is a label and its image's digest. */
export async function trainedLabels(weights: string, items: readonly Sighting[]): Promise<string[]> {
  const key = `${statSync(weights, { throwIfNoEntry: false })?.mtimeMs} ${weights}`;
  const reading = recordsOfLoadedModels.get(key) ?? trainingRecordOf(weights);
  recordsOfLoadedModels.set(key, reading);
  const record = (await reading) ?? UNKNOWN_TRAINING;
  return [...overlapOf(record, [...new Set(items.map(({ label }) => label))], items).trained];
}

export function recordInFolder(runFolder: string): TrainingRecord | null {
  const path = join(runFolder, TRAINING_RECORD_FILE);
  return isFile(path) ? parseTrainingRecord(readFileSync(path, 'utf8')) : null;
}

/** Returns the metadata entry that carries a record in a model file. */
export function recordMetadata(record: TrainingRecord | null): Record<string, string> {
  const json = record === null ? null : JSON.stringify(record, withoutThumbnails);
  return json === null || json.length > MAX_METADATA_LENGTH ? {} : { [METADATA_KEY]: json };
}

/** Returns whether Circlet exported this ONNX file. Such a model may have been trained, but keeps no record. */
async function isCircletOnnx(file: string): Promise<boolean> {
  const start = await text(createReadStream(file, { end: 10 })).catch(() => '');
  // The format's version takes two bytes. The producer's name follows, as a protobuf tag (0x12), a length and text.
  return start.slice(2) === '\x12\x07circlet';
}

/** Weights of other formats have no metadata. */
function metadataOf(file: string): Readonly<Record<string, string>> {
  try {
    return isFile(file) ? readModelMetadata(file) : {};
  } catch (error) {
    if (error instanceof CheckpointError) return {};
    throw error;
  }
}

/**
 * Rebuilds a run's record from its data, which is recognized by the fingerprint at the start of ledger.jsonl. If a data
 * set does not match, it is tried again without the files that were added after the run started.
 */
async function deriveRecord(runFolder: string, recipe: Recipe, source: string | undefined): Promise<TrainingRecord> {
  const startOf = (name: string): Promise<string> =>
    text(createReadStream(join(runFolder, name), { end: 2 ** 14 })).catch(() => '');
  const [, fingerprint, numImages] =
    /"dataFingerprint":"(\w+)","numImages":(\d+)/.exec(await startOf('ledger.jsonl')) ?? [];
  if (fingerprint === undefined) return UNKNOWN_TRAINING;
  const startedMs = Date.parse(/"startedAt": "([^"]+)"/.exec(await startOf('run.json'))?.[1] ?? '');
  const isTrainingData = (dataset: ImageDataset): boolean => dataset.fingerprint === fingerprint;
  const originalSource = recipe.data.source;
  const canReopen = originalSource !== null && dataExists(originalSource) && Number(numImages) <= MAX_IMAGES_TO_REOPEN;
  for (const path of new Set([...(canReopen ? [originalSource] : []), ...(source === undefined ? [] : [source])])) {
    try {
      await using dataset = await openDataset(path, datasetOptionsOf(recipe.data));
      const found = isTrainingData(dataset) ? dataset : [...datasetsAsOf(dataset, startedMs)].find(isTrainingData);
      if (found !== undefined) return await recordTraining(splitDataset(found, recipe.data));
    } catch (error) {
      throwIfStorageFault(error);
      if (!(error instanceof CircletError)) throw error;
    }
  }
  return UNKNOWN_TRAINING;
}
