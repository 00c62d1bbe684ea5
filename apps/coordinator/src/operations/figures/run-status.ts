import { existsSync, readdirSync, statSync } from 'node:fs';
import { join } from 'node:path';
import { CIRCLET_VERSION, UsageError } from '@circlet/common';
import { applyOverrides, type Recipe } from '@circlet/recipe';
import { recipeDifference } from '@circlet/report';
import { readState } from '../../cluster/failover/state-file.ts';
import { hostProcessTree } from '../../cluster/processes/process-tree.ts';
import { readStoredReport } from '../../cluster/report/run-files-format.ts';
import { STATE_FILE_NAME } from '../../cluster/run-folder/file-names.ts';
import { readStoredRecipe } from '../../cluster/settings/effective-recipe.ts';
import { withRunDefaults } from '../../cluster/settings/run-defaults.ts';
import { StateVersionError } from '../../errors.ts';

/**
 * The status of a run that `circlet figures` trains to redraw the paper's plots. `kept` means finished. An unfinished
 * run is `training` while its workers are alive, even if their command was killed, and `begun` otherwise.
 */
export type RunStatus = 'absent' | 'begun' | 'training' | 'kept';

/**
 * Returns how far the run in a folder has got.
 *
 * @throws UsageError when the folder holds other files or a run of another recipe, which are never overwritten
 */
export function runStatusOf(folder: string, recipe: Recipe): RunStatus {
  if (!existsSync(folder) || readdirSync(folder).length === 0) return 'absent';
  const path = join(folder, 'recipe.yaml');
  if (!existsSync(path)) {
    throw new UsageError(`--out: ${folder} holds other files than a run's. Choose another folder.`);
  }
  const [stored, asked] = [withValueRange(readStoredRecipe(path)), withValueRange(recipe)];
  const [difference] = recipeDifference([stored, withRunDefaults(asked, stored)]);
  if (difference !== undefined) {
    const [before, now] = difference.values.map((value) => value ?? 'nothing');
    throw new UsageError(
      `--out: the run in ${folder} was trained with ${difference.key} ${before}, ` +
        `but this command asks for ${now}. Use the same value, or choose another folder.`,
    );
  }
  if (readStoredReport(join(folder, 'report.json'))?.complete === true) return 'kept';
  return isTraining(folder) ? 'training' : 'begun';
}

/** A new run gets the value range `auto` if its recipe names none, and a stored run may lack the key. */
function withValueRange(recipe: Recipe): Recipe {
  return applyOverrides(recipe, { 'data.resize.valueRange': recipe.data.resize.valueRange ?? 'auto' });
}

/** Returns the recipe of a run with Circle loss that an earlier command has left in `out`. */
export function recipeOfAnyRun(out: string): Recipe | null {
  const names = existsSync(out) && statSync(out).isDirectory() ? readdirSync(out) : [];
  const path = names
    .filter((name) => /^(pair|class)-circle-gamma/.test(name))
    .map((name) => join(out, name, 'recipe.yaml'))
    .find(existsSync);
  return path === undefined ? null : readStoredRecipe(path);
}

/** Returns whether the run's workers are alive, using the state file that its coordinator keeps until the end. */
function isTraining(folder: string): boolean {
  if (!readdirSync(folder).some((name) => STATE_FILE_NAME.test(name))) return false;
  try {
    const { state } = readState(folder, CIRCLET_VERSION);
    const tree = hostProcessTree();
    return state.processes.some((worker) => tree.isAlive(worker));
  } catch (error) {
    // A killed run of another release must still resume. If that run does train, its folder's lock refuses the resume.
    if (error instanceof StateVersionError) return false;
    throw error;
  }
}
