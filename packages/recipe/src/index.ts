export { resolveAliases } from './aliases.ts';
export { BF16_BUCKET_MEGABYTES, withBf16Buckets } from './bf16-buckets.ts';
export { shardCount } from './batch-plan.ts';
export { isPairLevel, isPluginLoss, memoryOf } from './cross-checks.ts';
export { RecipeBatchError, RecipeError, RecipeInvalidError, RecipeNotFoundError } from './errors.ts';
export { isHeadLayoutOpen, shardedIfLarge } from './head-sharding.ts';
export { recipeJsonSchema } from './json-schema.ts';
export { applyOverrides, type OverrideValue, overrideWritten } from './overrides.ts';
export { LESS_MEMORY } from './less-memory.ts';
export { MAX_RECIPE_BYTES } from './limits.ts';
export { missingWeights } from './missing-weights.ts';
export { formatRecipe, parseRecipe, parseStoredRecipe, parseWrittenRecipe } from './parse.ts';
export { isBuiltIn, mustBeDefined, resolvePlugins } from './plugins.ts';
export { paperNames, presetNames, presetText, type PresetName } from './presets.ts';
export type {
  BuiltInLossRecipe,
  CheckpointsRecipe,
  CollectiveRecipe,
  DataKind,
  DataRecipe,
  LossRecipe,
  MemoryRecipe,
  MiningRecipe,
  ModelRecipe,
  OptimizerRecipe,
  ParameterGroup,
  PluginLossRecipe,
  Recipe,
  ResizeKernel,
  ScheduleRecipe,
  ValidationRecipe,
  WrittenRecipe,
} from './recipe.ts';
export { DATA_KINDS, RESIZE_KERNELS } from './recipe.ts';
export { scheduledSteps, totalSteps } from './training-length.ts';
export { resnetFeatures } from './recipe.ts';
export { readYaml } from './yaml.ts';
export { vitFeatures, type VitRecipe } from './vit-schema.ts';
