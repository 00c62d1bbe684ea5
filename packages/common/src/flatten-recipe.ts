import { isRecord } from './values.ts';

/**
 * Returns a recipe's values under the dotted keys that `--set` takes, such as `losses.0.gamma`. A list of numbers or
 * strings is one value. A null is listed only with `keepsNull`.
 */
export function flattenRecipe(
  recipe: unknown,
  { keepsNull = false }: { readonly keepsNull?: boolean } = {},
): Map<string, unknown> {
  const leavesOf = (value: unknown, path: readonly string[]): [key: string, value: unknown][] => {
    if (value === undefined || (value === null && !keepsNull)) return [];
    const isBranch = Array.isArray(value) ? value.some(isRecord) : isRecord(value);
    if (value === null || !isBranch) return [[path.join('.'), value]];
    return Object.entries(value).flatMap(([name, inner]) => leavesOf(inner, [...path, name]));
  };
  return new Map(leavesOf(recipe, []));
}
