import { isRecord } from './values.ts';

/**
 * Returns a recipe's values under the dotted keys that `--set` takes, such as `losses.0.gamma`. A list of numbers or
 * strings is one value. Keys that are left out or null are not listed.
 */
export function flattenRecipe(recipe: unknown): Map<string, unknown> {
  const leavesOf = (value: unknown, path: readonly string[]): [key: string, value: unknown][] => {
    if (value == null) return [];
    const isBranch = Array.isArray(value) ? value.some(isRecord) : isRecord(value);
    if (!isBranch) return [[path.join('.'), value]];
    return Object.entries(value).flatMap(([name, inner]) => leavesOf(inner, [...path, name]));
  };
  return new Map(leavesOf(recipe, []));
}
