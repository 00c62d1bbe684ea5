// Completes a recipe from its pretrained weights. With --pretrained=hf://facebook/dinov2-small, for example, the
// model's JSON files supply the backbone, input size and normalization that the user has left out. That metadata comes
// from an earlier run's recipe, an ONNX file or a config.json. A bare PyTorch file has none.
import { existsSync } from 'node:fs';
import { basename, dirname, join, sep } from 'node:path';
import { locateModel } from '@circlet/checkpoint/internal';
import { expandHome, UsageError } from '@circlet/common';
import { isBuiltIn, readYaml, type Recipe, resolveAliases, type WrittenRecipe } from '@circlet/recipe';
import { hubUrlOf, isHubUrl, parseHubUrl } from '@circlet/storage';
import {
  isOnnxFile,
  readStoredRecipe,
  realWeightsPath,
  recipeText,
  writtenRecipeOf,
} from '../../cluster/settings/effective-recipe.ts';
import { flagValues, type RecipeFlags } from '../../cluster/settings/recipe-overrides.ts';
import { storedModel } from '../../cluster/settings/stored-model.ts';
import { needsExport } from './export-lines.ts';
import { keptModelKeys, type RecipeInput, withGraph, withOnnxFile } from './fill-graph.ts';
import {
  filledRecipe,
  type Mapping,
  mappingOf,
  normalizationDifferences,
  reportDifferences,
  warnOfContradictions,
  withNormalization,
} from './fill-keys.ts';
import { fitsNetwork, preprocessingOfWeights } from './onnx-backbone.ts';
import { isDescribed, openPretrained, type PretrainedModel, type PretrainedOptions } from './pretrained-model.ts';
import { normalizationOfWeights } from './run-normalization.ts';

interface FillOptions extends PretrainedOptions {
  /** The recipe file of the run that is resumed. */
  readonly resumed?: string | undefined;
}

/** What a recipe and its flags together ask for. The inherited `document` is the recipe's parsed YAML. */
interface WeightsRequest extends RecipeInput {
  /** Returns the recipe with its flags applied and nothing filled in. */
  readonly asWritten: () => WrittenRecipe;
  /** The path or Hub name of the pretrained weights. */
  readonly source: string;
  readonly backbone: string | undefined;
  /** Whether a flag or a plugin chose the backbone. That is deliberate, so no ONNX graph replaces it. */
  readonly isBackboneFixed: boolean;
  /** The name of the ONNX tensor to use as the embedding, if the user gave one. */
  readonly onnxOutput: unknown;
}

/**
 * Parses a recipe, applies its flags, and fills the unset keys. A Hugging Face Hub name is pinned to its commit.
 *
 * @param text The recipe's YAML.
 * @throws HubError, UsageError, RecipeInvalidError
 */
export async function recipeWithPretrained(
  text: string,
  flags: RecipeFlags,
  options: FillOptions,
): Promise<WrittenRecipe> {
  const { resumed } = options;
  const request = parseRequest(text, flags, resumed);
  if (request === null) return writtenRecipeOf(text, flags, resumed);
  const resumedRecipe = resumed === undefined ? null : readStoredRecipe(resumed);

  const withEarlierGraph = fillFromOnnxRun(request, resumedRecipe);
  if (withEarlierGraph !== null) return withEarlierGraph;
  const hasMetadata = isDescribed(request.source);
  if (!hasMetadata) return fillWithoutMetadata(request, resumedRecipe, options);
  return fillFromResumedRun(request, resumedRecipe) ?? (await fillFromMetadata(request, options));
}

/** Returns null if neither the recipe nor a flag names pretrained weights. */
function parseRequest(text: string, flags: RecipeFlags, resumed: string | undefined): WeightsRequest | null {
  const document = mappingOf(resolveAliases(readYaml(text)));
  const model = mappingOf(document['model']);
  const overrides = flagValues(flags);
  const source = 'model.initialWeights' in overrides ? overrides['model.initialWeights'] : model['initialWeights'];
  if (typeof source !== 'string') return null;
  const backbone = (overrides['model.backbone'] ?? model['backbone']) as string | undefined;
  const hasNonOnnxBackbone = backbone !== undefined && backbone !== 'onnx';
  const isBackboneFixed = hasNonOnnxBackbone && ('model.backbone' in overrides || !isBuiltIn('backbone', backbone));
  // If the recipe describes another network, an ONNX graph replaces it, and `keptModelKeys` drops its keys.
  const isReplaced = describesOtherNetwork(model, source);
  const onnxOutput = overrides['model.onnx.output'] ?? mappingOf(keptModelKeys(document, isReplaced)['onnx'])['output'];
  const asWritten = (): WrittenRecipe => writtenRecipeOf(text, flags, resumed);
  return { document, flags, resumed, source, backbone, isBackboneFixed, isReplaced, onnxOutput, asWritten };
}

