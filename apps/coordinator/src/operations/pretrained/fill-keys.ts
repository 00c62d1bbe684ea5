// Fills the keys that a recipe leaves out from a pretrained model, and reports those that contradict it.
import { isRecord } from '@circlet/common';
import { isDeepEqual } from '@circlet/common/internal/realms';
import { formatRecipe, overrideWritten, pretrainedTrunk, type WrittenRecipe } from '@circlet/recipe';
import { flagValues, type RecipeFlags } from '../../cluster/settings/recipe-overrides.ts';
import { writtenRecipeOf } from '../../cluster/settings/effective-recipe.ts';
import { cropNote, keepsWholePicture } from '../../cluster/settings/framing.ts';
import type { Preprocessing } from './preprocessing.ts';
import type { PretrainedModel, PretrainedOptions } from './pretrained-model.ts';

export type Mapping = Readonly<Record<string, unknown>>;
type IsSame<T> = (a: T, b: T) => boolean;

/** Means and standard deviations within this many grey levels count as equal, so that rounded values get no warning. */
const PIXEL_TOLERANCE = 0.5;

/** Fills in the architecture and preprocessing that the recipe leaves open from the pretrained model's configuration. */
export function filledRecipe(
  userYaml: Mapping,
  flags: RecipeFlags,
  pretrained: PretrainedModel,
  resumedFile: string | undefined,
): WrittenRecipe {
  const [model, data] = [mappingOf(userYaml['model']), mappingOf(userYaml['data'])];
  const overrides = flagValues(flags);
  const { architecture, preprocessing } = pretrained;
  // If the recipe names a backbone, only a ViT takes options from the weights. A ResNet's stride is a free choice.
  const backbone = overrides['model.backbone'] ?? model['backbone'];
  const network =
    backbone === undefined ? architecture : { backbone, vit: backbone === 'vit' ? architecture?.vit : undefined };
  const fillWithResize = (resize: object): WrittenRecipe => {
    const filledYaml = {
      ...userYaml,
      model: merged({ ...network, inputShape: preprocessing?.inputShape }, model),
      data: merged({ resize, normalization: preprocessing?.normalization }, userYaml['data'] ?? {}),
    };
    const parsedRecipe = writtenRecipeOf(formatRecipe(filledYaml as unknown as WrittenRecipe), flags, resumedFile);
    return overrideWritten(parsedRecipe, { 'model.initialWeights': pretrained.source });
  };

  const userSetsResize = (key: string): boolean =>
    key in mappingOf(data['resize']) || `data.resize.${key}` in overrides;
  // Decoding at a reduced scale changes the pixels slightly, so it is not added if the user has chosen a kernel.
  const shrinkOnLoad = userSetsResize('kernel') ? undefined : preprocessing?.resize.shrinkOnLoad;
  const withoutCrop = fillWithResize({ kernel: preprocessing?.resize.kernel, shrinkOnLoad });
  if (preprocessing === null || userSetsResize('fit') || userSetsResize('cropFraction')) return withoutCrop;
  // The weights' crop suits only their aspect ratio: a 256×128 person is not cropped like a 224×224 photo.
  // Only a filled recipe has the final input size, so the crop is added in a second pass.
  if (!hasAspectRatioOf(preprocessing, withoutCrop)) return withoutCrop;
  return fillWithResize({ ...preprocessing.resize, shrinkOnLoad });
}

/** Fills in only the keys of `data.normalization` that the recipe leaves open. */
export function withNormalization(
  userYaml: Mapping,
  flags: RecipeFlags,
  normalization: Preprocessing['normalization'],
  resumedFile: string | undefined,
): WrittenRecipe {
  const filledYaml = { ...userYaml, data: merged({ normalization }, userYaml['data'] ?? {}) };
  return writtenRecipeOf(formatRecipe(filledYaml as unknown as WrittenRecipe), flags, resumedFile);
}

export function warnOfContradictions(
  source: string,
  differences: readonly string[],
  log: PretrainedOptions['log'],
): void {
  if (differences.length === 0) return;
  log(
    'warn',
    `The recipe contradicts ${source}: ${differences.join('; ')}. The recipe's values are used. Remove these keys to take those of the weights.`,
  );
}

