import { readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { RecipeNotFoundError } from './errors.ts';
import { nearest } from './nearest.ts';

/** The built-in recipes. {@link paperNames} lists those that reproduce the paper's tables. */
export const presetNames: readonly string[] = [
  'emoji-quickstart',
  'face-r34',
  'face-r100',
  'face-small',
  'market-r18',
  'omniglot',
  'reid-r50',
  'retrieval',
  'photos-quickstart',
];

/** The paper's recipes are in this folder, and have it as a prefix. */
const PAPER = 'paper';

/** This path holds from both src/ and dist/. */
const folder = join(import.meta.dirname, '../recipes');

/** Returns the sorted names of the recipes for the paper's tables, such as `paper/table1-megaface-r100-circle`. */
export function paperNames(): readonly string[] {
  return readdirSync(join(folder, PAPER))
    .filter((file) => file.endsWith('.yaml'))
    .map((file) => `${PAPER}/${file.slice(0, -'.yaml'.length)}`)
    .sort();
}

/**
 * Returns the YAML text of a built-in recipe. Its comments give the source of each value.
 *
 * @throws RecipeNotFoundError (`CIRCLET_RECIPE_NOT_FOUND`)
 * @example
 * parseRecipe(presetText('face-r100')).model.depth; // => 100
 */
export function presetText(name: string): string {
  const paperPresets = paperNames();
  const all = [...presetNames, ...paperPresets];
  if (all.includes(name)) return readFileSync(join(folder, `${name}.yaml`), 'utf8');
  // The error lists the paper's many recipes only if the user asked for one of them.
  const isPaperName = name === PAPER || name.startsWith(`${PAPER}/`);
  const shown = isPaperName
    ? paperPresets
    : [...presetNames, `the ${paperPresets.length} that --recipe=${PAPER} lists`];
  throw new RecipeNotFoundError(name, shown, nearest(name, all));
}
