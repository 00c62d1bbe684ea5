// A recipe is a run's YAML configuration. Three stages lead from its text to what is trained:
// 1. `writtenRecipe` parses it. Values such as `precision: auto` stay.
// 2. `overriddenRecipe` resolves each `auto`.
// 3. `effectiveRecipe` includes stage 2, and checks the paths.
// Each takes flags, because commands begin at different stages. A stored recipe is the file that a run has saved.
import { existsSync, realpathSync, statSync } from 'node:fs';
import { basename, dirname, join, resolve } from 'node:path';
import { expandHome, readTextFile, UsageError } from '@circlet/common';
import { pathExists } from '@circlet/common/internal';
import { followLatest } from '@circlet/common/system';
import {
  applyOverrides,
  isBuiltIn,
  MAX_RECIPE_BYTES,
  type OverrideValue,
  overrideWritten,
  paperNames,
  parseRecipe,
  parseStoredRecipe,
  parseWrittenRecipe,
  presetNames,
  presetText,
  type Recipe,
  type WrittenRecipe,
} from '@circlet/recipe';
import { howToLoad, RANDOM_START } from '@circlet/recipe/internal';
import { isHubUrl, isS3Url } from '@circlet/storage';
import { NodeFaultError } from '../../errors.ts';
import { type RecipeFlags, withFlags } from './recipe-overrides.ts';

/** Reads a recipe and resolves its `precision: auto`. @throws RecipeInvalidError, RecipeNotFoundError */
export function readRecipe(name: string, autoDtype: Recipe['precision'] = 'fp32'): Recipe {
  return parseRecipe(recipeText(name), autoDtype);
}

/** Reads the recipe file of a run. @throws RecipeInvalidError, RecipeNotFoundError */
export function readStoredRecipe(path: string): Recipe {
  return parseStoredRecipe(recipeText(path));
}

/**
 * Reads a built-in recipe or a recipe file and applies the flags. Its `auto` values stay unresolved.
 *
 * @param resumedFile - The stored recipe of the resumed run. Its `data.readerVersion`, the version of the rules that
 * turn files into classes and splits, holds unless `--set` changes it.
 * @throws UsageError, RecipeInvalidError, RecipeNotFoundError
 */
export function writtenRecipe(name: string, flags: RecipeFlags, resumedFile?: string): WrittenRecipe {
  return writtenRecipeOf(recipeText(name), flags, resumedFile);
}

/** Works like {@link writtenRecipe} on a recipe's YAML. */
export function writtenRecipeOf(text: string, flags: RecipeFlags, resumedFile?: string): WrittenRecipe {
  const written = parseWrittenRecipe(text, flags.plugin);
  const stored = resumedFile === undefined ? null : readStoredRecipe(resumedFile);
  const flagged = withFlags(overrideWritten(written, readerSettings(written, stored)), flags);
  const flagAddsEma = written.movingAverage === null && flagged.movingAverage !== null;
  if (!flagAddsEma) return flagged;
  // An EMA that a flag adds gets a warm-up and averaged buffers by default, or the resumed run's settings.
  const defaults = stored?.movingAverage ?? { warmup: true, buffers: true };
  return overrideWritten(flagged, { movingAverage: { ...defaults, ...flagged.movingAverage } as OverrideValue });
}

/** New runs have `valueRange: auto` by default from this `data.readerVersion` on. */
const FIRST_AUTO_RANGE_VERSION = 3;

/** Returns the overrides for how files are read. `valueRange` says which 16-bit values are black and white. */
function readerSettings(written: WrittenRecipe, resumed: Recipe | null): Record<string, OverrideValue> {
  // A resumed run must keep reading its data in the same way.
  const { readerVersion } = (resumed ?? written).data;
  let { valueRange } = written.data.resize;
  if (resumed !== null) valueRange ??= resumed.data.resize.valueRange;
  else if (readerVersion >= FIRST_AUTO_RANGE_VERSION) valueRange ??= 'auto';
  return { 'data.readerVersion': readerVersion, ...(valueRange && { 'data.resize.valueRange': valueRange }) };
}

export function recipeText(name: string): string {
  return isBuiltInRecipe(name) ? presetText(name) : readTextFile('a recipe', name, MAX_RECIPE_BYTES);
}

/** A built-in recipe comes before a file of its name, which `./` reaches. */
export function isBuiltInRecipe(name: string): boolean {
  return [...presetNames, ...paperNames()].includes(name) || !pathExists(name) || !statSync(name).isFile();
}

/**
 * Returns the recipe that is trained, with the flags applied and its paths checked.
 * @param auto - The precision that `precision: auto` means on this host.
 * @throws UsageError, RecipeInvalidError
 */
