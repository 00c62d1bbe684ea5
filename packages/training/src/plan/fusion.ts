import type { Recipe } from '@circlet/recipe';
import type { Engine } from '@circlet/tensorflow';

/**
 * Returns whether training compiles its steps with XLA, TensorFlow's fusing compiler. By default it does on a GPU, unless
 * the run is deterministic.
 */
export function usesXla({ xla, deterministic }: Recipe, { usesGpu = false }: Pick<Engine, 'usesGpu'>): boolean {
  return xla ?? (usesGpu && !deterministic);
}

/** Returns whether a rank can and should exchange its tensors through NCCL, which only compiled programs can call. */
export function wantsNccl(recipe: Recipe, engine: Pick<Engine, 'usesGpu'>): boolean {
  return recipe.collective.nccl === true && engine.usesGpu === true && usesXla(recipe, engine);
}
