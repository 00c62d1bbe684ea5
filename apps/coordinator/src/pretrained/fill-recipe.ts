import { existsSync } from 'node:fs';
import { basename, dirname, join, sep } from 'node:path';
import { expandHome, UsageError } from '@circlet/common';
import { isBuiltIn, readYaml, type Recipe, resolveAliases, type WrittenRecipe } from '@circlet/recipe';
import { hubUrlOf, isHubUrl, parseHubUrl } from '@circlet/storage';
import {
  isOnnxFile,
  flagValues,
  readStoredRecipe,
  realWeightsPath,
  type RecipeFlags,
  recipeText,
  writtenRecipeOf,
} from '../settings/effective-recipe.ts';
import { needsExport } from './export-lines.ts';
import { keptModelKeys, withGraph, withOnnxFile } from './fill-graph.ts';
import { filledRecipe, mappingOf, reportDifferences } from './fill-keys.ts';
import { fitsNetwork, preprocessingOfWeights } from './onnx-backbone.ts';
import { isDescribed, openPretrained, type PretrainedModel, type PretrainedOptions } from './pretrained-model.ts';

interface FillOptions extends PretrainedOptions {
  /** The recipe file of the run that is resumed. */
  readonly resumed?: string | undefined;
}

/**
 * Parses a recipe (training config) with its flags. If it names pretrained weights, their config fills the keys that
 * neither sets: the preprocessing, and the whole network if the recipe names no backbone. The name of a model on the
 * Hugging Face hub is pinned to its commit. The graph of an ONNX file replaces a built-in backbone that it does not match.
 *
 * The first of these cases that applies decides:
 * 1. The resumed run, or the run that has the weights, has an ONNX backbone. Its graph and preprocessing are used.
 * 2. The weights have no config, as with a plain PyTorch file. The recipe stays as written.
 * 3. The resumed run began with these weights. Its stored recipe fills the keys, without a download.
 * 4. The weights are an ONNX file. It gives its preprocessing, and its graph unless the recipe's backbone is kept.
 * 5. The weights have a config of timm or transformers, which fills the keys.
 *
 * @param text The recipe's YAML.
 * @throws HubError, UsageError, RecipeInvalidError
 */
