import { createHash } from 'node:crypto';
import { existsSync, globSync, readFileSync, statSync } from 'node:fs';
import { basename, dirname, join } from 'node:path';
import { checkpointFolder, DETECTOR_FILE } from '@circlet/checkpoint';
import {
  asPlainFile,
  checkpointRecipeText,
  locateModel,
  type ModelFiles,
  readModelTensors,
  weightsNote,
} from '@circlet/checkpoint/internal';
import { CircletError, readable, WorkerUsageError } from '@circlet/common';
import { type Detector, type DetectorFile, FACE_RULES_VERSION, readDetector } from '@circlet/data/faces';
import { activePlugins } from '@circlet/plugins';
import { applyOverrides, MAX_RECIPE_BYTES, mustBeDefined, parseStoredRecipe, type Recipe } from '@circlet/recipe';
import { withPathsOfRun } from '@circlet/recipe/internal';
import { startTensorflow, tensorflowEngine } from '@circlet/tensorflow';
import { hasNativeBf16, selectedDevice } from '@circlet/tensorflow/hardware';
import {
  createTrainer,
  type ExpectedTensor,
  type FrozenEmbedder,
  frozenEmbedder,
  HEAD,
  modelTensors,
  mustMatchTensors,
  type SafetensorsFile,
  type Trainer,
} from '@circlet/training';
import { faceDetector } from './faces.ts';

/** A model's files, with the recipe that its run or its checkpoint has stored. */
export interface FoundModel extends ModelFiles {
  /** Its `precision` is the one that the model computes in here, whichever it was trained in. */
  readonly recipe: Recipe;
  /** Only a face model has one. */
  readonly detectorFile?: DetectorFile | undefined;
  /** The warnings that a user of the model must see. */
  readonly caveats: readonly string[];
}

export interface PrecisionFlag {
  /** The default is fp32, in which all commands and exports agree. `auto` is bf16 on a device that has it. */
  readonly precision?: Recipe['precision'] | 'auto' | undefined;
}

/** The tensors of a model that its embeddings depend on, by name. */
export type EmbeddingTensors = SafetensorsFile['tensors'];

/** Finds a model by its file, or by the folder of a run or checkpoint, and reads its recipe. @throws WorkerUsageError, PluginError */
export function findModel(fileOrFolder: string, flags: PrecisionFlag = {}): FoundModel {
  return openFiles(locateModel(fileOrFolder), flags);
}

/**
 * Works like {@link findModel}, for use with stored embeddings. If those were made from a checkpoint's raw weights and
 * its run's recipe, the model is read in that way again.
 *
 * @param storedHash - The {@link modelHash} that the embeddings record, if there are any.
 */
export async function findModelOfEmbeddings(
  fileOrFolder: string,
  flags: PrecisionFlag,
  storedHash: string | undefined,
): Promise<FoundModel> {
  const files = locateModel(fileOrFolder);
  if (files.checkpoint === null || storedHash === undefined) return openFiles(files, flags);
  try {
    const plain = openFiles(asPlainFile(files), flags);
    if (hasHash(plain.recipe, await readEmbeddingTensors(plain), storedHash)) return plain;
  } catch (error) {
    // A checkpoint opens without its run's recipe, and any other fault shows again below.
    if (!(error instanceof CircletError)) throw error;
  }
  return openFiles(files, flags);
}

/**
 * Works like {@link findModelOfEmbeddings}, for queries against them. The folder of a run that has trained on then still
 * stands for its model file, or for one that it has kept in `chosen/`, if that has made the embeddings.
 */
export async function findModelOfQueries(
  fileOrFolder: string,
  flags: PrecisionFlag,
  storedHash: string | undefined,
): Promise<FoundModel> {
  const { source, newer } = locateModel(fileOrFolder);
  const run = basename(fileOrFolder) === 'model.safetensors' ? dirname(fileOrFolder) : fileOrFolder;
  const chosen = globSync('chosen/step-*/model.safetensors', { cwd: run });
  if (storedHash !== undefined && (source === newer || chosen.length > 0)) {
    for (const path of ['model.safetensors', ...chosen].map((name) => join(run, name)).filter(existsSync)) {
      const saved = openFiles(
        { source: path, path, checkpoint: null, recipeFile: locateModel(path).recipeFile },
        flags,
      );
      if (hasHash(saved.recipe, await readEmbeddingTensors(saved), storedHash)) return saved;
    }
  }
  return findModelOfEmbeddings(fileOrFolder, flags, storedHash);
}

