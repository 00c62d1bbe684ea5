import { existsSync, readFileSync } from 'node:fs';
import type { LoaderOptions } from '@circlet/data';
import { parseRecipe, presetText } from '@circlet/recipe';
import { augmentOptions, shapeOf } from '@circlet/training/loader';
import type { InputOptions } from './options.ts';

/** What a recipe does to each image. Both sides are built from it. */
export type Pipeline = Pick<LoaderOptions, 'shape' | 'resize' | 'augment'>;

export function pipelineOf({ recipe: name, isEvaluation }: Pick<InputOptions, 'recipe' | 'isEvaluation'>): Pipeline {
  const recipe = parseRecipe(existsSync(name) ? readFileSync(name, 'utf8') : presetText(name));
  const { resize, augmentation } = recipe.data;
  return { shape: shapeOf(recipe), resize, augment: isEvaluation ? {} : augmentOptions(augmentation, /* source */ '') };
}