export async function recipeWithPretrained(
  text: string,
  flags: RecipeFlags,
  options: FillOptions,
): Promise<WrittenRecipe> {
  const { resumed, log } = options;
  const document = mappingOf(resolveAliases(readYaml(text)));
  const model = mappingOf(document['model']);
  const overrides = flagValues(flags);
  const source = 'model.initialWeights' in overrides ? overrides['model.initialWeights'] : model['initialWeights'];
  const asWritten = (): WrittenRecipe => writtenRecipeOf(text, flags, resumed);
  if (typeof source !== 'string') return asWritten();
  const backbone = (overrides['model.backbone'] ?? model['backbone']) as string | undefined;
  const hasNonOnnxBackbone = backbone !== undefined && backbone !== 'onnx';
  // A flag or a plugin is a deliberate choice, and no graph replaces it.
  const isBackboneFixed = hasNonOnnxBackbone && ('model.backbone' in overrides || !isBuiltIn('backbone', backbone));
  const hasGraphOfOtherWeights = (): boolean =>
    model['onnx'] !== undefined && !isSameSource(source, model['initialWeights'] ?? source);
  // If an ONNX graph is used, it replaces the network for which the recipe was written.
  const isReplaced = (model['backbone'] ?? 'onnx') !== 'onnx' || hasGraphOfOtherWeights();
  const output = overrides['model.onnx.output'] ?? mappingOf(keptModelKeys(document, isReplaced)['onnx'])['output'];
  const graphFill = { document, flags, resumed, isReplaced };

  const stored = resumed === undefined ? null : readStoredRecipe(resumed);
  const earlierRun = stored ?? recipeOfOnnxRun(expandHome(source));
  // Case 1: an earlier run has an ONNX backbone.
  if (earlierRun?.model.onnx !== undefined && !isBackboneFixed) {
    assertSameOutput(output, earlierRun);
    const resumesSameWeights = stored !== null && isSameSource(source, earlierRun.model.initialWeights);
    return withGraph(
      pretrainedOfRun(resumesSameWeights ? (earlierRun.model.initialWeights ?? source) : source, earlierRun),
      /* isStated */ true,
      graphFill,
    );
  }
  if (backbone === undefined && isOnnxFile(source) && !isDescribed(source)) {
    throw new UsageError(`model.initialWeights: expected an ONNX file, found none at ${source}. Check the path.`);
  }
  // Cases 2 and 3. `isDescribed` holds for a Hub model, an existing ONNX file, or a folder with one or a config.json.
  if (!isDescribed(source) && !isOnnxFile(source)) return asWritten();
  if (stored?.model.initialWeights != null && isSameSource(source, stored.model.initialWeights)) {
    return filledRecipe(document, flags, pretrainedOfRun(stored.model.initialWeights, stored), resumed);
  }
  // A resumed run has its weights and its preprocessing, so it does not read another local ONNX file.
  if (!isDescribed(source) || (stored !== null && isOnnxFile(source) && !isHubUrl(source))) return asWritten();

  const withWeights = resumed === undefined && options.withWeights !== false;
  const pretrained = (await openPretrained(source, { ...options, withWeights })) as PretrainedModel;
  const { architecture, library } = pretrained;
  // Case 4: the recipe's backbone is kept if it is fixed, or if the file's weights fit it and no output is named.
  if (isOnnxFile(pretrained.source)) {
    const wantsGraph = !hasNonOnnxBackbone || output !== undefined;
    if (isBackboneFixed || (!wantsGraph && (await fitsNetwork(pretrained.source, asWritten().model, options)))) {
      const { source: file, preprocessing: configured } = pretrained;
      const preprocessing = await preprocessingOfWeights(file, configured, asWritten().model, options);
      const filled = filledRecipe(document, flags, { ...pretrained, preprocessing }, resumed);
      if (preprocessing !== null) reportDifferences({ ...pretrained, preprocessing }, filled, log);
      return filled;
    }
    if (hasNonOnnxBackbone) log('note', `${source} is not the recipe's ${backbone}, so its own network is used.`);
    return await withOnnxFile(pretrained, graphFill, options);
  }
  // Case 5: a network that Circlet cannot build must be exported to ONNX, unless its weights fit the recipe.
  const isUnknownNetwork = architecture === null && library != null;
  if (isUnknownNetwork && backbone === undefined) throw needsExport(library, pretrained.source);
  const recipe = filledRecipe(document, flags, pretrained, resumed);
  const mustCheckFit = isUnknownNetwork && flags.check !== true && isBuiltIn('backbone', recipe.model.backbone);
  if (mustCheckFit && !(await fitsNetwork(pretrained.source, recipe.model, options)))
    throw needsExport(library, pretrained.source);
  reportDifferences(pretrained, recipe, log);
  return recipe;
}

/** A run has the weights only up to its own output. @throws UsageError */
function assertSameOutput(wanted: unknown, { model }: Recipe): void {
  if (wanted === undefined || wanted === model.onnx?.output) return;
  throw new UsageError(
    `--onnx-output: the run's network ends at ${model.onnx?.output}. To choose another tensor, start from the ONNX file.`,
  );
}

/** Returns the recipe of a run with an ONNX backbone, given its folder or a model file in it. Other weights give null. */
function recipeOfOnnxRun(path: string): Recipe | null {
  const folder = basename(path) === 'model.safetensors' ? dirname(path) : path;
  // A checkpoint lies two folders below its run's recipe.
  const folders = basename(dirname(folder)) === 'checkpoints' ? [folder, join(folder, '../..')] : [folder];
  const recipe = folders.map((each) => join(each, 'recipe.yaml')).find((each) => existsSync(each));
  // Other programs write files of this name too.
  return recipe !== undefined && /^ +backbone: onnx$/m.test(recipeText(recipe)) ? readStoredRecipe(recipe) : null;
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