function openFiles(modelFiles: ModelFiles, { precision = 'fp32' }: PrecisionFlag): FoundModel {
  const { path, recipeFile } = modelFiles;
  if (!existsSync(path)) {
    throw new WorkerUsageError(
      `--model: there is no model file at ${readable(path, MAX_PATH_CHARACTERS)}; a finished run has one, for example runs/latest/model.safetensors${checkpointHint(path)}`,
    );
  }
  const recipe = forInference(recipeOf(modelFiles), precision === 'auto' ? fastestPrecision() : precision);
  mustBeDefined(recipe, activePlugins(), 'backbone', recipe.model.backbone);
  const { files, hash } = activePlugins();
  // `pluginsHash` covers all plugin files of the run, so it can be compared only if as many files are loaded.
  const isEdited =
    backboneSourceHash(recipe) !== undefined && files.length === recipe.plugins?.length && hash !== recipe.pluginsHash;
  const editedWarning =
    'The plugins have changed since the model was trained. If its backbone now computes anything else, its stored scores, threshold and embeddings do not hold; restore the plugins, or train again.';
  const { faces, detectorSha256 } = recipe.data;
  const besideModel = join(dirname(path), DETECTOR_FILE);
  const detectorPath = existsSync(besideModel) ? besideModel : join(dirname(recipeFile ?? path), DETECTOR_FILE);
  const remedy = "Copy it there from the run's folder.";
  // No file's SHA-256 equals 'missing hash', so a recipe without the detector's hash fails the check.
  const detectorFile =
    faces === true ? readDetector(detectorPath, detectorSha256 ?? 'missing hash', remedy) : undefined;
  const caveats = [isEdited ? editedWarning : null, weightsNote(modelFiles)].filter((line) => line !== null);
  return { ...modelFiles, recipe, detectorFile, caveats };
}

function fastestPrecision(): Recipe['precision'] {
  const gpu = selectedDevice()?.gpu ?? null;
  return hasNativeBf16(gpu === null ? [] : [gpu]) ? 'bf16' : 'fp32';
}

/** @throws CheckpointMissingError, CheckpointDamagedError */
export async function readEmbeddingTensors(model: string | ModelFiles): Promise<EmbeddingTensors> {
  return (await readModelTensors(typeof model === 'string' ? locateModel(model) : model)).tensors;
}

interface EngineOptions {
  /** The folder of the TensorFlow library. */
  readonly directory: string;
  readonly threads: number | undefined;
  /** The number of single images that a frozen network or a detector runs at the same time, in place of batches. */
  readonly concurrency?: number;
}

/** These limits include SFace and MobileNetV3, but not ResNet-18. */
const [MAX_SMALL_WEIGHTS, MAX_SMALL_PIXELS] = [10e6, 256 * 256];

/**
 * Decides how a loaded model uses its threads. The ops of a small network are too short to repay waking a second thread,
 * so each thread takes whole images instead (docs/contribute/design-notes.md#frozen-graphs).
 */
export function divideThreads(
  { recipe }: FoundModel,
  tensors: EmbeddingTensors,
  threads: number | undefined,
): Omit<EngineOptions, 'directory'> {
  const [height, width] = recipe.model.inputShape;
  const numWeights = [...tensors.values()].reduce((sum, { values }) => sum + values.length, 0);
  const isSmall = numWeights <= MAX_SMALL_WEIGHTS && height * width <= MAX_SMALL_PIXELS;
  const device = selectedDevice();
  // The threads are divided only on a known CPU, which is a selected device whose `gpu` is null.
  if (!isSmall || recipe.precision !== 'fp32' || device?.gpu !== null) return { threads };
  return { threads: 1, concurrency: threads || device.cores };
}

/** A model's network, with the detector of a face model. */
export type LoadedNetwork = Trainer & { readonly detector?: Detector | undefined };

/** Starts TensorFlow and loads the weights. @throws CheckpointArchitectureError if they belong to another network */
export async function loadModel(
  model: FoundModel,
  tensors: EmbeddingTensors,
  engine: EngineOptions,
): Promise<LoadedNetwork> {
  const trainer = untrainedModel(model.recipe, engine);
  await loadWeights(trainer, model.path, tensors);
  return Object.assign(trainer, { detector: detectorOf(model, engine) });
}

/** Works like {@link loadModel} in less time and memory, because the result can only embed. */
export async function loadFrozen(
  model: FoundModel,
  tensors: EmbeddingTensors,
  options: EngineOptions,
): Promise<FrozenEmbedder> {
  return await frozenEmbedder(
    tensorflowEngine(startTensorflow(options)),
    model.recipe,
    tensors,
    model.path,
    options.concurrency,
  );
}

/** Starts TensorFlow, and returns the detector of a face model. @throws DetectorError */
export function detectorOf({ detectorFile }: FoundModel, options: EngineOptions): Detector | undefined {
  return detectorFile && faceDetector(detectorFile, tensorflowEngine(startTensorflow(options)), options.concurrency);
}

/** Starts TensorFlow, and builds the network with the random weights of the recipe's seed. */
export function untrainedModel(recipe: Recipe, { directory, threads }: EngineOptions): Trainer {
  const engine = tensorflowEngine(startTensorflow({ directory, threads }));
  // The trainer is only used for inference here, so its classes, process group and schedule are placeholders.
  const placeholders = { group: null, numClasses: 1, numMicroBatches: 1, totalSteps: 1, stepsPerEpoch: 1 };
  return createTrainer({ engine, recipe, embedPrecision: recipe.precision, ...placeholders });
}

