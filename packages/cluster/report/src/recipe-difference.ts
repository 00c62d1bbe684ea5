/** A recipe key whose value differs between runs, with each run's value. */
export interface Difference {
  readonly key: string;
  /** The values as JSON, with null where a run lacks the key. */
  readonly values: readonly (string | null)[];
}

/** Lists the dotted keys in which recipes differ. A list of scalars counts as one value. */
export function recipeDifference(recipes: readonly unknown[]): readonly Difference[] {
  const flat = recipes.map((recipe) => new Map(leaves(recipe, '')));
  const keys = [...new Set(flat.flatMap((values) => [...values.keys()]))];
  return keys
    .map((key) => ({ key, values: flat.map((values) => values.get(key) ?? null) }))
    .filter(({ values }) => new Set(values).size > 1);
}

function leaves(value: unknown, path: string): (readonly [key: string, value: string])[] {
  const isList = Array.isArray(value);
  const isBranch = typeof value === 'object' && value !== null && (!isList || value.some((entry) => isObject(entry)));
  if (!isBranch) return [[path, JSON.stringify(value) ?? 'null']];
  const prefix = path === '' ? '' : `${path}.`;
  return Object.entries(value).flatMap(([key, entry]) => leaves(entry, isList ? `${path}[${key}]` : prefix + key));
}

function isObject(value: unknown): boolean {
  return typeof value === 'object' && value !== null;
}
