import { existsSync, realpathSync, statSync } from 'node:fs';
import { basename, dirname, join, resolve } from 'node:path';
import { expandHome, readTextFile, UsageError } from '@circlet/common';
import { followLatest } from '@circlet/common/system';
import type { LabelFlags } from '@circlet/data';
import {
  applyOverrides,
  isBuiltIn,
  MAX_RECIPE_BYTES,
  type OverrideValue,
  overrideWritten,
  parseRecipe,
  parseStoredRecipe,
  parseWrittenRecipe,
  presetText,
  type Recipe,
  microBatchCount,
  valuesByKey,
  type WrittenRecipe,
} from '@circlet/recipe';
import { recipeDifference } from '@circlet/report';
import { hubUrlOf, isHubUrl, isS3Url } from '@circlet/storage';
import { absoluteSource } from './data-flags.ts';

// A recipe has three stages: a written one may hold `auto` values, an overridden one has them resolved, and the
// effective one also has its paths checked. A stored recipe is the file that a run has saved.

/** The flags that change a recipe, a run's YAML configuration. Its schema parses and checks their values. */
export interface RecipeFlags extends LabelFlags {
  readonly data?: string | undefined;
  readonly pretrained?: string;
  /** The model to distil. With `unlabeled`, it is the only thing that the run learns from. */
  readonly teacher?: string;
  readonly unlabeled?: boolean;
  readonly onnxOutput?: string;
  /** The normalization of pixels from 0 to 1, as in torchvision. */
  readonly mean?: readonly number[];
  readonly std?: readonly number[];
  readonly bgr?: boolean | undefined;
  /** Whether symbolic links may point outside the data's folder. */
  readonly outsideLinks?: boolean;
  readonly lr?: number | string;
  readonly batchSize?: number;
  readonly optimizer?: string;
  readonly weightDecay?: number | string;
  readonly imageSize?: string;
  readonly embeddingDim?: number | string;
  readonly precision?: string;
  readonly epochs?: number | string;
  readonly steps?: number | string;
  readonly seed?: number | string;
  readonly validateEvery?: number | string;
  readonly threads?: number | string;
  readonly decoders?: number | string;
  readonly set?: readonly string[];
  readonly plugin?: readonly string[];
  /** The recipe is only printed, so it need not name data yet. */
  readonly check?: boolean | undefined;
}

/** Reads a recipe, with `auto` as the value of `precision: auto`. @throws RecipeInvalidError, RecipeNotFoundError */
export function readRecipe(name: string, auto: Recipe['precision'] = 'fp32'): Recipe {
  return parseRecipe(recipeText(name), auto);
}

/** Reads the recipe file of a run. @throws RecipeInvalidError, RecipeNotFoundError */
export function readStoredRecipe(path: string): Recipe {
  return parseStoredRecipe(recipeText(path));
}

/**
 * Reads a built-in recipe (preset) or a recipe file and applies the flags. Its `auto` values stay unresolved.
 *
 * @param resumed - The recipe file of the run that is resumed. Its `data.readerVersion`, the version of the rules that
 * turn files into classes and splits, holds unless `--set` changes it.
 * @throws UsageError, RecipeInvalidError, RecipeNotFoundError
 */
export function writtenRecipe(name: string, flags: RecipeFlags, resumed?: string): WrittenRecipe {
  return writtenRecipeOf(recipeText(name), flags, resumed);
}

/** Works like {@link writtenRecipe} on a recipe's YAML. */
export function writtenRecipeOf(text: string, flags: RecipeFlags, resumed?: string): WrittenRecipe {
  const written = parseWrittenRecipe(text, flags.plugin);
  const stored = resumed === undefined ? null : readStoredRecipe(resumed);
  const flagged = withFlags(overrideWritten(written, readerSettings(written, stored)), flags);
  const flagAddsEma = written.movingAverage === null && flagged.movingAverage !== null;
  if (!flagAddsEma) return flagged;
  // An EMA that a flag adds gets a warm-up and averaged buffers by default, or the resumed run's settings.
  const defaults = stored?.movingAverage ?? { warmup: true, buffers: true };
  return overrideWritten(flagged, { movingAverage: { ...defaults, ...flagged.movingAverage } as OverrideValue });
}

/** Returns the keys that make a resumed run read its data as before. `valueRange` maps 16-bit pixels to 0–255. */
function readerSettings(written: WrittenRecipe, resumed: Recipe | null): Record<string, OverrideValue> {
  const { readerVersion, resize } = (resumed ?? written).data;
  const defaultRange = resumed === null && readerVersion >= 3 ? 'auto' : resize.valueRange;
  const valueRange = written.data.resize.valueRange ?? defaultRange;
  return { 'data.readerVersion': readerVersion, ...(valueRange && { 'data.resize.valueRange': valueRange }) };
}

export function recipeText(name: string): string {
  const isFile = existsSync(name) && statSync(name).isFile();
  return isFile ? readTextFile('a recipe', name, MAX_RECIPE_BYTES) : presetText(name);
}

/**
 * Returns the recipe that is trained, with the flags applied and its paths checked.
 * @param auto - The precision that `precision: auto` means on this host.
 * @throws UsageError, RecipeInvalidError
 */
