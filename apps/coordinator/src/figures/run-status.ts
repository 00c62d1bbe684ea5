import { existsSync, readdirSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { CIRCLET_VERSION, readTextFile, UsageError } from '@circlet/common';
import { MAX_RECIPE_BYTES, parseStoredRecipe, type Recipe } from '@circlet/recipe';
import { recipeDifference } from '@circlet/report';
import { readState } from '../failover/state-file.ts';
import { hostProcessTree } from '../processes/process-tree.ts';
import { readStoredReport } from '../report/run-files-format.ts';
import { STATE_FILE_NAME } from '../run-folder/file-names.ts';

/** `kept`: it has been trained to its end. `begun`: it was not. `training`: it still is, by a command that was killed say. */
export type Standing = 'absent' | 'begun' | 'training' | 'kept';

/**
 * What there is of a run already.
 *
 * @throws UsageError where the folder holds a run of another recipe, or something else, of which nothing is overwritten
 */
export function standingOf(folder: string, recipe: Recipe): Standing {
  if (!existsSync(folder) || readdirSync(folder).length === 0) return 'absent';
  const path = join(folder, 'recipe.yaml');
  if (!existsSync(path)) {
    throw new UsageError(`--out: ${folder} holds other files than a run's. Choose another folder.`);
  }
  const stored = parseStoredRecipe(readTextFile('a recipe', path, MAX_RECIPE_BYTES));
  const [difference] = recipeDifference([stored, recipe]);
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

/** Whether workers of it are there: its coordinator's state is kept until it ends. */
function isTraining(folder: string): boolean {
  if (!readdirSync(folder).some((name) => STATE_FILE_NAME.test(name))) return false;
  const { state } = readState(folder, CIRCLET_VERSION);
  const tree = hostProcessTree(process.platform);
  return state.processes.some((worker) => tree.isAlive({ ...worker, name: 'worker' }));
}

/** Makes room for a training of that run. */
export function clear(folder: string): void {
  rmSync(folder, { recursive: true, force: true });
}
