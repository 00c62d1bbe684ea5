// Decides which weights and which recipe a path stands for when it is given as a model:
//
//   RUN, or RUN/model.safetensors               that file, with RUN/recipe.yaml
//   RUN, if it has trained on since that file   the checkpoint that a stop would have made its model
//   RUN/checkpoints/step-N                      what was validated at that step: the EMA where the checkpoint has one
//   RUN/checkpoints/step-N/model.safetensors    the raw weights of that step
//   RUN/checkpoints/latest                      the checkpoint that this file names
//
// Both forms of a checkpoint are read with the recipe in its state.json, because a resume copies checkpoints into a run
// whose recipe.yaml may differ.
import { existsSync, readFileSync, statSync } from 'node:fs';
import { basename, dirname, join } from 'node:path';
import { readTextFile } from '@circlet/common';
import { decodeState } from './checkpoint-state.ts';
import { isClassWeights } from './class-weights.ts';
import { CheckpointDamagedError } from './errors.ts';
import { fileDigest } from './file-digest.ts';
import { MAX_POINTER_BYTES, MAX_STATE_BYTES } from './limits.ts';
import { newerCheckpoint } from './newer-checkpoint.ts';
import { readState } from './read-checkpoint.ts';
import { networkSha256Of, readSafetensors, type SafetensorsFile } from './safetensors-read.ts';
import { MODEL_FILE } from './transfer/messages.ts';

const OPTIMIZER_FILE = 'optimizer.safetensors';
/** The optimizer's file has a tensor's EMA under its name with this prefix. */
const EMA_PREFIX = 'average/';
/** Matches a stored recipe that has an EMA. */
const EMA_IN_RECIPE = /^(?:movingAverage|ema):(?! null$)/m;

export interface ModelFiles {
  /** The path to store in order to open the same model again: a checkpoint's folder, or else `path`. */
  readonly source: string;
  /** The file of weights, which may be missing. In a checkpoint it has the raw ones. */
  readonly path: string;
  /** The folder of the checkpoint that has the model's recipe, or null if `recipeFile` is the model's own. */
  readonly checkpoint: string | null;
  /** The recipe.yaml of the model's run, or null if there is none. */
  readonly recipeFile: string | null;
  /** The checkpoint that has superseded the model file of the named run, if there is one. */
  readonly newer?: string;
}

/** Finds the files of a model, given its file or the folder of a run or checkpoint. */
export function locateModel(named: string): ModelFiles {
  const fileOrFolder = followPointer(named);
  const isFolder = existsSync(fileOrFolder) && statSync(fileOrFolder).isDirectory();
  const path = isFolder ? join(fileOrFolder, MODEL_FILE) : fileOrFolder;
  const folder = dirname(path);
  const newer =
    basename(path) === MODEL_FILE ? newerCheckpoint(folder, followPointer(join(folder, 'checkpoints/latest'))) : null;
  if (newer !== null && isFolder) return { ...locateModel(newer), newer };
  const has = (name: string): boolean => existsSync(join(folder, name));
  // Another program's state.json may lie beside a model and its recipe.
  const isCheckpoint =
    basename(path) === MODEL_FILE && has('state.json') && (has(OPTIMIZER_FILE) || !has('recipe.yaml'));
  // A checkpoint lies two folders below its run's recipe.
  const recipeFile = [folder, join(folder, '../..')].map((each) => join(each, 'recipe.yaml')).find(existsSync) ?? null;
  return {
    source: isCheckpoint && isFolder ? folder : path,
    path,
    checkpoint: isCheckpoint ? folder : null,
    recipeFile,
    ...(newer !== null && { newer }),
  };
}

/** Returns the checkpoint that `RUN/checkpoints/latest` names, and any other path as it is. */
export function followPointer(path: string): string {
  const [folder, pointer] = [dirname(path), join(dirname(path), 'latest')];
  if (basename(path) !== 'latest' || !existsSync(pointer)) return path;
  const stats = statSync(pointer);
  const name = stats.isFile() && stats.size <= MAX_POINTER_BYTES ? readFileSync(pointer, 'utf8').trim() : '';
  return /^step-\d+$/.test(name) ? join(folder, name) : path;
}

/**
 * Returns a checkpoint as earlier releases read it: the raw weights, with the run's recipe.yaml. An index, an embeddings
 * file or a teacher that was made from it then is recognized by its hash, and keeps this reading.
 */
export function asPlainFile(files: ModelFiles): ModelFiles {
  return { ...files, source: files.path, checkpoint: null };
}

/** Returns the YAML that a checkpoint was trained with. @throws UsageError, CheckpointDamagedError, CheckpointVersionError */
export function checkpointRecipeText(checkpoint: string): string {
  const path = join(checkpoint, 'state.json');
  return decodeState(path, readTextFile("a checkpoint's state", path, MAX_STATE_BYTES)).state.recipe;
}

/** Returns a line for the user if the files stand for other weights than their name suggests. */
export function weightsNote({ source, path, checkpoint, newer }: ModelFiles): string | null {
  if (newer === source)
    return `The run has trained on since it saved ${MODEL_FILE}, so its checkpoint ${newer} is used.`;
  if (newer !== undefined)
    return `${path} is older than the run's checkpoint ${newer}. For that, name the run's folder.`;
  if (checkpoint === null || source !== path || !hasEma(checkpoint)) return null;
  return `${path} holds the raw weights. For the EMA, which the run validates, name the folder ${checkpoint}.`;
}

/**
 * Reads a model's tensors, by default without its class weights. Those of a checkpoint are verified by their checksums.
 * @throws CheckpointMissingError, CheckpointDamagedError
 */
export async function readModelTensors(
  { source, path, checkpoint }: ModelFiles,
  isWanted: (name: string) => boolean = (name) => !isClassWeights(name),
): Promise<SafetensorsFile> {
  if (checkpoint === null) return await readSafetensors(path, undefined, isWanted);
  const { files } = await readState(checkpoint);
  const raw = await readSafetensors(path, files[MODEL_FILE], isWanted);
  if (source === path || !hasEma(checkpoint)) return raw;
  const optimizer = join(checkpoint, OPTIMIZER_FILE);
  if (!existsSync(optimizer)) {
    throw new CheckpointDamagedError(optimizer, `it is missing, and has the EMA (${path} names the raw weights)`);
  }
  const isWantedEma = (name: string): boolean => name.startsWith(EMA_PREFIX) && isWanted(name.slice(EMA_PREFIX.length));
  const { tensors: averages } = await readSafetensors(optimizer, files[OPTIMIZER_FILE], isWantedEma);
  // Frozen layers have no EMA, and running statistics have one only with `ema.buffers`.
  const tensors = new Map([...raw.tensors].map(([name, tensor]) => [name, averages.get(EMA_PREFIX + name) ?? tensor]));
  return { ...raw, tensors };
}

/**
 * Returns the hash by which a run pins a model's file as its teacher. Class weights that take most of the file are left out.
 *
 * @param pinned - A stored hash. It is returned if it is that of the whole file, which earlier releases stored.
 * @throws CheckpointMissingError, CheckpointDamagedError
 */
export async function teacherSha256(path: string, pinned?: string): Promise<string> {
  const ofNetwork = await networkSha256Of(path);
  if (ofNetwork !== undefined && (pinned === undefined || pinned === ofNetwork)) return ofNetwork;
  const { sha256 } = await fileDigest(path, /* fromDisk */ false);
  return sha256 === pinned ? sha256 : (ofNetwork ?? sha256);
}

function hasEma(checkpoint: string): boolean {
  return EMA_IN_RECIPE.test(checkpointRecipeText(checkpoint));
}
