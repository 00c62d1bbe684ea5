import { copyFileSync, existsSync, linkSync, mkdirSync, rmSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { PRETRAINED_FOLDER } from '@circlet/checkpoint';
import { isFile, messageOf, replaceFileSync } from '@circlet/common';
import { readStoredRecipe } from '../settings/effective-recipe.ts';
import { MODEL } from '../storage/bucket-layout.ts';
import type { JobOptions } from './job-options.ts';

/**
 * With `validation.keepPretrained`, the initial weights are a candidate for the final model. If they are an earlier
 * run's, the run folder gets a hard link to them or a copy, so that the earlier run may be deleted. A failure only warns.
 */
export function keepPretrainedModel(options: JobOptions, folder: string, warn: (text: string) => void): void {
  const [source, copy] = [pretrainedModelOf(options), join(folder, PRETRAINED_FOLDER, MODEL)];
  // An attempt that saved no checkpoint may have begun from another model.
  if (options.resumedRun === null) rmSync(copy, { force: true });
  if (source === null || existsSync(copy)) return;
  try {
    mkdirSync(dirname(copy), { recursive: true });
    try {
      linkSync(source, copy);
    } catch {
      replaceFileSync(copy, (partial) => copyFileSync(source, partial));
    }
  } catch (error) {
    warn(`Keep ${source} until the run has ended, because it could not be copied: ${messageOf(error)}`);
  }
}

function pretrainedModelOf({ recipe, resumedRun }: JobOptions): string | null {
  const { initialWeights } = recipe.model;
  if (initialWeights === null || recipe.validation.keepPretrained !== true) return null;
  const file = isFile(initialWeights) ? initialWeights : join(initialWeights, MODEL);
  if (file.endsWith(MODEL) && isFile(file) && existsSync(join(dirname(file), 'recipe.yaml'))) return file;
  if (resumedRun === null) return null;
  const inherited = join(resumedRun, PRETRAINED_FOLDER, MODEL);
  if (!existsSync(inherited)) return null;
  return readStoredRecipe(join(resumedRun, 'recipe.yaml')).model.initialWeights === initialWeights ? inherited : null;
}
