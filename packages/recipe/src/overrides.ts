import { BUILT_IN_BACKBONES } from '@circlet/backbone/built-ins';
import { assertSameValue, resolveAliasInKey } from './aliases.ts';
import { RecipeInvalidError } from './errors.ts';
import { isTextAt, keysAt } from './json-schema.ts';
import { nearest } from './nearest.ts';
import { checkSchema, settleRecipe } from './parse.ts';
import { type Recipe, type WrittenRecipe } from './recipe.ts';
import { suggestKey } from './suggest-key.ts';
import { readYaml } from './yaml.ts';

/**
 * Strings are read as YAML, as they come from a command line: `'64'` is the number 64, `'null'` is null. For a key that takes free
 * text, such as a path, a string is taken literally unless it is empty, `null` or in quotes.
 */
export type OverrideValue = string | number | boolean | null | readonly OverrideValue[] | OverrideRecord;

interface OverrideRecord {
  readonly [key: string]: OverrideValue;
}

/**
 * Returns a copy of a recipe with some values replaced, as `--set` does, and validates it again.
 *
 * @param overrides - Values by dotted key, with numbers for list entries. A mapping replaces the whole mapping, and a new `kind`
 *   drops the keys that only the old kind has. Another built-in backbone drops an IResNet's `depth`.
 * @param auto - The precision that `precision: auto` resolves to on this hardware.
 * @throws RecipeInvalidError (`CIRCLET_RECIPE_INVALID`) that lists all problems
 * @example
 * const recipe = applyOverrides(parseRecipe(presetText('face-r100')), { epochs: 5, 'losses.0.gamma': 128 });
 * recipe.epochs; // => 5
 */
export function applyOverrides(
  recipe: WrittenRecipe,
  overrides: Readonly<Record<string, OverrideValue>>,
  auto: Recipe['precision'] = 'fp32',
): Recipe {
  return settleRecipe(overrideWritten(recipe, overrides), auto);
}

/** These keys state one setting in two units, so an override of one replaces the recipe's value of the other. */
const SAME_SETTING: ReadonlyMap<string, string> = new Map([
  ['schedule.warmupSteps', 'warmupEpochs'],
  ['schedule.warmupEpochs', 'warmupSteps'],
]);

/** Works like {@link applyOverrides}, but leaves every `auto` unresolved and skips checks across several keys. */
export function overrideWritten(
  recipe: WrittenRecipe,
  overrides: Readonly<Record<string, OverrideValue>>,
): WrittenRecipe {
  const document = structuredClone(recipe) as unknown as Record<string, unknown>;
  const problems: string[] = [];
  const overriddenKeys = new Set(Object.keys(overrides).map((key) => pathOf(key).join('.')));
  // This maps each key, with its alias resolved, to the spelling and the value of its latest override.
  const applied = new Map<string, readonly [spelling: string, value: unknown]>();
  for (const [key, value] of Object.entries(overrides)) {
    const spelling = pathOf(key).join('.');
    const path = pathOf(resolveAliasInKey(spelling));
    const [parent, leafKey = ''] = [path.slice(0, -1), path.at(-1)];
    const container = containerAt(document, parent);
    if (container === undefined || !isSettable(container, String(leafKey))) {
      problems.push(`${key}: the recipe has no such key${hintFor(path)}`);
      continue;
    }
    const parsed = typeof value === 'string' ? parseValue(value, path) : value;
    container[leafKey] = parsed;
    // A key and its alias may both be set only to the same value.
    const earlier = applied.get(path.join('.'));
    if (earlier !== undefined && earlier[0] /* its spelling */ !== spelling)
      assertSameValue(earlier, [spelling, parsed]);
    applied.set(path.join('.'), [spelling, parsed]);
    if (leafKey === 'kind') dropKeysOfOtherKinds(container, parent, overriddenKeys);
    const replaced = SAME_SETTING.get(path.join('.'));
    if (replaced !== undefined && !overriddenKeys.has([...parent, replaced].join('.'))) container[replaced] = 0;
  }
  if (problems.length > 0) throw new RecipeInvalidError(problems);
  if (recipe.model.backbone === 'iresnet' && overriddenKeys.has('model.backbone') && !overriddenKeys.has('model.depth'))
    dropDepthOfIResNet(document['model'] as Record<string, unknown>);
  return checkSchema(document);
}