export function effectiveRecipe(recipe: WrittenRecipe, flags: RecipeFlags, auto: Recipe['precision'] = 'fp32'): Recipe {
  const overridden = overriddenRecipe(recipe, flags, auto);
  if (!isBuiltIn('dataset', overridden.data.kind)) {
    // A plugin's source may be a URL or the name of a table, or absent.
    const source = flags.data !== undefined && !existsSync(flags.data) ? flags.data : overridden.data.source;
    return withAbsoluteWeights({ ...overridden, data: { ...overridden.data, source } });
  }
  if (flags.check !== true || overridden.data.source !== null) assertHasData(overridden, flags.data);
  return withAbsoluteWeights(overridden);
}

/** Applies the flags to a recipe and resolves every `auto`. @throws UsageError, RecipeInvalidError */
export function overriddenRecipe(recipe: WrittenRecipe, flags: RecipeFlags, auto: Recipe['precision']): Recipe {
  return applyOverrides(withFlags(recipe, flags), {}, auto);
}

/** Applies the flags and expands `~` in paths. --batch-size comes last, because it depends on the final sampler. */
function withFlags(recipe: WrittenRecipe, flags: RecipeFlags): WrittenRecipe {
  const overridden = overrideWritten(recipe, overridesOf(flags));
  const { data, model, validation } = overridden;
  const paths = {
    'data.source': data.source,
    ...Object.fromEntries((data.more ?? []).map(({ source }, index) => [`data.more.${index}.source`, source])),
    ...Object.fromEntries(
      (validation.verification ?? []).flatMap((set, index) =>
        (['source', 'pairs'] as const).map((key) => [`validation.verification.${index}.${key}`, set[key]] as const),
      ),
    ),
    'data.imageRoot': data.imageRoot,
    'model.initialWeights': model.initialWeights,
  };
  const expanded = Object.entries(paths).flatMap(([key, path]) =>
    path?.startsWith('~') === true ? [[key, expandHome(path)] as const] : [],
  );
  return overrideWritten(overridden, {
    ...Object.fromEntries(expanded),
    ...batchOverrides(overridden, flags.batchSize),
  });
}

/** Applies --batch-size. A sampler of P classes × K images keeps its K and changes P. @throws UsageError */
function batchOverrides({ data: { sampler } }: WrittenRecipe, global: number | undefined): Record<string, number> {
  if (global === undefined) return {};
  if (typeof sampler === 'string') return { 'batch.global': global };
  const { K } = sampler;
  if (global % K !== 0) {
    throw new UsageError(
      `--batch-size: the sampler draws ${K} images of each class (data.sampler.K), so the batch size must be a multiple of ${K}, such as --batch-size=${K * Math.max(2, Math.round(global / K))}`,
    );
  }
  return { 'batch.global': global, 'data.sampler.P': global / K };
}

/** Returns the height and width that --image-size names. @throws UsageError */
export function imageSizeOf(imageSize: string): [height: number, width: number] {
  const [, height, width = height] = /^(\d+)(?:[x×,](\d+))?$/i.exec(imageSize) ?? [];
  if (height === undefined)
    throw new UsageError(`--image-size: expected a size such as 224 or 256x128, got '${imageSize}'`);
  return [Number(height), Number(width)];
}

function imageSizeOverrides(imageSize: string): Record<string, number> {
  const [height, width] = imageSizeOf(imageSize);
  return { 'model.inputShape.0': height, 'model.inputShape.1': width };
}

/**
 * Returns the number of micro-batches of a global batch for this many workers.
 * @param resumed - The resumed run's count. It is kept if every worker gets a micro-batch, because BatchNorm
 * statistics depend on it.
 * @throws UsageError if a worker would have nothing to do; RecipeBatchError
 */
export function microBatchesFor(recipe: Recipe, numWorkers: number, resumed: number | null = null): number {
  const { global, shardSize } = recipe.batch;
  if (shardSize === null && resumed !== null && resumed >= numWorkers && global % resumed === 0) return resumed;
  const numMicroBatches = microBatchCount(recipe, numWorkers);
  if (numMicroBatches < numWorkers) {
    throw new UsageError(
      `--workers: expected at most ${numMicroBatches}, got ${numWorkers}. ` +
        `Each worker needs a micro-batch of ${shardSize} images; ` +
        'a smaller batch.shardSize makes more micro-batches.',
    );
  }
  return numMicroBatches;
}

/** These keys and the data determine the order of the samples. The `unseen…` keys choose the held-out images. */
const SAMPLE_ORDER_KEYS =
  /^(seed|batch\.global|data\.(sampler|weight|more\S*weight|unseenEvery|unseenBy|classSides))\b/;

/** Lists the changes that give a run another sample order than the run that it resumes, each as `key old → new`. */
export function changesOfOrder(resumed: Recipe, recipe: Recipe): string[] {
  return recipeDifference([resumed, recipe])
    .filter(({ key }) => SAMPLE_ORDER_KEYS.test(key))
    .map(({ key, values }) => `${key} ${values.map((value) => value ?? 'none').join(' → ')}`);
}

