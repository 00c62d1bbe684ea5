import type { Group } from '@circlet/collective';
import { putInitialWeights } from '@circlet/inference';
import type { Recipe } from '@circlet/recipe';
import { copyState, type Trainer } from '@circlet/training';
import type { RunLogger } from '../checkpoint/restore.ts';

/**
 * Loads the recipe's initial weights, if it names a file, on rank 0 and broadcasts them. Every rank must call it.
 *
 * @throws WeightsError on rank 0 if the file does not match the network. The others wait until the group is aborted.
 */
export async function loadInitialWeights(
  trainer: Trainer,
  group: Group,
  recipe: Pick<Recipe, 'model' | 'seed'>,
  log: RunLogger,
): Promise<void> {
  if (recipe.model.initialWeights === null) return;
  if (group.rank === 0) await putInitialWeights(trainer, recipe, log, true);
  await copyState(trainer, group, 0);
}
