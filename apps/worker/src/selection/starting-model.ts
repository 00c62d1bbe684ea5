import { messageOf } from '@circlet/common';
import { copyState, readWeightsOf } from '@circlet/training';
import { broadcastFlag } from '../loop/broadcast-scalar.ts';
import { type EvaluationContext, featuresOf, type HeldOutScores, scoreFeatures } from '../loop/evaluation.ts';
import type { Progress } from '../loop/progress.ts';
import { originalEmbeddingProjection } from './candidates.ts';
import { readPretrained } from './pretrained-weights.ts';
import { storedFeatures } from './stored-features.ts';

const FEATURES_KEY = 'the starting weights';

/**
 * Scores the pretrained weights that a run started from on its held-out images, so that the report shows what training
 * has gained or lost. Every rank must call it, and only rank 0 gets the scores. The trainer keeps its weights.
 *
 * @returns null if there is nothing to score, or if `validation.keepPretrained` has those weights scored anyway.
 * @throws ValidationStopped
 */
export async function scoreStartingModel(
  context: EvaluationContext,
  pretrained: Progress['pretrained'],
): Promise<HeldOutScores | null> {
  const { group, data, recipe, log } = context;
  const isCandidate = recipe.validation.keepPretrained === true && data.validation !== null;
  if (pretrained === null || data.test === null || isCandidate) return null;
  // A resume may have named other weights since.
  const startingRecipe = { ...recipe, model: { ...recipe.model, initialWeights: pretrained.source } };
  const read = () =>
    readPretrained({ ...context, recipe: startingRecipe }, pretrained).catch((error: unknown) => {
      log('note', `The model that the run started from is not scored: ${messageOf(error)}`);
      return null;
    });
  const tensors = group.rank === 0 ? await read() : null;
  if (!(await broadcastFlag(group, 'initial weights', tensors !== null))) return null;
  await using trainer = context.createEmbedder(startingRecipe);
  if (tensors !== null) trainer.loadWeights(tensors);
  trainer.loadWeights(originalEmbeddingProjection(context, await readWeightsOf(trainer, 'projection')));
  await copyState(trainer, group, 0);
  // These images are loaded as pixels, because the cached features are those of the trainer's frozen layers.
  const images = data.test.preparedFor(startingRecipe);
  const starting = { ...context, trainer };
  const stored = group.rank === 0 ? await storedFeatures(starting, startingRecipe, images) : null;
  if (stored?.features !== undefined) context.memory.features.set(FEATURES_KEY, { test: stored.features });
  const features = await featuresOf(starting, images, FEATURES_KEY);
  if (features !== null && stored?.features === undefined) await stored?.keep(features);
  return await scoreFeatures(starting, images, features);
}
