import { vitFeatures } from '@circlet/backbone/built-ins';
import { stringify } from 'yaml';
import { resolveAliases } from './aliases.ts';
import { crossProblems } from './cross-checks.ts';
import { RecipeInvalidError } from './errors.ts';
import { needsShardedHead } from './head-sharding.ts';
import { problemsOf } from './problems.ts';
import { type Recipe, type WrittenRecipe } from './recipe.ts';
import { recipeSchema, recipeSchemaWithPlugins } from './schema.ts';
import { readYaml } from './yaml.ts';

/**
 * Parses and validates a YAML recipe, fills in the defaults, and resolves every `auto` value.
 *
 * @param autoPrecision - The precision that `precision: auto` resolves to on this hardware.
 * @throws RecipeInvalidError (`CIRCLET_RECIPE_INVALID`) that lists all problems
 * @example
 * const { model, batch } = parseRecipe(presetText('emoji-quickstart'));
 */
export function parseRecipe(text: string, autoPrecision: Recipe['precision'] = 'fp32'): Recipe {
  return settleRecipe(parseWrittenRecipe(text), autoPrecision);
}

/**
 * Reads a recipe and fills in the defaults, but leaves every `auto` as it is.
 *
 * @param plugins The plugin files that the user passed separately. A recipe that lists none gets these, so that it may
 * name their backbones and losses. Nothing is imported here.
 * @throws RecipeInvalidError (`CIRCLET_RECIPE_INVALID`) with all problems of single keys
 */
export function parseWrittenRecipe(text: string, plugins: readonly string[] = []): WrittenRecipe {
  const document = readYaml(text);
  const isMapping = typeof document === 'object' && document !== null && !Array.isArray(document);
  return checkSchema(isMapping && plugins.length > 0 && !listsPlugins(document) ? { ...document, plugins } : document);
}

/**
 * Reads a recipe that a run saved, as in a checkpoint. `data.readerVersion` selects the rules by which a dataset's
 * files become classes and splits. A saved recipe spells out every key, so one without that key was trained with
 * version 1. A user's own file gets the newest version from {@link parseRecipe}.
 *
 * @throws RecipeInvalidError (`CIRCLET_RECIPE_INVALID`) with all problems
 */
export function parseStoredRecipe(text: string, autoPrecision: Recipe['precision'] = 'fp32'): Recipe {
  const document = readYaml(text);
  const written = checkSchema(document);
  const hasVersion = (document as { data?: { readerVersion?: number } }).data?.readerVersion !== undefined;
  return settleRecipe(
    hasVersion ? written : { ...written, data: { ...written.data, readerVersion: 1 } },
    autoPrecision,
  );
}

function listsPlugins(document: unknown): boolean {
  const plugins = (document as { plugins?: unknown } | null | undefined)?.plugins;
  return Array.isArray(plugins) ? plugins.length > 0 : plugins !== undefined;
}

/** Validates each key by itself, and fills in the defaults. @throws RecipeInvalidError */
export function checkSchema(document: unknown): WrittenRecipe {
  const value = resolveAliases(document);
  const schema = listsPlugins(value) ? recipeSchemaWithPlugins() : recipeSchema;
  const result = schema.safeParse(value, { reportInput: true });
  if (!result.success) throw new RecipeInvalidError(problemsOf(result.error.issues));
  const { model } = result.data;
  // A ViT's embedding dimension defaults to its number of features, not to the schema's default.
  const hasDimension = (value as { model: { embeddingDimension?: number } }).model.embeddingDimension !== undefined;
  if (model.backbone !== 'vit' || hasDimension) return result.data;
  return { ...result.data, model: { ...model, embeddingDimension: vitFeatures(model) } };
}

/**
 * Resolves every `auto`, then checks that the keys fit each other. `head.sharded: auto` shards the class weights
 * only if another key requires it, because the number of classes is not known here; see `shardedIfLarge`.
 */
export function settleRecipe(written: WrittenRecipe, autoPrecision: Recipe['precision']): Recipe {
  const { precision, head } = written;
  const recipe: Recipe = {
    ...written,
    precision: precision === 'auto' ? autoPrecision : precision,
    head: { ...head, sharded: head.sharded === 'auto' ? needsShardedHead(written) : head.sharded },
  };
  const problems = crossProblems(recipe);
  if (problems.length > 0) throw new RecipeInvalidError(problems);
  return recipe;
}

/** Leaves out the graph of an ONNX backbone, which people cannot read. `launch` takes it from `initialWeights` again. */
export function withoutGraph<R extends WrittenRecipe>(recipe: R): R {
  const { model } = recipe;
  return model.onnx === undefined ? recipe : { ...recipe, model: { ...model, onnx: { output: model.onnx.output } } };
}

/**
 * Formats a recipe as YAML, as it is printed and stored with every checkpoint.
 *
 * @example
 * const yaml = formatRecipe(parseRecipe(presetText('emoji-quickstart')));
 */
export function formatRecipe(recipe: WrittenRecipe): string {
  return stringify(recipe, { lineWidth: 120 });
}
