// A new run has no peer or checkpoint to take its weights from. Its recipe may replace the random ones in two places:
//
// - `model.initialWeights` names pretrained weights for the backbone.
// - `head.init` derives the class weights from the backbone's embeddings.
import type { TensorMap } from '@circlet/checkpoint';
import type { Group } from '@circlet/collective';
import { imageLoader, type Item, sampleEachClass } from '@circlet/data';
import { putInitialWeights } from '@circlet/inference';
import type { Recipe } from '@circlet/recipe';
import { broadcastJson, copyState, initializeHeadFromEmbeddings, type Trainer } from '@circlet/training';
import type { RunLogger } from '../checkpoint/restore.ts';
import type { EvaluationContext } from '../loop/evaluation.ts';
import type { Progress } from '../loop/progress.ts';
import { saveFirstModel } from '../selection/first-model.ts';
import { recordPretrained } from '../selection/pretrained-weights.ts';

const DEFAULT_IMAGES_PER_CLASS = 4;

/** Sets the weights of a run that does not resume, and returns what the run remembers of them. Every rank must call it. */
export async function initializeWeights(
  context: EvaluationContext,
): Promise<Pick<Progress, 'pretrained' | 'firstModel'>> {
  const { trainer, group, recipe, log } = context;
  const tensors = await loadInitialWeights(trainer, group, recipe, log);
  const pretrained = tensors && (await recordPretrained(context, recipe.model.initialWeights ?? '', tensors));
  // Some recipes save the pretrained model at once, so that a run which is stopped early leaves a usable one.
  const firstModel = await saveFirstModel(context);
  await initializeHead(context);
  return await broadcastJson(group, 0, { pretrained, firstModel }, 'first model');
}

/**
 * Loads the recipe's initial weights, if it names a file, on rank 0 and broadcasts them. Every rank must call it.
 *
 * @returns The weights on rank 0, and otherwise null.
 * @throws WeightsError on rank 0 if the file does not match the network. The others wait until the group is aborted.
 */
export async function loadInitialWeights(
  trainer: Trainer,
  group: Group,
  recipe: Pick<Recipe, 'model' | 'seed'>,
  log: RunLogger,
): Promise<TensorMap | null> {
  if (recipe.model.initialWeights === null) return null;
  const tensors = group.rank === 0 ? await putInitialWeights(trainer, recipe, log, /* isTried */ true) : null;
  await copyState(trainer, group, 0);
  return tensors;
}

/** Applies `head.init: mean-embeddings`, which sets each class weight to the mean embedding of a few of its images. */
async function initializeHead(context: EvaluationContext): Promise<void> {
  const { trainer, group, data, recipe, link, log, onProgress, signal } = context;
  const { head, seed } = recipe;
  if (head.init !== 'mean-embeddings') return;

  const { train } = data.split;
  const items = sampleEachClass(train, head.initImages ?? DEFAULT_IMAGES_PER_CLASS, seed);
  const labels = items.map((item) => (train.items.at(item) as Item).classIndex);
  link.setPhase(/* step */ 0, 'initializing the class weights');
  if (group.rank === 0) {
    log('note', `The class weights are initialized from the embeddings of ${items.length} images.`);
  }

  const { resize, maxBroken } = recipe.data;
  await using loader = imageLoader(train, { shape: data.shape, seed, resize, maxBroken, prefetch: 0 });
  const load = (wanted: Int32Array) => loader.load({ items: wanted, augment: null });
  const samples = { items, labels, numClasses: train.classes.length, load };
  await initializeHeadFromEmbeddings(trainer, group, samples, { signal, onShare: onProgress });
}
