import type { Recipe } from '@circlet/recipe';
import { HubModel, isHubUrl } from '@circlet/storage';
import { buildNetwork, type Trainer } from '@circlet/training';
import { describeMatch, matchWeights, readWeights } from '@circlet/weights';
import { tryPictures } from './try-pictures.ts';

/**
 * Loads the pretrained weights that the recipe names, if any.
 *
 * @param isTried - Whether to warn if another framework's weights give different pictures one embedding.
 * @throws WeightsError on a mismatch
 */
export async function putInitialWeights(
  trainer: Trainer,
  { model, seed }: Pick<Recipe, 'model' | 'seed'>,
  log: (level: 'note' | 'warn', text: string) => void,
  isTried: boolean = false,
): Promise<void> {
  if (model.initialWeights === null) return;
  const source = model.initialWeights;
  const file = await readWeights(isHubUrl(source) ? new HubModel(source, { log }) : source);
  const matched = await matchWeights(file, buildNetwork(model, seed), 'auto', seed);
  trainer.loadWeights(matched.tensors);
  // `numMerged` counts batch norms that an ONNX export folded away. They load as biases, unfit for fine-tuning.
  log(matched.numMerged === 0 ? 'note' : 'warn', describeMatch(file, matched));
  const warning = isTried && file.metadata['format'] !== 'circlet' ? await tryPictures(trainer, model) : null;
  if (warning !== null) log('warn', warning);
}