/** Tells whether `model` names a backbone that is not ONNX, or has the graph of other weights than `source`. */
function describesOtherNetwork(model: Mapping, source: string): boolean {
  if ((model['backbone'] ?? 'onnx') !== 'onnx') return true;
  return model['onnx'] !== undefined && !isSameSource(source, model['initialWeights'] ?? source);
}

/** Reuses the ONNX graph of the resumed run, or of the run that made the weights. Returns null if none applies. */
function fillFromOnnxRun(request: WeightsRequest, resumedRecipe: Recipe | null): WrittenRecipe | null {
  const { source } = request;
  const run = resumedRecipe ?? recipeOfOnnxRun(expandHome(source));
  if (run?.model.onnx === undefined || request.isBackboneFixed) return null;
  assertSameOutput(request.onnxOutput, run);
  const resumesSameWeights = resumedRecipe !== null && isSameSource(source, run.model.initialWeights);
  const pinnedSource = resumesSameWeights ? (run.model.initialWeights ?? source) : source;
  return withGraph(pretrainedOfRun(pinnedSource, run), /* hasPreprocessing */ true, request);
}

/** Handles weights without a config.json, which fill at most the normalization, and an ONNX file that does not exist. */
function fillWithoutMetadata(
  request: WeightsRequest,
  resumedRecipe: Recipe | null,
  { log }: FillOptions,
): WrittenRecipe {
  const { document, flags, resumed, source, backbone, asWritten } = request;
  if (!isOnnxFile(source)) {
    // A restart keeps what its first attempt has used, whatever has become of the weights.
    const normalization = resumedRecipe?.data.normalization ?? normalizationOfWeights(source);
    const written = asWritten();
    const isForOtherChannels =
      Math.max(normalization?.mean.length ?? 0, normalization?.deviation.length ?? 0) > written.model.inputShape[2];
    if (normalization === null || isForOtherChannels) return written;
    const recipe = withNormalization(document, flags, normalization, resumed);
    if (resumedRecipe === null) warnOfContradictions(source, normalizationDifferences(recipe, normalization), log);
    return recipe;
  }
  // The missing file is needed here only if it has to define the network.
  if (backbone === undefined) {
    throw new UsageError(`model.initialWeights: expected an ONNX file, found none at ${source}. Check the path.`);
  }
  return fillFromResumedRun(request, resumedRecipe) ?? asWritten();
}

/** Fills the keys from a resumed run, which saves a download. Returns null if the weights' metadata must be read. */
function fillFromResumedRun(request: WeightsRequest, resumedRecipe: Recipe | null): WrittenRecipe | null {
  if (resumedRecipe === null) return null;
  const { document, flags, resumed, source, asWritten } = request;
  const { initialWeights } = resumedRecipe.model;
  if (initialWeights != null && isSameSource(source, initialWeights)) {
    return filledRecipe(document, flags, pretrainedOfRun(initialWeights, resumedRecipe), resumed);
  }
  // The run has its weights and its preprocessing, so it does not read another local ONNX file.
  return isOnnxFile(source) && !isHubUrl(source) ? asWritten() : null;
}

async function fillFromMetadata(request: WeightsRequest, options: FillOptions): Promise<WrittenRecipe> {
  const withWeights = request.resumed === undefined && options.withWeights !== false;
  const pretrained = (await openPretrained(request.source, { ...options, withWeights })) as PretrainedModel;
  if (isOnnxFile(pretrained.source)) return await fillFromOnnxFile(request, pretrained, options);
  return await fillFromConfig(request, pretrained, options);
}

