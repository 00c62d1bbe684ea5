import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { applyOverrides, parseRecipe, presetText, type Recipe } from '@circlet/recipe';
import type { Flags } from '../command-line.ts';

const shipped = (name: string): Recipe => parseRecipe(presetText(name));

/** There is one recipe for each family of network, and one more for ResNet50 with frozen batch norms. */
const RECIPES: Readonly<Record<string, () => Recipe>> = {
  // Its batch of 512 is meant for eight GPUs.
  iresnet: () => applyOverrides(shipped('face-r100'), { 'batch.global': 64 }),
  resnet50: () => shipped('paper/table4-market-r50-circle'),
  retrieval: () => shipped('retrieval'),
  pcb: () => shipped('paper/table4-market-pcb-softmax'),
  mgn: () => shipped('paper/table4-market-mgn-circle'),
  'bn-inception': () => shipped('paper/table5-cub-circle'),
  vit: () => parseRecipe(readFileSync(join(import.meta.dirname, '../../src/recipes/vit.yaml'), 'utf8')),
};

/** The heads have Market-1501's classes. */
export const NUM_CLASSES = 751;

export const RECIPES_HELP: string = `some of ${Object.keys(RECIPES).join(', ')} (default: all)`;

/** Returns the recipes that `--recipes` names, without their pretrained weights. */
export function chosenRecipes(flags: Flags): Map<string, Recipe> {
  const recipes = new Map<string, Recipe>();
  for (const name of flags.text('recipes')?.split(',') ?? Object.keys(RECIPES)) {
    const recipe = RECIPES[name]?.();
    if (recipe === undefined) flags.problems.push(`--recipes does not know ${name}`);
    else recipes.set(name, applyOverrides(recipe, { 'model.initialWeights': null, 'model.pretrainedOn': null }));
  }
  return recipes;
}
