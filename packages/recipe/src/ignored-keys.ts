import { cachesFeatures } from './cached-features.ts';
import { isPairLevel } from './loss-schema.ts';
import { INITIAL_VALUE_KEYS } from './model-schema.ts';
import type { Recipe } from './recipe.ts';
import { DEFAULT_WARMUP_FROM } from './update-schema.ts';

/** Lists the keys that are set to no effect, with what each needs. They are no errors, so that saved runs load. */
export function ignoredKeys(recipe: Recipe): { readonly key: string; readonly needs: string }[] {
  const { model, validation, head, data, batch, optimizer, schedule, losses, deterministic } = recipe;
  const { cropFill, cropPadding, rotation, scale } = data.augmentation;
  const hasClassWeights = !losses.every(isPairLevel);
  const keepsPretrained = validation.keepPretrained === true;
  const rules: readonly (readonly [key: string, isIgnored: boolean, needs: string])[] = [
    ...INITIAL_VALUE_KEYS.map(
      (key) =>
        [`model.${key}`, model[key] !== undefined && model.backbone !== 'iresnet', 'model.backbone: iresnet'] as const,
    ),
    ['validation.interpolate', validation.interpolate === true && !keepsPretrained, 'validation.keepPretrained'],
    [
      'validation.pretrainedInput',
      validation.pretrainedInput !== undefined && !keepsPretrained,
      'validation.keepPretrained',
    ],
    ['validation.by', validation.by !== undefined && validation.classEvery === undefined, 'validation.classEvery'],
    [
      'validation.maxImages.validation',
      validation.maxImages?.validation !== undefined && validation.classEvery === undefined,
      'validation.classEvery',
    ],
    [
      'validation.sampleSeed',
      validation.sampleSeed !== undefined && validation.maxImages === undefined,
      'validation.maxImages',
    ],
    ['head.initImages', head.initImages !== undefined && head.init !== 'mean-embeddings', 'head.init: mean-embeddings'],
    [
      'data.classSides',
      data.classSides !== undefined && data.unseenBy !== 'name' && (validation.by ?? 'class') === 'class',
      'data.unseenBy: name',
    ],
    [
      'data.cacheFeatures',
      data.cacheFeatures === true && !cachesFeatures(recipe),
      'a run without augmentation and without deterministic',
    ],
    [
      'data.augmentation.cropFill',
      cropFill !== null && cropPadding + rotation + scale === 0,
      'cropPadding, rotation or scale',
    ],
    ['batch.keepActivations', batch.keepActivations && deterministic, 'deterministic: false'],
    ['batch.spreadClasses', batch.spreadClasses === true && typeof data.sampler === 'string', 'a P×K sampler'],
    ['batch.shuffle', batch.shuffle === true && typeof data.sampler === 'string', 'a P×K sampler'],
    ['batch.shardAnchors', batch.shardAnchors === true && !losses.some(isPairLevel), 'a pair-level loss'],
    [
      'optimizer.clipHead',
      optimizer.clipHead !== undefined && (optimizer.clipNorm === null || !hasClassWeights),
      'optimizer.clipNorm and a class-level loss',
    ],
    [
      'optimizer.headDecayFloor',
      optimizer.headDecayFloor !== undefined &&
        !(hasClassWeights && optimizer.weightDecay > 0 && optimizer.decayed.includes('head')),
      'class weights with weight decay',
    ],
    [
      'optimizer.weightDecay',
      optimizer.weightDecay > 0 && optimizer.decayed.length === 0,
      'a type in optimizer.decayed',
    ],
    [
      'optimizer.nesterov',
      optimizer.kind === 'sgd' && optimizer.nesterov && optimizer.momentum === 0,
      'optimizer.momentum',
    ],
    [
      'schedule.warmupFrom',
      schedule.warmupFrom !== DEFAULT_WARMUP_FROM && schedule.warmupEpochs + schedule.warmupSteps === 0,
      'schedule.warmupEpochs or schedule.warmupSteps',
    ],
  ];
  return rules.filter(([, isIgnored]) => isIgnored).map(([key, , needs]) => ({ key, needs }));
}
