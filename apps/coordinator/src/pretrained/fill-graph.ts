// Gives a recipe (training config) the network of an ONNX file, or that of a run which began with one.
import type { WrittenRecipe } from '@circlet/recipe';
import { overridesOf, type RecipeFlags } from '../settings/effective-recipe.ts';
import type { Architecture } from './architecture.ts';
import { filledRecipe, type Mapping, mappingOf, reportDifferences } from './fill-keys.ts';
import { describeOnnx } from './onnx-backbone.ts';
import type { PretrainedModel, PretrainedOptions } from './pretrained-model.ts';

interface GraphFill {
  /** The recipe's parsed YAML, before validation. */
  readonly document: Mapping;
  readonly flags: RecipeFlags;
  /** The recipe file of the run that is resumed. */
  readonly resumed: string | undefined;
  /** Whether the recipe's network, input and preprocessing were written for other weights. */
  readonly isReplaced: boolean;
}

/** These keys of `model` say how to train, so they hold for any network. */
const TRAINING_KEYS = ['batchNorm', 'linearProbe', 'whitening', 'recompute', 'initialWeights'];

/** Returns the keys of the recipe's `model` that still apply when the backbone is an ONNX graph. */
export function keptModelKeys(document: Mapping, isReplaced: boolean): Mapping {
  const model = mappingOf(document['model']);
  // Beside a built-in backbone, `onnx` can only be meant for the graph that replaces it.
  const kept = model['backbone'] === 'onnx' ? TRAINING_KEYS : [...TRAINING_KEYS, 'onnx'];
  return Object.fromEntries(Object.entries(model).filter(([key]) => !isReplaced || kept.includes(key)));
}

export async function withOnnxFile(
  { source, preprocessing }: PretrainedModel,
  fill: GraphFill,
  options: PretrainedOptions,
): Promise<WrittenRecipe> {
  const [model, data] = [mappingOf(fill.document['model']), mappingOf(fill.document['data'])];
  const choices = {
    model: keptModelKeys(fill.document, fill.isReplaced),
    overrides: overridesOf(fill.flags),
    usualShape: model['inputShape'],
    hasNormalization: data['normalization'] !== undefined,
    isReplaced: fill.isReplaced,
  };
  const described = await describeOnnx(source, preprocessing, choices, options);
  const pretrained = { ...described, source };
  const recipe = withGraph(pretrained, described.isStated, fill);
  // A recipe that has this graph already was made from this file, and the choices were reported then.
  if (mappingOf(model['onnx'])['graph'] === described.architecture.onnx?.graph) return recipe;
  described.report();
  if (described.isStated) reportDifferences(pretrained, recipe, options.log);
  return recipe;
}

/**
 * Returns the recipe with the pretrained graph as its backbone.
 * @param isStated - Whether the model states its preprocessing. Otherwise `pretrained` has ImageNet's as a default.
 */
export function withGraph(pretrained: PretrainedModel, isStated: boolean, fill: GraphFill): WrittenRecipe {
  const { document, flags, resumed, isReplaced } = fill;
  const { inputShape, embeddingDimension, whitening, linearProbe, onnx } = pretrained.architecture as Architecture;
  // A linear probe and whitening use the same final layer. Loading it as whitening leaves the backbone trainable.
  const hasProjection = whitening === true || (linearProbe === true && resumed === undefined);
  const kept = keptModelKeys(document, isReplaced);
  const graphKeys = {
    backbone: 'onnx',
    inputShape,
    embeddingDimension,
    ...(hasProjection && kept['linearProbe'] !== true && { whitening: true }),
  };
  const { normalization: _normalization, resize: _resize, ...withoutPreprocessing } = mappingOf(document['data']);
  const data = isReplaced && isStated ? withoutPreprocessing : document['data'];
  const recipe = filledRecipe(
    { ...document, model: { ...graphKeys, ...kept, onnx }, data },
    flags,
    pretrained,
    resumed,
  );
  return { ...recipe, model: { ...recipe.model, onnx } };
}
