// Turns flags into overrides of a recipe's dotted keys. `--lr=0.1` becomes `{ 'optimizer.learningRate': 0.1 }`.
import { resolve } from 'node:path';
import { expandHome, UsageError } from '@circlet/common';
import type { LabelFlags } from '@circlet/data';
import { type OverrideValue, overrideWritten, valuesByKey, type WrittenRecipe } from '@circlet/recipe';
import { hubUrlOf } from '@circlet/storage';
import { absoluteSource } from './data-flags.ts';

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

/** Applies the flags and expands `~` in paths. --batch-size comes last, because it depends on the final sampler. */
export function withFlags(recipe: WrittenRecipe, flags: RecipeFlags): WrittenRecipe {
  const overridden = overrideWritten(recipe, overridesOf(flags));
  return overrideWritten(overridden, { ...homeOverrides(overridden), ...batchOverrides(overridden, flags.batchSize) });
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
    const key = setting.slice(0, at);
    // Overrides apply in order, so a repeated key moves to the end. What was set inside its earlier value goes with that.
    const isReplaced = (other: string): boolean => other.startsWith(key) && /^(?:$|[.[])/.test(other.slice(key.length));
    if (Object.hasOwn(overrides, key))
      for (const other of Object.keys(overrides).filter(isReplaced)) Reflect.deleteProperty(overrides, other);
    overrides[key] = setting.slice(at + 1);
  }
  // Whoever asks for random weights gets a model that was pretrained on nothing.
  if (overrides['model.initialWeights'] === 'null') overrides['model.pretrainedOn'] ??= 'null';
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

function homeOverrides({ data, model, validation }: WrittenRecipe): Record<string, string> {
  const overrides: Record<string, string> = {};
  const expand = (key: string, path: string | null | undefined): void => {
    if (path?.startsWith('~') === true) overrides[key] = expandHome(path);
  };
  expand('data.source', data.source);
  data.more?.forEach(({ source }, index) => expand(`data.more.${index}.source`, source));
  validation.verification?.forEach(({ source, pairs }, index) => {
    expand(`validation.verification.${index}.source`, source);
    expand(`validation.verification.${index}.pairs`, pairs);
  });
  expand('data.imageRoot', data.imageRoot);
  expand('model.initialWeights', model.initialWeights);
  return overrides;
}

/** Applies --batch-size. A sampler of P classes × K images keeps its K and changes P. @throws UsageError */
function batchOverrides({ data: { sampler } }: WrittenRecipe, global: number | undefined): Record<string, number> {
  if (global === undefined) return {};
  if (typeof sampler === 'string') return { 'batch.global': global };
  const { K } = sampler;
  // Batch norm would subtract from a batch of one class what tells that class apart.
  if (global % K !== 0 || global === K) {
    throw new UsageError(
      `--batch-size: the sampler draws ${K} images of each class (data.sampler.K), so the batch size must be a multiple of ${K} with two classes or more, such as --batch-size=${K * Math.max(2, Math.round(global / K))} (or change that key)`,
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
