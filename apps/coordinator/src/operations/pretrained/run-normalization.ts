// Circlet's own weights state how their images were normalized: a run or checkpoint in its recipe, and an export in its metadata.
import { existsSync } from 'node:fs';
import { join } from 'node:path';
import { readModelMetadata } from '@circlet/checkpoint';
import { locateModel } from '@circlet/checkpoint/internal';
import { CircletError, expandHome } from '@circlet/common';
import type { DataRecipe } from '@circlet/recipe';
import { statedPreprocessing } from '../../cluster/settings/model-metadata.ts';
import { storedModel } from '../../cluster/settings/stored-model.ts';

/** Returns the normalization that the weights were trained with, or null if they do not state one. */
export function normalizationOfWeights(source: string): DataRecipe['normalization'] | null {
  // An unfinished run has only its checkpoints.
  const places = [source, join(source, 'checkpoints/latest')];
  const path = places.map((place) => locateModel(expandHome(place)).path).find(existsSync);
  if (path === undefined || !path.endsWith('.safetensors')) return null;
  try {
    const stated = statedPreprocessing(readModelMetadata(path));
    if (stated !== null) return stated.normalization;
    // A run's recipe says nothing of another file that lies in its folder.
    return path.endsWith('model.safetensors') ? storedModel(path, '--pretrained').recipe.data.normalization : null;
  } catch (error) {
    // Other programs write a recipe.yaml too, and the worker that reads the weights reports a damaged file.
    if (error instanceof CircletError) return null;
    throw error;
  }
}
