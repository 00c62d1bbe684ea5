import { checkpointFolder, listCheckpoints, readCheckpointState } from '@circlet/checkpoint';
import { quotedPath, UsageError } from '@circlet/common';
import { parseStoredRecipe, type Recipe, type WrittenRecipe } from '@circlet/recipe';
import { type ResumeChange, resumeChanges } from '@circlet/recipe/internal';
import { readStoredRecipe } from './effective-recipe.ts';
import type { ResumePoint } from './resume-point.ts';

/**
 * Lists the changes since a stored recipe, without the keys that `written` leaves to Circlet.
 * @param written - `recipe` before its `auto` values were resolved, whose results depend on the hardware.
 */
export function chosenChanges(stored: Recipe, recipe: Recipe, written: WrittenRecipe): ResumeChange[] {
  const isAutomatic: Readonly<Record<string, boolean>> = {
    'head.sharded': written.head.sharded === 'auto',
    precision: written.precision === 'auto',
    'collective.bf16Buckets.megabytes': written.collective.bf16Buckets === undefined,
  };
  return resumeChanges(stored, recipe).filter(({ key }) => isAutomatic[key] !== true);
}

/** Returns the recipe that a checkpoint was trained with, even if the run's recipe.yaml has been edited since. */
export async function savedRecipe(resume: ResumePoint): Promise<Recipe> {
  const stored = readStoredRecipe(resume.recipe);
  const isFolder = resume.checkpoint === checkpointFolder(resume.run);
  const path = isFolder ? (await listCheckpoints(resume.checkpoint)).at(-1)?.path : resume.checkpoint;
  // The workers report a damaged checkpoint, and fall back on an earlier one.
  const state = path === undefined ? null : await readCheckpointState(path).catch(() => null);
  if (state === null) return stored;
  const { model, head, ...saved } = parseStoredRecipe(state.recipe);
  // A checkpoint also has what its workers chose for their hardware.
  return {
    ...saved,
    model: { ...model, recompute: stored.model.recompute },
    head: { ...head, sharded: stored.head.sharded },
  };
}

/**
 * Returns a line for each rule that applies, with the changes that fall under it.
 * @throws UsageError if a rule refuses its change
 */
export function describeChanges(
  changes: readonly ResumeChange[],
  run: string,
): { readonly isWarning: boolean; readonly text: string }[] {
  const lines = [...new Set(changes.map(({ rule }) => rule))].map((rule) => ({
    rule,
    list: changes.flatMap((change) => (change.rule === rule ? change.text : [])).join(', '),
    effect: rule.effect.replace(/\bRUN(\/recipe\.yaml)?/g, (_, file = '') => quotedPath(`${run}${file}`)),
  }));
  const refusals = lines.filter(({ rule }) => rule.kind === 'refused');
  if (refusals.length > 0) {
    throw new UsageError(refusals.map(({ list, effect }) => `--resume cannot change ${list}. ${effect}`).join('\n'));
  }
  return lines.map(({ rule, list, effect }) => ({
    isWarning: rule.isWarning === true,
    text: `Changed on resuming: ${list}. ${effect}`,
  }));
}
