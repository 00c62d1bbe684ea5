import { existsSync } from 'node:fs';
import { join } from 'node:path';
import { checkpointFolder, latestCheckpoint, readCheckpointState, type TensorMap } from '@circlet/checkpoint';
import { PRETRAINED_FILE } from '@circlet/checkpoint/internal';
import type { Recipe } from '@circlet/recipe';
import { readInitialWeights, weightsHash } from '../load-pretrained.ts';

/**
 * Reads the pretrained weights that a run began with, from its own copy if it has one. Returns null if it began with
 * random ones. @throws Error if they are gone, or lack the hash that the run's latest checkpoint has
 */
export async function startingWeights(runFolder: string, recipe: Recipe): Promise<TensorMap | null> {
  const { initialWeights } = recipe.model;
  if (initialWeights === null) return null;
  const copy = join(runFolder, PRETRAINED_FILE);
  const source = existsSync(copy) ? copy : initialWeights;
  const { tensors } = await readInitialWeights(source, recipe, () => undefined);
  const state = await latestCheckpoint(checkpointFolder(runFolder))
    .then(({ path }) => readCheckpointState(path))
    .catch(() => null);
  const progress = state?.metadata['progress'] as { pretrained?: { sha256?: string } } | null | undefined;
  const sha256 = progress?.pretrained?.sha256;
  if (sha256 === undefined || sha256 === weightsHash(tensors)) return tensors;
  throw new Error(`${source} no longer holds the weights that the run started from`);
}