/** Uses an ONNX file's graph. If the recipe's backbone is fixed or fits the weights, only preprocessing is filled. */
async function fillFromOnnxFile(
  request: WeightsRequest,
  pretrained: PretrainedModel,
  options: FillOptions,
): Promise<WrittenRecipe> {
  const { document, flags, resumed, source, backbone, isBackboneFixed, onnxOutput, asWritten } = request;
  const { log } = options;
  if (backbone === undefined || backbone === 'onnx') return await withOnnxFile(pretrained, request, options);
  const file = pretrained.source;
  const asksForGraph = onnxOutput !== undefined;
  const keepsBackbone = isBackboneFixed || (!asksForGraph && (await fitsNetwork(file, asWritten().model, options)));
  if (!keepsBackbone) {
    log('note', `${source} is not the recipe's ${backbone}, so its own network is used.`);
    return await withOnnxFile(pretrained, request, options);
  }
  const preprocessing = await preprocessingOfWeights(file, pretrained.preprocessing, asWritten().model, options);
  const recipe = filledRecipe(document, flags, { ...pretrained, preprocessing }, resumed);
  if (preprocessing !== null) reportDifferences({ ...pretrained, preprocessing }, recipe, log);
  return recipe;
}

/** Fills the keys from the config.json that timm or transformers has written. */
async function fillFromConfig(
  { document, flags, resumed, backbone }: WeightsRequest,
  pretrained: PretrainedModel,
  options: FillOptions,
): Promise<WrittenRecipe> {
  const { source, architecture, library } = pretrained;
  // A network that Circlet cannot build must be exported to ONNX, unless its weights fit the recipe's backbone.
  const isUnknownNetwork = architecture === null && library != null;
  if (isUnknownNetwork && backbone === undefined) throw needsExport(library, source);
  const recipe = filledRecipe(document, flags, pretrained, resumed);
  const mustCheckFit = isUnknownNetwork && flags.check !== true && isBuiltIn('backbone', recipe.model.backbone);
  if (mustCheckFit && !(await fitsNetwork(source, recipe.model, options))) throw needsExport(library, source);
  reportDifferences(pretrained, recipe, options.log);
  return recipe;
}

/** A run has the weights only up to its own output. @throws UsageError */
function assertSameOutput(wanted: unknown, { model }: Recipe): void {
  if (wanted === undefined || wanted === model.onnx?.output) return;
  throw new UsageError(
    `--onnx-output: the run's network ends at ${model.onnx?.output}. To choose another tensor, start from the ONNX file.`,
  );
}

/** Returns the recipe of a run with an ONNX backbone, given its folder, its model file or a checkpoint. Other weights give null. */
function recipeOfOnnxRun(path: string): Recipe | null {
  if (locateModel(path).checkpoint !== null) {
    const { recipe } = storedModel(path, '--pretrained');
    return recipe.model.backbone === 'onnx' ? recipe : null;
  }
  const recipe = join(basename(path) === 'model.safetensors' ? dirname(path) : path, 'recipe.yaml');
  // Other programs write files of this name too.
  return existsSync(recipe) && /^ +backbone: onnx$/m.test(recipeText(recipe)) ? readStoredRecipe(recipe) : null;
}

/** Tells whether a user's name stands for the weights that a recipe has stored. The hub may have changed since. */
function isSameSource(source: string, stored: unknown): boolean {
  if (typeof stored !== 'string') return false;
  const url = hubUrlOf(source);
  // A local source is the stored path itself, or a folder that contains it.
  if (url === null)
    return `${realWeightsPath(expandHome(stored))}${sep}`.startsWith(`${realWeightsPath(expandHome(source))}${sep}`);
  if (!isHubUrl(stored)) return false;
  const [given, pinned] = [parseHubUrl(url), parseHubUrl(stored)];
  // A branch or a tag matches any pinned commit.
  const namesCommit = /^[0-9a-f]{40}$/.test(given.revision);
  const isSameRevision = !namesCommit || given.revision === pinned.revision;
  const isSameFile = given.file === undefined || given.file === pinned.file;
  return given.repo === pinned.repo && isSameRevision && isSameFile;
}

/** Returns the model as a run has stored it. */
function pretrainedOfRun(source: string, { model, data: { resize, normalization } }: Recipe): PretrainedModel {
  return { source, architecture: model, preprocessing: { inputShape: model.inputShape, resize, normalization } };
}
