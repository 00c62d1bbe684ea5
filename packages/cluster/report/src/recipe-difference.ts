import { flattenRecipe } from '@circlet/common/internal';

/** A recipe key whose value differs between runs, with each run's value. */
export interface Difference {
  readonly key: string;
  /** The values as JSON, with null where a run lacks the key. */
  readonly values: readonly (string | null)[];
}

/** Lists the dotted keys in which recipes differ. A list of scalars counts as one value. */
export function recipeDifference(recipes: readonly unknown[]): readonly Difference[] {
  const flat = recipes.map((recipe) => flattenRecipe(recipe, { keepsNull: true }));
  const keys = [...new Set(flat.flatMap((values) => [...values.keys()]))];
  return keys
    .map((key) => ({ key, values: flat.map((values) => JSON.stringify(values.get(key)) ?? null) }))
    .filter(({ values }) => new Set(values).size > 1);
}
