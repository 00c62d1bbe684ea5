import { createHash } from 'node:crypto';
import { existsSync, readFileSync, statSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { readable, WorkerUsageError } from '@circlet/common';
import { activePlugins } from '@circlet/plugins';
import { applyOverrides, MAX_RECIPE_BYTES, mustBeDefined, parseStoredRecipe, type Recipe } from '@circlet/recipe';
import { startTensorflow, tensorflowEngine } from '@circlet/tensorflow';
import {
  createTrainer,
  type ExpectedTensor,
  HEAD,
  modelTensors,
  mustMatchTensors,
  readSafetensors,
  type SafetensorsFile,
  type Trainer,
} from '@circlet/training';

/** A model file, with the recipe that a run keeps beside it. */
export interface FoundModel {
  readonly path: string;
  readonly recipe: Recipe;
}

/** What a model file has for embeddings, by name. */
export type EmbeddingTensors = SafetensorsFile['tensors'];

/** @param given a model file, or the folder of the run that trained it @throws WorkerUsageError, PluginError */
export function findModel(given: string): FoundModel {
  const path = modelFile(given);
  const recipe = recipeOf(path);
  mustBeDefined(recipe, activePlugins(), 'backbone', recipe.model.backbone);
  return { path, recipe };
}

/** @throws CheckpointMissingError, CheckpointDamagedError */
export async function readEmbeddingTensors(path: string): Promise<EmbeddingTensors> {
  return (await readSafetensors(path, undefined, isOfEmbeddings)).tensors;
}

interface EngineOptions {
  readonly directory: string;
  readonly threads: number | undefined;
}

/** Starts TensorFlow and puts the weights in place. @throws CheckpointArchitectureError where they are of another network */
export async function loadModel(
  { path, recipe }: FoundModel,
  tensors: EmbeddingTensors,
  options: EngineOptions,
): Promise<Trainer> {
  const trainer = untrainedModel(recipe, options);
  await putWeights(trainer, path, tensors);
  return trainer;
}

/** Starts TensorFlow. The weights are those that the recipe's seed gives, with which its training began unless it named a file of some. */
export function untrainedModel(recipe: Recipe, { directory, threads }: EngineOptions): Trainer {
  const runtime = startTensorflow({ directory, threads, tf32: recipe.tf32 });
  return createTrainer({
    engine: tensorflowEngine(runtime),
    group: null,
    recipe,
    numClasses: 1,
    numShards: 1,
    totalSteps: 1,
    stepsPerEpoch: 1,
  });
}

/** @param path of the file that has them, for the error @throws CheckpointArchitectureError where they are of another network */
export async function putWeights(trainer: Trainer, path: string, tensors: EmbeddingTensors): Promise<void> {
  const state = await trainer.snapshot();
  const expected = shapesOf(modelTensors(state)).filter(({ name }) => isOfEmbeddings(name));
  mustMatchTensors(path, expected, shapesOf(tensors));
  await trainer.restore({ step: 0, tensors: new Map([...state.tensors, ...tensors]) });
}

/**
 * SHA-256 over all that decides an embedding but for rounding: names, shapes and bits of the weights, and what the recipe says of the
 * network and of how images become its input. Embeddings can be compared where it is the same.
 */
export function modelHash({ model, data }: Recipe, tensors: EmbeddingTensors): string {
  const { backbone, depth, width, inputShape, embeddingDimension, firstStageStride } = model;
  const { lastStride, stemPool, pooling } = model;
  const network = {
    ...{ backbone, depth, width, inputShape, embeddingDimension, firstStageStride },
    // Recipes had no such keys once: at their defaults they are left out, so that a model keeps its hash.
    ...(lastStride === 1 ? {} : { lastStride }),
    ...(stemPool === 'padded' ? {} : { stemPool }),
    ...(pooling === null ? {} : { pooling }),
    ...(model.vit === undefined ? {} : { vit: model.vit }),
    ...(Object.keys(model.options ?? {}).length === 0 ? {} : { options: model.options }),
  };
  const { normalization, resize } = data;
  const hash = createHash('sha256').update(`circlet-model-1\n${JSON.stringify({ network, normalization, resize })}\n`);
  for (const [name, { shape, values }] of [...tensors].sort(([a], [b]) => (a < b ? -1 : 1))) {
    hash.update(`${JSON.stringify([name, shape])}\n`);
    hash.update(new Uint8Array(values.buffer, values.byteOffset, values.byteLength));
  }
  return hash.digest('hex');
}

/** Class weights, gigabytes where there are many classes, have no part in embeddings. */
function isOfEmbeddings(name: string): boolean {
  return name !== HEAD;
}

function shapesOf(tensors: ReadonlyMap<string, { readonly shape: readonly number[] }>): ExpectedTensor[] {
  return [...tensors].map(([name, { shape }]) => ({ name, shape }));
}

/** Of a path in a message: it may come from the description of embeddings. */
const MOST_PATH = 500;

/** A model file, or the one in the folder of a run. */
function modelFile(path: string): string {
  const file = existsSync(path) && statSync(path).isDirectory() ? join(path, 'model.safetensors') : path;
  if (existsSync(file)) return file;
  throw new WorkerUsageError(
    `--model: there is no model file at ${readable(file, MOST_PATH)}; a finished run has one, for example runs/latest/model.safetensors`,
  );
}

/** The recipe that a run keeps beside its model. The model file holds the averaged weights, so no average is kept here. */
function recipeOf(model: string): Recipe {
  const path = [dirname(model), join(dirname(model), '../..')]
    .map((folder) => join(folder, 'recipe.yaml'))
    .find((candidate) => existsSync(candidate));
  if (path === undefined) {
    throw new WorkerUsageError(
      `--model: there is no recipe.yaml beside ${readable(model, MOST_PATH)}; copy it there from the run folder`,
    );
  }
  const { size } = statSync(path);
  if (size > MAX_RECIPE_BYTES) {
    throw new WorkerUsageError(
      `expected a recipe of at most ${MAX_RECIPE_BYTES} bytes at ${readable(path, MOST_PATH)}, got ${size}`,
    );
  }
  return applyOverrides(parseStoredRecipe(readFileSync(path, 'utf8')), {
    movingAverage: null,
    'batch.shardSize': null,
    deterministic: false,
  });
}
