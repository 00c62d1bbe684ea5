import type { Recipe } from '@circlet/recipe';
import type { Engine } from '@circlet/tensorflow';

/**
 * Returns whether XLA compiles the ops that are marked as `fusible`: PReLU, GELU, LayerNorm, softmax and the optimizer's update, and
 * with `xla: true` the forward and backward passes.
 */
export function usesXla({ xla, deterministic }: Recipe, { usesGpu = false }: Engine): boolean {
  return xla ?? (usesGpu && !deterministic);
}