/**
 * Returns the values that overrides set, parsed but not validated, by dotted key and with aliases resolved. A mapping or
 * a list also gives a key for each of its entries, so that every spelling of an override can be looked up in one way.
 */
export function valuesByKey(overrides: Readonly<Record<string, unknown>>): Record<string, unknown> {
  const values = new Map<string, unknown>();
  const add = (key: string, value: unknown): void => {
    values.set(resolveAliasInKey(key), value);
    if (typeof value !== 'object' || value === null) return;
    for (const [name, inner] of Object.entries(value)) add(`${key}.${name}`, inner);
  };
  for (const [key, value] of Object.entries(overrides)) {
    const path = pathOf(key);
    add(path.join('.'), typeof value === 'string' ? parseValue(value, path) : value);
  }
  return Object.fromEntries(values);
}

type Path = readonly (string | number)[];

/** Reads `losses.0.gamma`, and `losses[0].gamma` as messages spell it. */
function pathOf(key: string): Path {
  const parts = key.replace(/\[(\d+)\]/g, '.$1').split('.');
  return parts.map((part) => (/^\d{1,9}$/.test(part) ? Number(part) : part));
}

/** Returns the mapping or list at a path, and creates missing mappings that the schema allows. Only own keys count. */
function containerAt(document: Record<string, unknown>, path: Path): Record<string, unknown> | undefined {
  let container = document;
  for (const [depth, part] of path.entries()) {
    const isOwn = Object.hasOwn(container, part);
    if (!isOwn && (typeof part === 'number' || Array.isArray(container))) return undefined;
    if (!isOwn || typeof container[part] !== 'object' || container[part] === null) {
      if (keysAt(path.slice(0, depth + 1)).size === 0) return undefined;
      container[part] = {};
    }
    container = container[part] as Record<string, unknown>;
  }
  return container;
}

/** For example, changing the optimizer's `kind` from sgd to adam drops `momentum`, unless an override sets it. */
function dropKeysOfOtherKinds(mapping: Record<string, unknown>, path: Path, overriddenKeys: ReadonlySet<string>): void {
  const kind = mapping['kind'];
  if (typeof kind !== 'string') return;
  const [keysOfAnyKind, keysOfNewKind] = [keysAt(path), keysAt(path, kind)];
  for (const name of keysOfAnyKind.keys()) {
    const isKept = keysOfNewKind.has(name) || overriddenKeys.has([...path, name].join('.'));
    if (!isKept) Reflect.deleteProperty(mapping, name);
  }
}

/** Only an IResNet has a choice of depths. A ResNet keeps a depth that repeats its name, as stored runs have it. */
function dropDepthOfIResNet(model: Record<string, unknown>): void {
  const chosen = BUILT_IN_BACKBONES.find(({ name }) => name === model['backbone']);
  if (chosen === undefined || 'depth' in chosen.options || chosen.name === `resnet${String(model['depth'])}`) return;
  delete model['depth'];
}

/** Suggests a key for an unknown path. If no part of it is misspelled, a list index must be too large. */
function hintFor(path: Path): string {
  const corrected: (string | number)[] = [];
  for (const part of path) {
    const known = [...keysAt(corrected).keys()];
    const correctedPart = typeof part === 'number' ? part : nearest(part, known);
    if (correctedPart === undefined) break;
    corrected.push(correctedPart);
  }
  const key = corrected.join('.');
  if (key === path.join('.')) return path.some((part) => typeof part === 'number') ? '; the list is shorter' : '';
  const suggestion = corrected.length === path.length ? key : suggestKey(path);
  return suggestion === undefined ? '' : `; did you mean ${suggestion}?`;
}

/** An override cannot lengthen a list. A mapping takes any key here, and the schema checks it later. */
function isSettable(container: Record<string, unknown>, leafKey: string): boolean {
  if (Array.isArray(container)) return /^\d+$/.test(leafKey) && Object.hasOwn(container, leafKey);
  return leafKey !== '__proto__';
}

function parseValue(text: string, path: Path): unknown {
  if (isTextAt(path) && !/^(|null|".*"|'.*')$/s.test(text)) return text;
  try {
    return readYaml(text);
  } catch {
    return text; // not YAML, so a plain string: the schema judges it
  }
}
