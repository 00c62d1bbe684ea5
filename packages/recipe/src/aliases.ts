import { isRecord } from '@circlet/common';
import { isDeepEqual } from '@circlet/common/internal/realms';
import { RecipeInvalidError } from './errors.ts';

/** Common names that a user may write in a recipe in place of a key. Parsing leaves only the key. */
export const ALIASES: readonly { section: readonly string[]; alias: string; key: string }[] = [
  { section: ['batch'], alias: 'microBatchSize', key: 'shardSize' },
  { section: [], alias: 'ema', key: 'movingAverage' },
  { section: ['data', 'normalization'], alias: 'std', key: 'deviation' },
];

/** Copies an unvalidated recipe with each alias replaced by its key. @throws RecipeInvalidError if the two differ */
export function resolveAliases(document: unknown): unknown {
  const resolved = structuredClone(document);
  for (const { section, alias, key } of ALIASES) {
    const mapping = section.reduce((outer, name) => (isRecord(outer) ? outer[name] : undefined), resolved);
    if (!isRecord(mapping) || !Object.hasOwn(mapping, alias)) continue;
    const [aliasPath, keyPath] = [[...section, alias].join('.'), [...section, key].join('.')];
    if (Object.hasOwn(mapping, key)) assertSameValue([aliasPath, mapping[alias]], [keyPath, mapping[key]]);
    mapping[key] = mapping[alias];
    Reflect.deleteProperty(mapping, alias);
  }
  return resolved;
}

/** Replaces an alias in a dotted key: `ema.decay` becomes `movingAverage.decay`. */
export function resolveAliasInKey(dottedKey: string): string {
  for (const { section, alias, key } of ALIASES) {
    const prefix = [...section, alias].join('.');
    if (`${dottedKey}.`.startsWith(`${prefix}.`)) return [...section, key].join('.') + dottedKey.slice(prefix.length);
  }
  return dottedKey;
}

type Setting = readonly [dottedKey: string, value: unknown];

/** @throws RecipeInvalidError unless two spellings of one key have the same value */
export function assertSameValue([key, value]: Setting, [otherKey, otherValue]: Setting): void {
  if (isDeepEqual(value, otherValue)) return;
  throw new RecipeInvalidError([
    `${key} is ${JSON.stringify(value)} and ${otherKey} is ${JSON.stringify(otherValue)}, but they are two names for one key; remove one of them`,
  ]);
}
