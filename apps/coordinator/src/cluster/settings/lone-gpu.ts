import type { Recipe } from '@circlet/recipe';
import { type Gpu, hasNativeBf16 } from '@circlet/tensorflow/hardware';

/** A GPU with bf16 computes a step on this many pixels in less time than SyncBatchNorm's exchanges take. */
const MAX_PIXELS = 256 * 112 * 112;

/**
 * Returns why several GPUs would train the recipe more slowly than one, or null if they need not.
 *
 * @param gpus - The list is empty if they are another host's, which are assumed to be recent.
 */
export function whyOneGpuIsFaster(recipe: Recipe, gpus: readonly Gpu[]): string | null {
  const { model, batch, collective, xla = !recipe.deterministic } = recipe;
  // GPUs without bf16 are so slow that several still pay.
  if (gpus.length > 0 && !hasNativeBf16(gpus)) return null;
  const [height, width] = model.inputShape;
  const isSmall = batch.global * height * width <= MAX_PIXELS;
  const synchronises = model.batchNorm === 'synchronised' && model.backbone !== 'vit';
  return synchronises && isSmall && !(collective.nccl === true && xla)
    ? `SyncBatchNorm exchanges statistics through the host twice in each layer, which takes longer than one GPU needs for the whole batch of ${batch.global}`
    : null;
}

/** Returns why a new run takes only one of this host's GPUs, or null. A sharded head may need the memory of all. */
export function whyLoneGpu(
  recipe: Recipe,
  gpus: readonly Gpu[],
  { workers, minWorkers = 1 }: { readonly workers?: number | undefined; readonly minWorkers?: number | undefined },
): string | null {
  const isFree = workers === undefined && minWorkers === 1;
  return isFree && gpus.length > 1 && !recipe.head.sharded ? whyOneGpuIsFaster(recipe, gpus) : null;
}
