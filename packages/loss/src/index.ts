/**
 * Circle loss and other metric learning losses, for any TensorFlow.js backend.
 *
 * A suffix gives a tensor's shape: B is the batch size, D the embedding dimension and C the number of classes. The
 * examples in this package use these inputs.
 *
 * @module @circlet/loss
 * @example
 * import * as tf from '@tensorflow/tfjs';
 * const embeddings = tf.tensor2d([[1, 0], [0.8, 0.6], [0, 1], [-0.6, 0.8]]);
 * const labels = [0, 0, 1, 1];
 * const weights = tf.tensor2d([[1, 0], [0, 1]]); // Class-level losses have one row per class.
 */

export { abeLoss, type AbeLossOptions } from './abe-loss.ts';
export { layersAccuracy, recallAt1 } from './accuracy.ts';
export { bierLoss, type BierLossOptions } from './bier-loss.ts';
export { hdcLoss, type HdcLossOptions } from './hdc-loss.ts';
export { circleLoss, classCircleLoss, type CircleOptions, type ClassCircleOptions } from './circle-loss.ts';
export { circlePresets, type CircleFive, type CircleMargin, type CircleParameters } from './circle-loss.ts';
export { classHead, classRange, shardedClassHead } from './class-head.ts';
export { classLogits } from './class-logits.ts';
export { initialClassWeights, type ClassWeightOptions } from './class-weights.ts';
export type {
  AnyTensor,
  ClassHead,
  ClassLevelLoss,
  ClassLogits,
  ClassShard,
  EmbeddingMemory,
  Labels,
  LossResult,
  LossStatistics,
  MemoryLoss,
  PairLevelLoss,
  ShardableLoss,
} from './contract.ts';
export { contrastiveLoss, type ContrastiveOptions } from './contrastive-loss.ts';
export { cosineHead, type CosineHeadOptions, type LayersModule, registerCosineHead } from './cosine-head.ts';
export { crossBatchMemory, type CrossBatchMemory, type CrossBatchMemoryOptions } from './cross-batch-memory.ts';
export { LossInputError, LossOptionsError } from './errors.ts';
export { assertLabels } from './inputs.ts';
export { layersLoss, type LayersLossOptions } from './layers.ts';
export { layersTargets, type ModelOutputs } from './layers-targets.ts';
export { liftedStructureLoss, type LiftedStructureOptions } from './lifted-structure-loss.ts';
export { emptyMemory, remember } from './memory.ts';
export type { PairMining } from './mining.ts';
export { multiSimilarityLoss, type MultiSimilarityOptions } from './multi-similarity-loss.ts';
export { nPairLoss, type NPairOptions } from './n-pair-loss.ts';
export type { PairReduction } from './circle-loss.ts';
export { classHeadOfParts, pairLossOfParts, type EmbeddingParts } from './parts.ts';
export { pkSampler, type PkSampler, type PkSamplerOptions } from './pk-sampler.ts';
export { validationOrder, type ValidationOrderOptions } from './pk-sampler.ts';
export { proxyAnchorLoss, proxyNcaLoss, type ProxyAnchorOptions, type ProxyNcaOptions } from './proxy-losses.ts';
export {
  amSoftmaxLoss,
  arcFaceLoss,
  normFaceLoss,
  softmaxLoss,
  subCenterArcFaceLoss,
  type MarginOptions,
  type NormFaceOptions,
  type SoftmaxOptions,
  type SubCenterOptions,
} from './softmax-losses.ts';
export { tripletLoss, type TripletOptions } from './triplet-loss.ts';
export { unifiedLoss, type UnifiedOptions } from './unified-loss.ts';