export function effectiveRecipe(recipe: WrittenRecipe, flags: RecipeFlags, auto: Recipe['precision'] = 'fp32'): Recipe {
  const overridden = overriddenRecipe(recipe, flags, auto);
  if (!isBuiltIn('dataset', overridden.data.kind)) {
    // A plugin's source may be a URL or a table's name, so a --data that is no path stays as it was typed.
    const source = flags.data !== undefined && isAbsent(flags.data) ? flags.data : overridden.data.source;
    return withAbsoluteWeights({ ...overridden, data: { ...overridden.data, source } });
  }
  if (flags.check !== true || overridden.data.source !== null) assertHasData(overridden, flags.data);
  return withAbsoluteWeights(overridden);
}

/** Applies the flags to a recipe and resolves every `auto`. @throws UsageError, RecipeInvalidError */
export function overriddenRecipe(recipe: WrittenRecipe, flags: RecipeFlags, autoDtype: Recipe['precision']): Recipe {
  return applyOverrides(withFlags(recipe, flags), /* further overrides */ {}, autoDtype);
}

/** Resolves the path of the initial weights, because workers may start in another folder and `runs/latest` moves. */
function withAbsoluteWeights(recipe: Recipe): Recipe {
  const { initialWeights } = recipe.model;
  if (initialWeights === null || isHubUrl(initialWeights)) return recipe;
  return { ...recipe, model: { ...recipe.model, initialWeights: realWeightsPath(initialWeights) } };
}

/** Resolves symbolic links. A link to an ONNX file stays, because the Hub's cache has the external data beside it. */
export function realWeightsPath(weights: string): string {
  const path = followLatest(resolve(weights));
  if (!existsSync(path)) return path;
  return isOnnxFile(path) ? join(realpathSync(dirname(path)), basename(path)) : realpathSync(path);
}

export function isOnnxFile(source: string): boolean {
  return /\.onnx$/i.test(source);
}

/** Checks that a new run names the pretrained weights that its recipe is meant for. @throws UsageError */
export function assertNamesWeights({ name, model }: Recipe, flag?: string): void {
  if (model.pretrainedOn === null || model.initialWeights !== null) return;
  throw new UsageError(
    `The recipe ${name} needs weights that were pretrained on ${model.pretrainedOn}, and names none; ${howToLoad(model, flag)}. ${RANDOM_START}`,
  );
}

/** Checks that the initial weights exist on this host. @throws UsageError */
export function assertHasInitialWeights({ model: { initialWeights } }: Recipe): void {
  if (initialWeights === null || isHubUrl(initialWeights) || pathExists(initialWeights)) return;
  throw new UsageError(
    `model.initialWeights: expected a weights file or a run's folder, found none at ${initialWeights}. ` +
      'Write a model on the Hugging Face Hub as hf://OWNER/NAME.',
  );
}

/** Keeps a restart from blaming its command for data that the run has trained on, which may be mounted late. @throws NodeFaultError */
export function assertMounted({ data: { source } }: WrittenRecipe, trainedRecipeFile: string): void {
  const trainedOn = readStoredRecipe(trainedRecipeFile).data.source;
  if (source === null || resolve(expandHome(source)) !== trainedOn || !isMissing(trainedOn)) return;
  throw new NodeFaultError(`This run has trained on ${source}, which is missing now. Mount or restore it.`);
}

function assertHasData({ name, data, validation }: Recipe, flag: string | undefined): void {
  if (data.source === null) {
    throw new UsageError(`recipe ${name} names no data. Pass a folder or file of images with --data=PATH.`);
  }
  if (isMissing(data.source)) {
    const [where, remedy] =
      flag === undefined ? ['data.source', '. If it has moved, pass --data=PATH'] : ['--data', ''];
    throw new UsageError(
      `${where}: expected a folder or file of images, found nothing at ${flag ?? data.source}${remedy}`,
    );
  }
  const missing = data.more?.find(({ source }) => isMissing(source));
  if (missing !== undefined) {
    throw new UsageError(`--data: expected a folder or file of images, found nothing at ${missing.source}`);
  }
  const absent = validation.verification?.flatMap(({ source, pairs }) => [source, pairs ?? source]).find(isMissing);
  if (absent !== undefined)
    throw new UsageError(`--validate-on: expected images or a list of pairs, found nothing at ${absent}`);
}

/** `emoji` is the built-in data set. A range such as `{0..9}` stands for several files, which the worker checks. */
function isMissing(source: string): boolean {
  return source !== 'emoji' && !isS3Url(source) && !/\{\d+\.\.\d+\}/.test(source) && isAbsent(source);
}

/** A path on a failing disk does not count as absent, because its reader waits for the disk. */
function isAbsent(path: string): boolean {
  try {
    statSync(path);
    return false;
  } catch (error) {
    return ['ENOENT', 'ENOTDIR', 'ELOOP', 'ENAMETOOLONG', 'EACCES'].includes(
      (error as NodeJS.ErrnoException).code ?? '',
    );
  }
}
