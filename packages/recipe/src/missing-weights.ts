import { BUILT_IN_BACKBONES } from '@circlet/backbone/built-ins';
import type { Recipe } from './recipe.ts';

const INCEPTION_FILE = 'bn_inception-239d2248.pth';

export const RANDOM_START = 'To start from random weights instead, pass --set=model.initialWeights=null.';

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
  return `training begins with random weights${meant}; ${howToLoad(model)} (docs/train/weights-and-export.md)${frozen}`;
}

/** Names the ImageNet weights that the built-in recipes' learning rates are meant for, if they fit the network. */
export function howToLoad(
  { backbone, width, inputShape, pretrainedOn }: Recipe['model'],
  flag: string = '--pretrained',
): string {
  const takesImageNet = pretrainedOn === 'ImageNet' && width === 1 && inputShape[2] === 3;
  const weights = takesImageNet ? BUILT_IN_BACKBONES.find(({ name }) => name === backbone)?.weights : undefined;
  // timm publishes torchvision's IMAGENET1K_V1 weights under the tag tv_in1k.
  if (weights?.names === 'torchvision')
    return `${flag}=hf://timm/${weights.trunk ?? backbone}.tv_in1k loads those weights`;
  if (weights?.names === 'pretrainedmodels')
    return `download http://data.lip6.fr/cadene/pretrainedmodels/${INCEPTION_FILE} and pass ${flag}=${INCEPTION_FILE}`;
  return '--set=model.initialWeights=FILE loads pretrained weights';
}
