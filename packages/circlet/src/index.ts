/**
 * Trains, evaluates and runs embedding models from a program, and defines plugins: backbones, losses, datasets and transforms.
 *
 * @module circlet
 */

export { compare, type CompareOptions, type CompareResult } from './compare.ts';
export { embed, type EmbedOptions, type EmbedResult } from './embed.ts';
export { evaluate, type EvaluateOptions, type EvaluateResult } from './evaluate.ts';
export { group, type GroupedImage, type GroupOptions, type GroupResult } from './group.ts';
export { type ImageInput, loadModel, type LoadModelOptions, type Model } from './load-model.ts';
export { openIndex } from './open-index.ts';
export type {
  AddOptions,
  Calibration,
  Doubt,
  EmbeddedFace,
  EnrolledItem,
  EnrolmentWarning,
  FaceSearch,
  GroupedPhotos,
  GroupPhotosOptions,
  Identification,
  IdentifiedBox,
  IdentifiedFace,
  IdentifyImageOptions,
  IdentifyOptions,
  ImageIndex,
  ImageSource,
  Index,
  IndexItem,
  IndexModel,
  ItemChange,
  LabelCount,
  ListOptions,
  Match,
  NewItem,
  OpenIndexOptions,
  Query,
  SearchOptions,
  Suspect,
} from '@circlet/index';
export type { ImageProgress } from './call.ts';
export {
  type RecipeInput,
  train,
  type TrainEvent,
  type TrainOptions,
  type TrainProgress,
  type TrainResult,
} from './train.ts';
export { type BackboneContext, type BackboneSpec, defineBackbone, fromLayersModel, nn } from '@circlet/backbone';
export {
  type DatasetContext,
  type DatasetItem,
  type DatasetSpec,
  defineDataset,
  defineTransform,
  type RawImage,
  type TransformSpec,
} from '@circlet/data/define';
export {
  type ClassLossInputs,
  type ClassLossSpec,
  defineLoss,
  type LossContext,
  type PairLossInputs,
  type PairLossSpec,
} from '@circlet/training/define-loss';
export { stopGradient } from '@circlet/ops';
// This declares the methods of tensors, as in `x.mul(y)`, which exist in the processes that run a plugin.
export type * from '@tensorflow/tfjs-core/dist/public/chained_ops/register_all_chained_ops.js';
/**
 * The tfjs-core that Circlet traces. Write losses and layers with it.
 * @example
 * const swish = nn.sequential((x) => tf.mul(x, tf.sigmoid(x)));
 */
export * as tf from '@tensorflow/tfjs-core';
/**
 * Zod, for the options of a definition.
 * @example
 * const options = { temperature: z.number().positive().default(0.1) };
 */
export * as z from 'zod';
