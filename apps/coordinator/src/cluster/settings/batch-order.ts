import { isPairLevel, isPluginLoss, type Recipe, type WrittenRecipe } from '@circlet/recipe';

/**
 * Decides `batch.spreadClasses` if the recipe leaves it out. The plugins' losses must be resolved.
 *
 * @param resumed - The stored recipe of a resumed run, which keeps its order.
 */
export function withBatchOrder<R extends WrittenRecipe>(recipe: R, resumed: Recipe | null): R {
  const { batch, data, losses } = recipe;
  if (batch.spreadClasses !== undefined || typeof data.sampler === 'string') return recipe;
  // A class-level loss sees only its own micro-batch, so a plugin's could not get a class's images side by side.
  const needsWholeClasses = losses.some((loss) => isPluginLoss(loss) && !isPairLevel(loss));
  const keepsOrder = resumed !== null && typeof resumed.data.sampler !== 'string';
  const spreadClasses = keepsOrder ? resumed.batch.spreadClasses === true : !needsWholeClasses;
  return spreadClasses ? { ...recipe, batch: { ...batch, spreadClasses } } : recipe;
}