/** Warns where the recipe's backbone or preprocessing differs from what the pretrained weights expect. */
export function reportDifferences(
  { source, architecture, preprocessing }: PretrainedModel,
  recipe: WrittenRecipe,
  log: PretrainedOptions['log'],
): void {
  const { model, data } = recipe;
  const warn = (text: string): void => log('warn', text);
  if (architecture !== null && architecture.backbone !== pretrainedTrunk(model.backbone)) {
    warn(
      `${source} is a ${architecture.backbone}, but the recipe has model.backbone ${model.backbone}. Remove the network's keys from the recipe to take them from the weights.`,
    );
  }
  if (preprocessing === null) {
    return warn(
      `${source} describes no preprocessing that Circlet can read. Check the recipe's data.normalization and data.resize against the model's documentation.`,
    );
  }
  warnOfContradictions(source, listDifferences(recipe, architecture, preprocessing), log);
  const crop = cropNote(data.resize, model.inputShape);
  if (crop !== null) log('note', crop);
  const inRecipe = model.inputShape.slice(0, 2).join('×');
  const inWeights = preprocessing.inputShape.slice(0, 2).join('×');
  if (inRecipe !== inWeights)
    log('note', `The weights were trained on images of ${inWeights} pixels, and this recipe uses ${inRecipe}.`);
}

function listDifferences(
  recipe: WrittenRecipe,
  architecture: PretrainedModel['architecture'],
  preprocessing: Preprocessing,
): string[] {
  const { model, data } = recipe;
  const { resize, normalization } = preprocessing;
  const differences: string[] = [];
  if (architecture?.vit !== undefined && model.backbone === 'vit') {
    const epsilon = model.vit?.layerNormEpsilon ?? 1e-6;
    differences.push(...difference('model.vit.layerNormEpsilon', epsilon, architecture.vit.layerNormEpsilon));
  }
  differences.push(
    ...normalizationDifferences(recipe, normalization),
    ...difference('data.resize.kernel', data.resize.kernel, resize.kernel, (a, b) => filterOf(a) === filterOf(b)),
  );
  // Showing the network the whole picture is a free choice, and only another crop is likely to be a mistake.
  if (hasAspectRatioOf(preprocessing, recipe) && !keepsWholePicture(data.resize)) {
    differences.push(
      ...difference('data.resize.fit', data.resize.fit, resize.fit),
      ...difference('data.resize.cropFraction', data.resize.cropFraction ?? 1, resize.cropFraction ?? 1),
    );
  }
  return differences;
}

export function normalizationDifferences({ data }: WrittenRecipe, expected: Preprocessing['normalization']): string[] {
  const { mean, deviation, bgr = false } = data.normalization;
  return [
    ...difference('data.normalization.mean', mean, expected.mean, isNear),
    ...difference('data.normalization.deviation', deviation, expected.deviation, isNear),
    ...difference('data.normalization.bgr', bgr, expected.bgr ?? false),
  ];
}

/** Describes a key whose value is not the expected one. The list is empty if it is. */
function difference<T>(key: string, actual: T, expected: T, isSame: IsSame<T> = isDeepEqual): string[] {
  return isSame(actual, expected) ? [] : [`${key} is ${JSON.stringify(actual)} instead of ${JSON.stringify(expected)}`];
}

function hasAspectRatioOf({ inputShape: [height, width] }: Preprocessing, { model }: WrittenRecipe): boolean {
  return model.inputShape[0] * width === model.inputShape[1] * height;
}

/** A list of one value stands for all three channels. */
function isNear(a: readonly number[], b: readonly number[]): boolean {
  return [0, 1, 2].every(
    (channel) => Math.abs((a[channel] ?? a[0] ?? 0) - (b[channel] ?? b[0] ?? 0)) <= PIXEL_TOLERANCE,
  );
}

/** `cubic` and `pil-bicubic` are two implementations of one filter. */
function filterOf(kernel: string): string | undefined {
  return /linear|cubic|lanczos/.exec(kernel)?.[0];
}

export function mappingOf(value: unknown): Mapping {
  return isRecord(value) ? value : {};
}

/** Fills the keys that `written` lacks, at every depth. A written value of the wrong type stays, for the schema to report. */
function merged(defaults: unknown, written: unknown): unknown {
  if (written === undefined) return defaults;
  if (!isRecord(defaults) || !isRecord(written)) return written;
  const keys = new Set([...Object.keys(defaults), ...Object.keys(written)]);
  return Object.fromEntries([...keys].map((key) => [key, merged(defaults[key], written[key])]));
}
