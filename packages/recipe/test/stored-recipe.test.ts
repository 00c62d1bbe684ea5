import { describe, expect, it } from 'vitest';
import { formatRecipe, parseRecipe, parseStoredRecipe, presetText } from '../src/index.ts';

describe('data.readerVersion', () => {
  const withoutVersion = presetText('emoji-quickstart');

  it("is the newest in a user's recipe and stays so once the recipe is stored", () => {
    const recipe = parseRecipe(withoutVersion);
    expect(recipe.data.readerVersion).toBe(6);
    expect(parseStoredRecipe(formatRecipe(recipe))).toEqual(recipe);
  });

  it('is 1 in a stored recipe that lacks the key, and stays so when it is stored again', () => {
    const recipe = parseStoredRecipe(withoutVersion);
    expect(recipe.data.readerVersion).toBe(1);
    expect(parseStoredRecipe(formatRecipe(recipe))).toEqual(recipe);
  });
});
