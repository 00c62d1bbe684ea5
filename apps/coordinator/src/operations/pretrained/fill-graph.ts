// This file makes an ONNX graph the backbone of a recipe. For example, --pretrained=net.onnx turns
// `model: { backbone: iresnet, depth: 50, linearProbe: true }` into `{ backbone: onnx, onnx: …, linearProbe: true }`,
// with the graph's input shape and embedding size. `depth` is dropped, because it describes the replaced network.
import type { WrittenRecipe } from '@circlet/recipe';
import { overridesOf, type RecipeFlags } from '../../cluster/settings/recipe-overrides.ts';
import type { Architecture } from './architecture.ts';
import { filledRecipe, type Mapping, mappingOf, reportDifferences } from './fill-keys.ts';
import { describeOnnx } from './onnx-backbone.ts';
import type { PretrainedModel, PretrainedOptions } from './pretrained-model.ts';

/** The recipe as the user gave it. */
export interface RecipeInput {
  /** The recipe's parsed YAML, before validation. */
  readonly document: Mapping;
  readonly flags: RecipeFlags;
  /** The recipe file of the run that is resumed. */
  readonly resumed: string | undefined;
  /** Whether the recipe describes another network, which the graph replaces. */
  readonly isReplaced: boolean;
}

/** These keys of `model` say how to train, so they hold for any network. */
const TRAINING_KEYS = ['batchNorm', 'linearProbe', 'whitening', 'recompute', 'initialWeights'];

/** Reads an ONNX file, returns the recipe with its graph, and tells the user what was taken from the file. */
export async function withOnnxFile(
  { source, preprocessing }: PretrainedModel,
  input: RecipeInput,
  options: PretrainedOptions,
): Promise<WrittenRecipe> {
  const { document, flags, isReplaced } = input;
  const model = mappingOf(document['model']);
  const userChoices = {
    model: keptModelKeys(document, isReplaced),
    overrides: overridesOf(flags),
    // This shape is used if the graph accepts any input size.
    usualShape: model['inputShape'],
    hasNormalization: mappingOf(document['data'])['normalization'] !== undefined,
    isReplaced,
  };
  const onnxModel = await describeOnnx(source, preprocessing, userChoices, options);
  const hasPreprocessing = onnxModel.isStated;
  const pretrained = { ...onnxModel, source };
  const recipe = withGraph(pretrained, hasPreprocessing, input);
  // A recipe that has this graph already was made from this file, and the user was told then.
  if (mappingOf(model['onnx'])['graph'] === onnxModel.architecture.onnx?.graph) return recipe;
  onnxModel.report();
  if (hasPreprocessing) reportDifferences(pretrained, recipe, options.log);
  return recipe;
}

/**
 * Returns the recipe with the graph of `pretrained`, which comes from an ONNX file or from an earlier run.
 * @param hasPreprocessing - False if the preprocessing of `pretrained` is only a default, such as ImageNet's.
 */
export function withGraph(pretrained: PretrainedModel, hasPreprocessing: boolean, input: RecipeInput): WrittenRecipe {
  const { document, flags, resumed, isReplaced } = input;
  const architecture = pretrained.architecture as Architecture;
  const model = modelSection(architecture, input);
  // The replaced network's preprocessing is dropped, so that `filledRecipe` fills in the graph's.
  const { normalization: _normalization, resize: _resize, ...withoutPreprocessing } = mappingOf(document['data']);
  const data = isReplaced && hasPreprocessing ? withoutPreprocessing : document['data'];
  const recipe = filledRecipe({ ...document, model, data }, flags, pretrained, resumed);
  // `filledRecipe` has applied the flags, which must not overwrite the graph's description.
  return { ...recipe, model: { ...recipe.model, onnx: architecture.onnx } };
}

/** Returns the recipe's `model` section, in which the user's keys override the graph's defaults. */
function modelSection(architecture: Architecture, { document, resumed, isReplaced }: RecipeInput): Mapping {
  const { inputShape, embeddingDimension, whitening, linearProbe, onnx } = architecture;
  const userKeys = keptModelKeys(document, isReplaced);
  const defaults: Record<string, unknown> = { backbone: 'onnx', inputShape, embeddingDimension };
  // `whitening` and `linearProbe` add the same final linear layer, but a probe also freezes the backbone. So a new run
  // loads a probe's layer as whitening, unless the user asks for a probe again.
  const isNewRunFromProbe = linearProbe === true && resumed === undefined;
  const wantsProbe = userKeys['linearProbe'] === true;
  if ((whitening === true || isNewRunFromProbe) && !wantsProbe) defaults['whitening'] = true;
  return { ...defaults, ...userKeys, onnx };
}

/** Returns the keys of the recipe's `model` that still apply when the backbone is an ONNX graph. */
export function keptModelKeys(document: Mapping, isReplaced: boolean): Mapping {
  const model = mappingOf(document['model']);
  if (!isReplaced) return { ...model };
  // With `backbone: onnx`, the `onnx` options belong to the old graph. Otherwise they can only mean the new one.
  const keptKeys = model['backbone'] === 'onnx' ? TRAINING_KEYS : [...TRAINING_KEYS, 'onnx'];
  return Object.fromEntries(Object.entries(model).filter(([key]) => keptKeys.includes(key)));
}
