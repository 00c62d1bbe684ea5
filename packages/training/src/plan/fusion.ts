import type { Recipe } from '@circlet/recipe';
import type { Engine } from '@circlet/tensorflow';

/**
 * Returns whether training uses XLA, TensorFlow's fusing compiler. By default it does on a GPU, unless the run is
 * deterministic. XLA then compiles PReLU, GELU, LayerNorm, softmax and the optimizer's update. If the recipe (training
 * config) sets `xla: true`, it also compiles the forward and backward passes.
 */
export function usesXla({ xla, deterministic }: Recipe, { usesGpu = false }: Engine): boolean {
  return xla ?? (usesGpu && !deterministic);
}
