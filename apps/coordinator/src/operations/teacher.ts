import { realpathSync } from 'node:fs';
import { basename, dirname, join } from 'node:path';
import { fileDigest } from '@circlet/checkpoint';
import { expandHome, UsageError } from '@circlet/common';
import { type OverrideValue, overrideWritten, type WrittenRecipe } from '@circlet/recipe';
import type { PretrainedOptions } from './pretrained/pretrained-model.ts';
import { type StoredModel, storedModel } from '../cluster/settings/stored-model.ts';
import { localModel } from '../cluster/storage/download-run.ts';
import { importedModel } from './import-weights.ts';

/** Finds the model that `--teacher` names, and downloads or converts it as `--model` would. @throws UsageError */
export async function findTeacher(name: string, log: PretrainedOptions['log']): Promise<StoredModel> {
  const found = storedModel(await importedModel(await localModel(expandHome(name)), log), '--teacher');
  // The folder is resolved, because `runs/latest` will point to the student's run. The file is not resolved, because
  // its recipe lies beside the link.
  return storedModel(join(realpathSync(dirname(found.file)), basename(found.file)), '--teacher');
}

/**
 * Pins a recipe's teacher, if it has one: it gets the path, the dimension and the hash of the teacher's weights.
 *
 * @param isNamedByFlag - Whether a flag names the teacher. Otherwise it must have the hash that the recipe has stored.
 * @throws UsageError
 */
export async function withTeacher(
  recipe: WrittenRecipe,
  isNamedByFlag: boolean,
  log: PretrainedOptions['log'],
): Promise<WrittenRecipe> {
  const { teacher } = recipe;
  if (teacher == null) return recipe;
  const { file, recipe: own } = await findTeacher(teacher.model, log);
  const { sha256 } = await fileDigest(file, false);
  if (!isNamedByFlag && teacher.sha256 !== undefined && sha256 !== teacher.sha256) {
    throw new UsageError(
      `The teacher ${file} has changed since this recipe was stored. Restore it, or accept the new one with --teacher=${file}.`,
    );
  }
  return overrideWritten(recipe, {
    teacher: { ...teacher, model: file, dimension: own.model.embeddingDimension, sha256 } as OverrideValue,
  });
}
