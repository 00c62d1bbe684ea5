import type { Recipe } from '@circlet/recipe';
import type { Engine } from '@circlet/tensorflow';

/**
 * Returns whether training compiles its steps with XLA, TensorFlow's fusing compiler. By default it does on a GPU, unless
 * the run is deterministic.
 */
export function usesXla({ xla, deterministic }: Recipe, { usesGpu = false }: Pick<Engine, 'usesGpu'>): boolean {
  return xla ?? (usesGpu && !deterministic);
}
