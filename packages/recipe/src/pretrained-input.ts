import type { Recipe } from './recipe.ts';

/** Returns the recipe with `validation.pretrainedInput` as the model's input, or null if it has no such key. */
export function withPretrainedInput(recipe: Recipe): Recipe | null {
  const { pretrainedInput, ...validation } = recipe.validation;
  if (pretrainedInput === undefined) return null;
  const { inputShape, ...framing } = pretrainedInput;
  const { cropFraction: _replaced, ...resize } = recipe.data.resize;
  const data = { ...recipe.data, resize: { ...resize, ...framing } };
  return { ...recipe, model: { ...recipe.model, inputShape }, data, validation };
}
