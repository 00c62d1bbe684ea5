import { createHash } from 'node:crypto';
import { fileOrder, type TensorMap } from '@circlet/checkpoint';
import type { Recipe } from '@circlet/recipe';
import { HubModel, isHubUrl } from '@circlet/storage';
import { buildNetwork, type Trainer } from '@circlet/training';
import { describeMatch, matchWeights, readWeights } from '@circlet/weights';
import { tryPictures } from './try-pictures.ts';

type Logger = (level: 'note' | 'warn', text: string) => void;

/**
 * Loads the pretrained weights that the recipe names, and returns them. It returns null if the recipe names none.
 *
 * @param isTried - Whether to warn if another framework's weights give different pictures one embedding.
 * @throws WeightsError on a mismatch
 */
export async function putInitialWeights(
  trainer: Trainer,
  recipe: Pick<Recipe, 'model' | 'seed'>,
  log: Logger,
  isTried: boolean = false,
): Promise<TensorMap | null> {
  const { model } = recipe;
  if (model.initialWeights === null) return null;
  const { tensors, isForeign } = await readInitialWeights(model.initialWeights, recipe, log);
  trainer.loadWeights(tensors);
  const warning = isTried && isForeign ? await tryPictures(trainer, model) : null;
  if (warning !== null) log('warn', warning);
  return tensors;
}

/** Reads weights as the tensors of the recipe's network. `isForeign` tells whether another program wrote them. @throws WeightsError */
export async function readInitialWeights(
  source: string,
  { model, seed }: Pick<Recipe, 'model' | 'seed'>,
  log: Logger,
): Promise<{ readonly tensors: TensorMap; readonly isForeign: boolean }> {
  const file = await readWeights(isHubUrl(source) ? new HubModel(source, { log }) : source);
  const matched = await matchWeights(file, buildNetwork(model, seed), 'auto', seed);
  // `numMerged` counts batch norms that an ONNX export folded away. They load as biases, unfit for fine-tuning.
  log(matched.numMerged === 0 ? 'note' : 'warn', describeMatch(file, matched));
  return { tensors: matched.tensors, isForeign: file.metadata['format'] !== 'circlet' };
}

/** Returns the hash by which a run's checkpoints know its initial weights, whatever the format of their file. */
export function weightsHash(tensors: TensorMap): string {
  const hash = createHash('sha256');
  for (const name of fileOrder(tensors.keys())) hash.update(name).update(tensors.get(name)?.values ?? '');
  return hash.digest('hex');
}
