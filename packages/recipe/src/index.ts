export { resnetFeatures, vitFeatures } from '@circlet/backbone/built-ins';
export { resolveAliases } from './aliases.ts';
export { BF16_BUCKET_MEGABYTES, withBf16Buckets } from './bf16-buckets.ts';
export { memoryOf } from './cross-checks.ts';
export { type MemoryPlan, memoryPlans, microBatchCount, withMemoryPlan } from './batch-plan.ts';
export { gpuMemoryAdvice, LESS_MEMORY } from './batch-plan.ts';
export { RecipeError, RecipeInvalidError } from './errors.ts';
export { isHeadLayoutOpen, shardedIfLarge } from './head-sharding.ts';
export { recipeJsonSchema } from './json-schema.ts';
export { applyOverrides, type OverrideValue, overrideWritten, valuesByKey } from './overrides.ts';
export { MAX_RECIPE_BYTES, MAX_RECIPE_GRAPH_BYTES } from './limits.ts';
export { BUILT_IN_LOSSES, isPairLevel, isPluginLoss, type LossRecipe, type PluginLossRecipe } from './loss-schema.ts';
export type { PairLossInputs } from './losses/register.ts';
export type { MemoryRecipe } from './losses/shared-options.ts';
export { ignoredKeys } from './ignored-keys.ts';
export { MAX_VERIFICATION_SETS } from './validation-schema.ts';
export { missingWeights } from './missing-weights.ts';
export { formatRecipe, parseRecipe, parseStoredRecipe, parseWrittenRecipe, withoutGraph } from './parse.ts';
export { isBuiltIn, mustBeDefined, pretrainedTrunk, resolvePlugins } from './plugins.ts';
export { paperNames, presetNames, presetText } from './presets.ts';
export type {
  CheckpointsRecipe,
  DataRecipe,
  ModelRecipe,
  OptimizerRecipe,
  ParameterGroup,
  Recipe,
  ResizeKernel,
  ScheduleRecipe,
  ValidationRecipe,
  WrittenRecipe,
} from './recipe.ts';
export { DATA_KINDS, RESIZE_KERNELS } from './recipe.ts';
export { scheduledSteps, totalSteps, whitensAgain } from './training-length.ts';
export { cachesFeatures } from './cached-features.ts';
export { readYaml } from './yaml.ts';
export { withPretrainedInput } from './pretrained-input.ts';
export { teacherLoss } from './teacher.ts';
