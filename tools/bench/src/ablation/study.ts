import { applyOverrides, type OverrideValue, parseRecipe, presetText, type Recipe } from '@circlet/recipe';

export type Overrides = Readonly<Record<string, OverrideValue>>;

export interface Variant {
  readonly recipe: Recipe;
  /** The variant starts from the network that this recipe trains on other identities. */
  readonly pretraining?: Recipe;
  /** Whether the variant trains on the Grocery Store data set, and not on Market-1501. */
  readonly usesGroceries?: boolean;
}

/** Variants of built-in recipes that are compared with each other, or with their controls. */
export interface Study {
  readonly variants: Readonly<Record<string, Variant>>;
  /** The number of Market-1501's identities that a variant trains on. */
  readonly numIdentities: number;
  /** Whether each variant also runs with a learning rate of 0. */
  readonly hasControls?: boolean;
  /** Returns the changes that are tried on a variant before it is reported. Every variant gets equally many. */
  readonly trials?: (variant: string) => Readonly<Record<string, Overrides>>;
}

export function builtIn(name: string, overrides: Overrides = {}): Recipe {
  return applyOverrides(parseRecipe(presetText(name)), overrides);
}

export function variantsOf(recipe: Recipe, changes: Readonly<Record<string, Overrides>>): Study['variants'] {
  return Object.fromEntries(
    Object.entries(changes).map(([name, overrides]) => [name, { recipe: applyOverrides(recipe, overrides) }]),
  );
}

/** Only batch norm's running statistics change in a control, and 40 steps replace 98.5% of them at a momentum of 0.1. */
export function controlOf(recipe: Recipe): Recipe {
  const maxSteps = recipe.model.batchNorm === 'frozen' ? 1 : 40;
  // A recipe's rate must be positive. An update at this rate is lost in float32's rounding.
  return applyOverrides(recipe, { 'optimizer.learningRate': 1e-30, maxSteps });
}