/** Loads the weights of the file `path` into a trainer. @throws CheckpointArchitectureError if they do not fit */
export async function loadWeights(trainer: Trainer, path: string, tensors: EmbeddingTensors): Promise<void> {
  const state = await trainer.snapshot();
  const expected = shapesOf(modelTensors(state)).filter(({ name }) => name !== HEAD);
  mustMatchTensors(path, expected, shapesOf(tensors));
  await trainer.restore({ step: 0, tensors: new Map([...state.tensors, ...tensors]) });
}

/**
 * Returns a SHA-256 of everything that determines an embedding, apart from rounding: the names, shapes and bits of the
 * weights, the architecture, the source of a plugin's backbone and the preprocessing, with the face detector.
 * Embeddings are comparable if their models have the same hash.
 */
export function modelHash(recipe: Recipe, tensors: EmbeddingTensors): string {
  return hashWith(backboneSourceHash(recipe), recipe, tensors);
}

/** Returns the hash that older embeddings files hold. It differs from {@link modelHash} only for a plugin's backbone. */
export function hashWithoutPlugin(recipe: Recipe, tensors: EmbeddingTensors): string {
  return hashWith(undefined, recipe, tensors);
}

/** Tells whether stored embeddings with this hash are the model's. Older ones have a hash without a plugin's source. */
export function hasHash(recipe: Recipe, tensors: EmbeddingTensors, sha256: string): boolean {
  return modelHash(recipe, tensors) === sha256 || hashWithoutPlugin(recipe, tensors) === sha256;
}

/** Returns the hash of the source that defines the recipe's backbone, or undefined if that is built in. */
function backboneSourceHash({ model }: Recipe): string | undefined {
  const { definitions } = activePlugins();
  return definitions.find(({ defines, name }) => defines === 'backbone' && name === model.backbone)?.sourceHash;
}

function hashWith(plugin: string | undefined, { model, data }: Recipe, tensors: EmbeddingTensors): string {
  const { backbone, depth, width, inputShape, embeddingDimension, firstStageStride } = model;
  const { lastStride, stemPool, pooling } = model;
  const network = {
    ...{ backbone, depth, width, inputShape, embeddingDimension, firstStageStride },
    // These keys are omitted at their defaults, so that models stored without them keep their hashes.
    ...(lastStride === 1 ? {} : { lastStride }),
    ...(stemPool === 'padded' ? {} : { stemPool }),
    ...(pooling === null ? {} : { pooling }),
    ...(model.vit === undefined ? {} : { vit: model.vit }),
    ...(model.onnx === undefined ? {} : { onnx: model.onnx }),
    ...(Object.keys(model.options ?? {}).length === 0 ? {} : { options: model.options }),
    ...(plugin === undefined ? {} : { plugin }),
  };
  const { normalization, resize } = data;
  const faces = data.faces === true ? { detector: data.detectorSha256, rules: FACE_RULES_VERSION } : undefined;
  const description = JSON.stringify({ network, normalization, resize, faces });
  const hash = createHash('sha256').update(`circlet-model-1\n${description}\n`);
  for (const [name, { shape, values }] of [...tensors].sort(([a], [b]) => (a < b ? -1 : 1))) {
    hash.update(`${JSON.stringify([name, shape])}\n`);
    hash.update(new Uint8Array(values.buffer, values.byteOffset, values.byteLength));
  }
  return hash.digest('hex');
}

function shapesOf(tensors: ReadonlyMap<string, { readonly shape: readonly number[] }>): ExpectedTensor[] {
  return [...tensors].map(([name, { shape }]) => ({ name, shape }));
}

/** A path in a message is cut to this length, because it may come from the untrusted metadata of a search index. */
const MAX_PATH_CHARACTERS = 500;

/** A run that was killed or has failed has only checkpoints. */
function checkpointHint(missingFile: string): string {
  const folder = checkpointFolder(dirname(missingFile));
  return existsSync(folder) ? `. --model also takes a folder in ${readable(folder, MAX_PATH_CHARACTERS)}` : '';
}

function recipeOf({ path, checkpoint, recipeFile }: ModelFiles): Recipe {
  const ofRun = recipeFile === null ? null : readRecipeFile(recipeFile);
  if (checkpoint !== null) return withPathsOfRun(parseStoredRecipe(checkpointRecipeText(checkpoint)), ofRun);
  if (ofRun !== null) return ofRun;
  throw new WorkerUsageError(
    `--model: there is no recipe.yaml beside ${readable(path, MAX_PATH_CHARACTERS)}; copy it there from the run folder`,
  );
}

function readRecipeFile(path: string): Recipe {
  const { size } = statSync(path);
  if (size > MAX_RECIPE_BYTES) {
    throw new WorkerUsageError(
      `expected a recipe of at most ${MAX_RECIPE_BYTES} bytes at ${readable(path, MAX_PATH_CHARACTERS)}, got ${size}`,
    );
  }
  return parseStoredRecipe(readFileSync(path, 'utf8'));
}

/** Turns off training-only settings. The tensors that are read already are the EMA, so no further average is kept. */
function forInference(recipe: Recipe, precision: Recipe['precision']): Recipe {
  return applyOverrides(recipe, {
    movingAverage: null,
    'batch.shardSize': null,
    deterministic: false,
    precision,
    tf32: false,
  });
}
