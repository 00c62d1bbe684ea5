// The data loader of a training run: it splits a data set as the recipe says, and gives each rank its micro-batches.
export { suggestUnlabeled } from './check-training-data.ts';
export { featureCache } from './feature-cache.ts';
export { augmentOptions, datasetOptionsOf, pluginOptionsOf, rememberedLabels, shapeOf } from './recipe-options.ts';
export type { HeldOut } from './held-out.ts';
export { openTrainingData, type TrainingData } from './training-data.ts';
export { MAX_SEARCHED_IMAGES } from './held-out.ts';
export { reportedSplit } from './split-for-training.ts';
export { stepsPerEpochOf } from './open-sources.ts';
