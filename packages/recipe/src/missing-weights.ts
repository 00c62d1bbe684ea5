import type { Recipe } from './recipe.ts';

/** Returns a warning if a recipe is meant for pretrained weights but names none, and otherwise null. */
export function missingWeights({ model }: Pick<Recipe, 'model'>): string | null {
  const { pretrainedOn, initialWeights, batchNorm } = model;
  if (initialWeights !== null || (pretrainedOn === null && batchNorm !== 'frozen')) return null;
  const meant =
    pretrainedOn === null
      ? ''
      : ` although the recipe is meant for weights pretrained on ${pretrainedOn}, so scores will be far lower`;
  const frozen =
    batchNorm === 'frozen'
      ? '; BatchNorm is frozen at mean 0 and variance 1, so the model will hardly learn; --set=model.batchNorm=per-shard uses batch statistics'
      : '';
  return `training begins with random weights${meant}; --set=model.initialWeights=FILE loads pretrained weights (docs/train/weights-and-export.md)${frozen}`;
}
