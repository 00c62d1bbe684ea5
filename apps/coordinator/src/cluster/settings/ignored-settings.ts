// Finds the flags and the keys of a recipe that a user has set, but that the run does not follow. They get warnings
// instead of errors, because scripts and stored recipes contain them.
import { isRecord } from '@circlet/common';
import { isDeepEqual } from '@circlet/common/internal/realms';
import { ignoredKeys, readYaml, type Recipe, valuesByKey } from '@circlet/recipe';
import { flagValues, type KeyValues, type RecipeFlags, scalePixels } from './recipe-overrides.ts';
import { readRecipe } from './effective-recipe.ts';
import type { FaceFlags } from './face-detector.ts';

/**
 * Returns the recipe keys that the user has set, with their values.
 * @param ownRecipe - The YAML of the user's own recipe, or null if Circlet supplied the recipe.
 */
export function userValuesOf(flags: RecipeFlags, ownRecipe: string | null): KeyValues {
  const document = ownRecipe === null ? null : readYaml(ownRecipe);
  const inRecipe = isRecord(document) ? withoutPrintedDefaults(valuesByKey(document)) : {};
  return { ...inRecipe, ...flagValues(flags) };
}

/** A recipe that Circlet has printed or stored lists every key of `collective`, so a default there is not a choice. */
function withoutPrintedDefaults(values: KeyValues): KeyValues {
  // This preset sets no key of `collective`.
  const defaults = valuesByKey({ collective: readRecipe('retrieval').collective });
  const listsEveryKey = Object.keys(defaults).every((key) => key in values);
  if (!listsEveryKey) return values;
  return Object.fromEntries(Object.entries(values).filter(([key, value]) => value !== defaults[key]));
}

/** Returns a warning for each key that the user has set, and that has no effect in the final recipe. */
export function ignoredKeyWarnings(userValues: KeyValues, recipe: Recipe): string[] {
  const { bf16Buckets, bucketMegabytes, wire } = recipe.collective;
  const ignored = ignoredKeys(recipe);
  // `bf16Buckets` all-reduces gradients in bfloat16, and overrides the general dtype and bucket size.
  if (bf16Buckets != null) {
    const needs = 'collective.bf16Buckets: null';
    if (wire === 'fp32') ignored.push({ key: 'collective.wire', needs });
    if (bucketMegabytes !== bf16Buckets.megabytes) ignored.push({ key: 'collective.bucketMegabytes', needs });
  }
  return ignored
    .filter(({ key }) => Object.keys(userValues).some((userKey) => isWithin(userKey, key)))
    .map(({ key, needs }) => `${key} has no effect, because it needs ${needs}.`);
}

/** Returns a warning for each flag or `--set` that loses against another one, or against the resumed run. */
export function conflictWarnings({ set = [], ...flags }: RecipeFlags & FaceFlags, recipe: Recipe): string[] {
  const setValues = flagValues({ set });
  const warnings: string[] = [];
  for (const [option, value] of Object.entries(flags)) {
    // The keys of --unlabeled are only defaults, which --set may change.
    if (option === 'unlabeled') continue;
    const valuesOfFlag = flagValues({ [option]: value } as RecipeFlags);
    const conflict = Object.keys(valuesOfFlag).find((key) => {
      const isSet = Object.keys(setValues).some((setKey) => isWithin(key, setKey));
      return isSet && !isDeepEqual(setValues[key], valuesOfFlag[key]);
    });
    const flag = `--${option.replace(/[A-Z]/g, '-$&').toLowerCase()}`;
    if (conflict !== undefined) warnings.push(`${flag} and --set both set ${conflict}, and --set wins. Pass only one.`);
  }
  if (flags.batchSize !== undefined) {
    const used = valuesByKey({ batch: recipe.batch, data: { sampler: recipe.data.sampler } });
    for (const key of ['batch.global', 'data.sampler.P']) {
      if (!(key in setValues) || setValues[key] === used[key]) continue;
      warnings.push(`--batch-size and --set both set ${key}, and --batch-size wins. Pass only one.`);
    }
  }
  if (flags.faces === false && recipe.data.faces === true) {
    warnings.push('faces: false has no effect, because a detector is named or the resumed run aligns faces.');
  }
  if (flags.bgr === false && recipe.data.normalization.bgr === true && !('data.normalization.bgr' in setValues)) {
    warnings.push('bgr: false has no effect, because the resumed run takes BGR images.');
  }
  return warnings;
}

/** Warns of an EMA that omits `warmup` or `buffers`. Both default to false, so that stored recipes keep their meaning. */
export function emaWarnings({ movingAverage }: Recipe): string[] {
  if (movingAverage === null) return [];
  const omitted = (['warmup', 'buffers'] as const).filter((key) => movingAverage[key] === undefined);
  if (omitted.length === 0) return [];
  // Users write `movingAverage` as `ema` in a recipe.
  const keys = omitted.map((key) => `ema.${key}`).join(' and ');
  return [
    `Without ${keys}, the EMA can give a far worse model than the trained weights. ` +
      `Set ${keys} to true, or to false to keep this behaviour without a warning.`,
  ];
}

/** Warns of a mean or deviation that the user seems to have written for pixels from 0 to 1, as torchvision takes them. */
export function normalizationWarnings(userValues: KeyValues, { data: { normalization } }: Recipe): string[] {
  return (['mean', 'deviation'] as const).flatMap((name) => {
    const [key, values] = [`data.normalization.${name}`, normalization[name]];
    const isSet = Object.keys(userValues).some((userKey) => isWithin(userKey, key));
    // A mean of 0 and a deviation of 1 leave the pixels as they are, which some networks expect.
    const isFraction = values.every((value) => Math.abs(value) <= 1) && !values.every(Number.isInteger);
    if (!isSet || !isFraction) return [];
    return `${key} is [${values.join(', ')}], but a recipe's values are for pixels from 0 to 255. If you meant pixels from 0 to 1, as in torchvision, set it to [${scalePixels(values).join(', ')}].`;
  });
}

/** Tells whether a dotted key is `outerKey` itself or lies inside it. */
function isWithin(key: string, outerKey: string): boolean {
  return `${key}.`.startsWith(`${outerKey}.`);
}
