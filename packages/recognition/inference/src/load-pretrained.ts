import { createHash } from 'node:crypto';
import { basename, dirname } from 'node:path';
import { fileOrder, type TensorMap } from '@circlet/checkpoint';
import { locateModel, weightsNote } from '@circlet/checkpoint/internal';
import { quotedPath } from '@circlet/common';
import type { Recipe } from '@circlet/recipe';
import { RANDOM_START } from '@circlet/recipe/internal';
import { HubModel, isHubUrl } from '@circlet/storage';
import { buildNetwork, type Trainer } from '@circlet/training';
import { codeBaseOf, describeMatch, matchWeights, readWeights, WeightsMismatchError } from '@circlet/weights';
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
  const file = await readWeights(isHubUrl(source) ? new HubModel(source, { log }) : source, { classWeights: false });
  const note = weightsNote(locateModel(source));
  if (note !== null) log('note', note);
  const isForeign = file.metadata['format'] !== 'circlet';
  const matched = await matchWeights(file, buildNetwork(model, seed), 'auto', seed).catch((error: unknown) => {
    if (!(error instanceof WeightsMismatchError)) throw error;
    throw isForeign
      ? Object.assign(error, { message: `${error.message}. ${RANDOM_START}` })
      : withRecipeOfRun(error, source);
  });
  // `numMerged` counts batch norms that an ONNX export folded away. They load as biases, unfit for fine-tuning.
  log(matched.numMerged === 0 ? 'note' : 'warn', describeMatch(file, matched));
  const codeBase = codeBaseOf(file, model.backbone);
  const stem = codeBase?.fixed['model.stemPool'] ?? model.stemPool;
  if (stem !== model.stemPool) {
    log(
      'warn',
      `The recipe has another stem than ${codeBase?.name}. To keep theirs, pass --set=model.stemPool=${String(stem)}`,
    );
  }
  return { tensors: matched.tensors, isForeign };
}

/** If the weights are those of a run or of its checkpoint, the error begins with the recipe that they fit. */
function withRecipeOfRun(error: WeightsMismatchError, source: string): WeightsMismatchError {
  const { path, checkpoint, recipeFile } = locateModel(source);
  // A run's recipe says nothing of another file that lies in or below its folder.
  if (recipeFile === null || basename(path) !== 'model.safetensors') return error;
  if (checkpoint === null && dirname(recipeFile) !== dirname(path)) return error;
  const message =
    'The pretrained weights come from a run with another network. ' +
    `To use that network, pass --recipe=${quotedPath(recipeFile)} and no flag that changes the model, ` +
    `or copy the model section of that file into your recipe. ${error.message}`;
  return Object.assign(error, { message });
}

/** Returns the hash by which a run's checkpoints know its initial weights, whatever the format of their file. */
export function weightsHash(tensors: TensorMap): string {
  const hash = createHash('sha256');
  for (const name of fileOrder(tensors.keys())) hash.update(name).update(tensors.get(name)?.values ?? '');
  return hash.digest('hex');
}
