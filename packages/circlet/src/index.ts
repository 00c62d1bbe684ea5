export { embed, type EmbedOptions, type EmbedResult } from './embed.ts';
export { evaluate, type EvaluateOptions, type EvaluateResult } from './evaluate.ts';
export type { ImageProgress } from './model-options.ts';
export {
  type RecipeInput,
  train,
  type TrainEvent,
  type TrainOptions,
  type TrainProgress,
  type TrainResult,
} from './train.ts';
