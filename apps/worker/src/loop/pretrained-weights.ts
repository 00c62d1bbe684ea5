import type { Group } from '@circlet/collective';
import { putInitialWeights } from '@circlet/inference';
import type { Recipe } from '@circlet/recipe';
import { copyState, type Trainer } from '@circlet/training';
import type { TellOfRestoring } from '../checkpoint/restore.ts';

/**
 * Gives all ranks the weights of the recipe's file, where it names one. Rank 0 alone looks there; the others receive. Every rank
 * must call it.
 *
 * @throws WeightsError on rank 0 when the file is not that of the network; the others then wait until the group ends
 */
export async function takeInitialWeights(
  trainer: Trainer,
  group: Group,
  recipe: Pick<Recipe, 'model' | 'seed'>,
  tell: TellOfRestoring,
): Promise<void> {
  if (recipe.model.initialWeights === null) return;
  if (group.rank === 0) await putInitialWeights(trainer, recipe, tell);
  await copyState(trainer, group, 0);
}
