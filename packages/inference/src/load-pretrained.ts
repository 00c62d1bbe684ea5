import type { Recipe } from '@circlet/recipe';
import { HubModel, isHubUrl } from '@circlet/storage';
import { buildNetwork, type Trainer } from '@circlet/training';
import { describeMatch, matchWeights, readWeights } from '@circlet/weights';

/** Loads the recipe's `model.initialWeights`, if any, into the trainer. @throws WeightsError if they do not fit */
export async function putInitialWeights(
  trainer: Trainer,
  { model, seed }: Pick<Recipe, 'model' | 'seed'>,
  log: (level: 'note' | 'warn', text: string) => void,
): Promise<void> {
  if (model.initialWeights === null) return;
  const source = model.initialWeights;
  const file = await readWeights(isHubUrl(source) ? await new HubModel(source, { log }).fetchWeights() : source);
  const matched = await matchWeights(file, buildNetwork(model, seed), 'auto', seed);
  trainer.loadWeights(matched.tensors);
  log(matched.numMerged === 0 ? 'note' : 'warn', describeMatch(file, matched));
}
