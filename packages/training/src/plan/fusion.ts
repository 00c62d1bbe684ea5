import type { Recipe } from '@circlet/recipe';
import { gainsFromCompiledPasses } from '@circlet/recipe/internal';
import type { Engine } from '@circlet/tensorflow';

/**
 * Returns whether training uses XLA, TensorFlow's fusing compiler. By default it does on a GPU, unless the run is
 * deterministic. XLA then compiles at least PReLU, GELU, LayerNorm, softmax and the optimizer's update.
 */
export function usesXla({ xla, deterministic }: Recipe, { usesGpu = false }: Pick<Engine, 'usesGpu'>): boolean {
  return xla ?? (usesGpu && !deterministic);
}

/** Returns whether XLA also compiles the forward and backward passes. That is the default where it is known to move fewer bytes. */
export function compilesPasses(recipe: Recipe, engine: Engine): boolean {
  const { xla, model, precision } = recipe;
  const movesFewerBytes = gainsFromCompiledPasses(model, precision);
  return xla ?? (usesXla(recipe, engine) && movesFewerBytes && engine.hasUnwantedTf32 !== true);
}