/** `--unlabeled` turns off all that needs classes. */
const WITHOUT_LABELS = {
  'data.unlabeled': true,
  'data.sampler': 'shuffled',
  'data.unseenEvery': 0,
  'freezeBackbone.steps': 0,
  losses: [],
  head: {},
} as const;

/** Parsed but unvalidated values of a recipe, by dotted key. */
export type KeyValues = Readonly<Record<string, unknown>>;

/** Returns the values that the flags set, for code that decides by them. @throws UsageError */
export function flagValues(flags: RecipeFlags): KeyValues {
  return valuesByKey(overridesOf(flags));
}

/** Returns the overrides that the flags stand for. Those of `--set` are still unparsed YAML. @throws UsageError */
export function overridesOf(flags: RecipeFlags): Record<string, OverrideValue> {
  const { data, precision, epochs, steps, seed, validateEvery, threads, decoders } = flags;
  const { pretrained, onnxOutput, mean, std, optimizer, lr, weightDecay, imageSize, embeddingDim } = flags;
  const byKey: Record<string, OverrideValue | undefined> = {
    'data.source': data === undefined ? undefined : absoluteSource(data),
    'model.initialWeights':
      pretrained !== undefined && hubUrlOf(pretrained) === null ? resolve(pretrained) : pretrained,
    'teacher.model': flags.teacher,
    ...(flags.unlabeled === true ? WITHOUT_LABELS : {}),
    'model.onnx.output': onnxOutput,
    'data.normalization.mean': mean === undefined ? undefined : scalePixels(mean),
    'data.normalization.deviation': std === undefined ? undefined : scalePixels(std),
    'data.normalization.bgr': flags.bgr,
    'data.outsideLinks': flags.outsideLinks === true ? true : undefined,
    'optimizer.kind': optimizer === undefined ? undefined : optimizer.toLowerCase(),
    'optimizer.learningRate': lr,
    'optimizer.weightDecay': weightDecay,
    ...(imageSize === undefined ? {} : imageSizeOverrides(imageSize)),
    'model.embeddingDimension': embeddingDim,
    ...labelOverrides(flags),
    precision,
    epochs,
    maxSteps: steps,
    seed,
    threads,
    'data.decoders': decoders,
    ...(validateEvery === undefined ? {} : { 'validation.everySteps': validateEvery, 'validation.everyEpochs': 0 }),
  };
  const overrides: Record<string, OverrideValue> = {};
  for (const [key, value] of Object.entries(byKey)) if (value !== undefined) overrides[key] = value;
  const malformed = (flags.set ?? []).filter((setting) => setting.indexOf('=') < 1);
  if (malformed.length > 0) {
    throw new UsageError(
      `--set: expected key=value, for example --set=optimizer.learningRate=0.05, got ${malformed.map((text) => `'${text}'`).join(', ')}`,
    );
  }
  for (const setting of flags.set ?? []) {
    const at = setting.indexOf('=');
    overrides[setting.slice(0, at)] = setting.slice(at + 1);
  }
  return overrides;
}

/** Rescales a mean or std to pixels from 0 to 255. `unit` is the pixel value that the source maps to 1. */
export function scalePixels(values: readonly number[], unit = 255): number[] {
  return values.map((value) => Number((value * unit).toPrecision(10)));
}

/** The values are quoted, because an override is read as YAML and a pattern or a column's name is plain text. */
function labelOverrides(flags: LabelFlags): Record<string, string> {
  const { layout, unknownLabels, namePattern, cameraPattern, columns } = flags;
  // A numeric level becomes a number, and a level's name stays text.
  const classLevel = Number(flags.classLevel) || flags.classLevel;
  const imageRoot = flags.imageRoot && resolve(flags.imageRoot);
  const values = { layout, classLevel, unknownLabels, namePattern, cameraPattern, columns, imageRoot };
  const given = Object.entries(values).filter(([, value]) => value !== undefined);
  return Object.fromEntries(given.map(([key, value]) => [`data.${key}`, JSON.stringify(value)]));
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

/** Checks that the initial weights exist on this host. @throws UsageError */
export function assertHasInitialWeights({ model: { initialWeights } }: Recipe): void {
  if (initialWeights === null || isHubUrl(initialWeights) || existsSync(initialWeights)) return;
  throw new UsageError(
    `model.initialWeights: expected a weights file or a run's folder, found none at ${initialWeights}. ` +
      'Write a model on the Hugging Face Hub as hf://OWNER/NAME.',
  );
}

function assertHasData({ name, data, validation }: Recipe, flag: string | undefined): void {
  if (data.source === null) {
    throw new UsageError(`recipe ${name} names no data. Pass a folder or file of images with --data=PATH.`);
  }
  if (isMissing(data.source)) {
    const where = flag === undefined ? 'data.source' : '--data';
    throw new UsageError(`${where}: expected a folder or file of images, found nothing at ${flag ?? data.source}`);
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
  return source !== 'emoji' && !isS3Url(source) && !/\{\d+\.\.\d+\}/.test(source) && !existsSync(source);
}
