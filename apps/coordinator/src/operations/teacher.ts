import { existsSync, realpathSync } from 'node:fs';
import { basename, dirname, join, resolve } from 'node:path';
import { fileDigest } from '@circlet/checkpoint';
import { teacherSha256, weightsNote } from '@circlet/checkpoint/internal';
import { expandHome, UsageError } from '@circlet/common';
import { followLatest } from '@circlet/common/system';
import { type OverrideValue, overrideWritten, type Recipe, type WrittenRecipe } from '@circlet/recipe';
import type { PretrainedOptions } from './pretrained/pretrained-model.ts';
import { keptTeacher, type StoredModel, storedModel, storedTeacher } from '../cluster/settings/stored-model.ts';
import { localModel } from '../cluster/storage/download-run.ts';
import { importedModel } from './import-weights.ts';

/** Finds the model that `--teacher` names, and downloads or converts it as `--model` would. `sha256` is its pinned hash. @throws UsageError */
export async function findTeacher(name: string, log: PretrainedOptions['log'], sha256?: string): Promise<StoredModel> {
  const { path, source } = storedModel(await importedModel(await localModel(expandHome(name)), log), '--teacher');
  // The folder is resolved, because `runs/latest` will point to the student's run. The file is not resolved, because
  // its recipe lies beside the link.
  const folder = realpathSync(dirname(path));
  return await storedTeacher(source === path ? join(folder, basename(path)) : folder, sha256);
}

/**
 * Pins a recipe's teacher, if it has one: it gets the path, the dimension and the hash of the teacher's weights.
 *
 * @param isNamedByFlag - Whether a flag names the teacher. Otherwise it must have the hash that the recipe has stored.
 * @param resumed - The run that this one resumes or restarts.
 * @throws UsageError
 */
export async function withTeacher(
  recipe: WrittenRecipe,
  isNamedByFlag: boolean,
  resumed: { readonly folder: string; readonly teacher: Recipe['teacher']; readonly isRestart: boolean } | undefined,
  log: PretrainedOptions['log'],
): Promise<WrittenRecipe> {
  const { teacher } = recipe;
  if (teacher == null) return recipe;
  const { model = '', dimension, sha256: resumedHash } = resumed?.teacher ?? {};
  const named = followLatest(expandHome(teacher.model));
  // A restart repeats the name of the teacher's run, which may have pruned that checkpoint since.
  const namesItsRun =
    resumed?.isRestart === true && existsSync(named) && realpathSync(named) === resolve(model, '../..');
  if ((teacher.model === model || namesItsRun) && keptTeacher(resumed?.folder, resumedHash) !== null)
    return overrideWritten(recipe, { teacher: { ...teacher, model, dimension, sha256: resumedHash } as OverrideValue });
  const pinned = (isNamedByFlag ? undefined : teacher.sha256) ?? resumedHash;
  const found = await findTeacher(teacher.model, log, pinned);
  const { source, checkpoint, recipe: own } = found;
  // A checkpoint's state.json has its recipe, and the checksums of its weights and its EMA.
  const sha256 =
    checkpoint === null
      ? await teacherSha256(source, pinned)
      : (await fileDigest(join(checkpoint, 'state.json'), /* fromDisk */ false)).sha256;
  if (!isNamedByFlag && teacher.sha256 !== undefined && sha256 !== teacher.sha256) {
    throw new UsageError(
      `The teacher ${source} has changed since this recipe was stored. Restore it, or accept the new one with --teacher=${source}.`,
    );
  }
  const note = weightsNote(found);
  if (note !== null) log('note', note);
  return overrideWritten(recipe, {
    teacher: { ...teacher, model: source, dimension: own.model.embeddingDimension, sha256 } as OverrideValue,
  });
}
