// A run keeps its training record in its folder from the first step on, and a finished model has it in its metadata too.
import { createReadStream, existsSync, readFileSync, statSync } from 'node:fs';
import { basename, dirname, join, resolve } from 'node:path';
import { text } from 'node:stream/consumers';
import { CheckpointError, readModelMetadata, TRAINING_RECORD_FILE } from '@circlet/checkpoint';
import { CircletError, isFile, readTextFile } from '@circlet/common';
import { type ImageDataset, openDataset, splitDataset } from '@circlet/data';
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

/**
 * Returns what a model and its ancestors were trained on. For a run that kept no record, it is derived from the run's
 * data, if that can still be found as it was.
 *
 * @param weights - A model file, or the folder of a run or checkpoint.
 * @param source - The data at hand, which may be the training data in a new place.
 * @returns Null for weights that Circlet did not train.
 */
export async function trainingRecordOf(
  weights: string | null,
  source?: string,
  depth = 0,
): Promise<TrainingRecord | null> {
  if (weights === null || !existsSync(weights)) return null;
  const file = statSync(weights).isDirectory() ? join(weights, 'model.safetensors') : weights;
  const isCheckpoint = basename(dirname(dirname(resolve(file)))) === 'checkpoints';
  const run = resolve(file, isCheckpoint ? '../../..' : '..');
  const metadata = metadataOf(file);
  const inModel = metadata[METADATA_KEY];
  // Foreign weights have no step and imported ones the step 0. An unfinished run has no model yet.
  const { step = existsSync(file) ? undefined : '0' } = metadata;
  const isOfRun = step !== undefined && (step !== '0' || existsSync(join(run, 'run.json')));
  const stored = [
    isOfRun ? recordInFolder(run) : null,
    inModel === undefined ? null : parseTrainingRecord(inModel),
  ].filter((record) => record !== null);
  if (stored.length > 0) return mergeRecords(stored);
  if (!isOfRun) return (await isOwnOnnx(file)) ? UNKNOWN_TRAINING : null;
  if (!isFile(join(run, 'recipe.yaml')) || depth > 16) return UNKNOWN_TRAINING;
  const recipe = parseStoredRecipe(readTextFile('a recipe', join(run, 'recipe.yaml'), MAX_RECIPE_BYTES));
  const { initialWeights } = recipe.model;
  const isAncestorGone =
    initialWeights !== null && !existsSync(initialWeights) && !/^hf:|\.(?:pth?|bin|ckpt|onnx)$/.test(initialWeights);
  const ancestors = isAncestorGone ? UNKNOWN_TRAINING : await trainingRecordOf(initialWeights, source, depth + 1);
  return mergeRecords([await deriveRecord(run, recipe, source), ...(ancestors === null ? [] : [ancestors])]);
}

/** Merges the records of the models that a run learns from: its initial weights and its teacher. Returns null if none has one. */
export async function ancestorsRecord(
  models: readonly (string | null | undefined)[],
  source: string,
): Promise<TrainingRecord | null> {
  const records = await Promise.all(models.map((weights) => trainingRecordOf(weights ?? null, source)));
  const known = records.filter((record) => record !== null);
  return known.length === 0 ? null : mergeRecords(known);
}

/** An index asks at every calibration, and deriving a record reads the training data. */
const recordsOfLoadedModels = new Map<string, Promise<TrainingRecord | null>>();

/** Returns those labels of some items that a model was trained on, judged by their names and the digests of their images. */
export async function trainedLabels(weights: string, items: readonly Sighting[]): Promise<string[]> {
  const key = `${statSync(weights, { throwIfNoEntry: false })?.mtimeMs} ${weights}`;
  const reading = recordsOfLoadedModels.get(key) ?? trainingRecordOf(weights);
  recordsOfLoadedModels.set(key, reading);
  const record = (await reading) ?? UNKNOWN_TRAINING;
  return [...overlapOf(record, [...new Set(items.map(({ label }) => label))], items).trained];
}

export function recordInFolder(run: string): TrainingRecord | null {
  const path = join(run, TRAINING_RECORD_FILE);
  return isFile(path) ? parseTrainingRecord(readFileSync(path, 'utf8')) : null;
}

/** Returns the metadata entry that carries a record in a model file. */
export function recordMetadata(record: TrainingRecord | null): Record<string, string> {
  const json = record === null ? null : JSON.stringify(record, withoutThumbnails);
  return json === null || json.length > MAX_METADATA_LENGTH ? {} : { [METADATA_KEY]: json };
}

/** An export keeps no record, but may have been trained. ONNX names its producer after the version of its format. */
async function isOwnOnnx(file: string): Promise<boolean> {
  const start = await text(createReadStream(file, { end: 10 })).catch(() => '');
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

/** Finds the data that has the fingerprint that the run's ledger begins with, and records it. */
async function deriveRecord(run: string, recipe: Recipe, source: string | undefined): Promise<TrainingRecord> {
  const startOf = (name: string): Promise<string> =>
    text(createReadStream(join(run, name), { end: 2 ** 14 })).catch(() => '');
  const [, fingerprint, numImages] =
    /"dataFingerprint":"(\w+)","numImages":(\d+)/.exec(await startOf('ledger.jsonl')) ?? [];
  if (fingerprint === undefined) return UNKNOWN_TRAINING;
  const startedMs = Date.parse(/"startedAt": "([^"]+)"/.exec(await startOf('run.json'))?.[1] ?? '');
  const isTrainingData = (dataset: ImageDataset): boolean => dataset.fingerprint === fingerprint;
  const own = recipe.data.source;
  const canReopen = own !== null && existsSync(own) && Number(numImages) <= MAX_IMAGES_TO_REOPEN;
  for (const path of new Set([...(canReopen ? [own] : []), ...(source === undefined ? [] : [source])])) {
    try {
      await using dataset = await openDataset(path, datasetOptionsOf(recipe.data));
      const found = isTrainingData(dataset) ? dataset : [...datasetsAsOf(dataset, startedMs)].find(isTrainingData);
      if (found !== undefined) return await recordTraining(splitDataset(found, recipe.data));
    } catch (error) {
      if (!(error instanceof CircletError)) throw error;
    }
  }
  return UNKNOWN_TRAINING;
}
