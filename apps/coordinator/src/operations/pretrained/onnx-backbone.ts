// Turns an ONNX file, as in `--pretrained=model.onnx`, into keys of a recipe. The graph is cut at the tensor that
// serves as the embedding, and is stored in the recipe without its weights.
import { readable, UsageError } from '@circlet/common';
import { MAX_RECIPE_GRAPH_BYTES, type ModelRecipe, type OverrideValue, overrideWritten } from '@circlet/recipe';
import { HubModel, type HubOptions, isHubUrl } from '@circlet/storage';
import type { OnnxModel } from '@circlet/weights';
import { readRecipe } from '../../cluster/settings/effective-recipe.ts';
import type { Architecture } from './architecture.ts';
import {
  assertNotNormalizedTwice,
  choosePreprocessing,
  preprocessingInMetadata,
  reportPreprocessing,
} from './onnx-preprocessing.ts';
import { inGrey, type Preprocessing } from './preprocessing.ts';

export const EXPORT_GUIDE = 'docs/train/weights-and-export.md#any-pytorch-model';

/** An output of this width has kept a classifier that could not be cut off, such as SqueezeNet's or the two of DeiT. */
const IMAGENET_CLASSES = 1000;

/** What the recipe and the flags say about the network. */
export interface OnnxChoices {
  /** The keys of the recipe's `model`. */
  readonly model: Readonly<Record<string, unknown>>;
  readonly overrides: Readonly<Record<string, OverrideValue>>;
  /** The recipe's input size, which is used if the graph takes any size. */
  readonly usualShape?: unknown;
  /** Whether the recipe sets `data.normalization`. */
  readonly hasNormalization?: boolean;
  /** Whether the recipe was written for another network, so that the model's own preprocessing comes first. */
  readonly isReplaced?: boolean;
}

interface DescribedOnnx {
  readonly architecture: Architecture & Pick<ModelRecipe, 'inputShape'>;
  readonly preprocessing: Preprocessing;
  /** False means that the preprocessing is ImageNet's, because the model states none. */
  readonly isStated: boolean;
  /** Tells the user what was chosen. */
  report(): void;
}

/**
 * Reads an ONNX file, checks that its graph can be trained, and returns the keys that describe it. The input size
 * comes from the flags and the recipe, else from the graph, else from the model's preprocessing.
 *
 * @param configured - The preprocessing of a config.json or preprocessor_config.json that goes with the file.
 * @throws UsageError, WeightsError, BackboneError, HubError, RecipeInvalidError
 */
export async function describeOnnx(
  source: string,
  configured: Preprocessing | null,
  choices: OnnxChoices,
  options: HubOptions,
): Promise<DescribedOnnx> {
  const { onnxBackbone, packBackbone, readOnnxModel, stateDictProblem } = await import('@circlet/weights');
  const file = await readOnnxModel(isHubUrl(source) ? new HubModel(source, options) : source);

  const chosen = choosePreprocessing(source, file, inputShapeOf(file), configured, options.log);
  assertNotNormalizedTwice(chosen, choices.overrides);
  const isStated = chosen.origin !== 'ImageNet';

  // The preprocessing keeps the size before the user's overrides, so that the caller can point out a difference.
  const fallback = Array.isArray(choices.usualShape)
    ? (choices.usualShape as number[])
    : chosen.preprocessing.inputShape;
  const preprocessing = { ...chosen.preprocessing, inputShape: inputShapeOf(file, fallback) };
  const requested = requestedModel(preprocessing.inputShape, choices);
  const { inputShape } = requested;

  // Circlet's own exports end in the embeddings, even where their last layer looks like a classifier.
  const [fileOutput] = file.graph.outputs;
  const isCircletExport = file.proto.producerName === 'circlet';
  const requestedOutput = requested.onnx?.output ?? (isCircletExport ? fileOutput : undefined);
  const onnx = packBackbone(file, { inputShape, output: requestedOutput });
  assertFitsInRecipe(source, onnx.graph);
  const network = onnxBackbone(onnx.graph, { inputShape, output: onnx.output });

  const userSetsDimension = 'embeddingDimension' in choices.model || 'model.embeddingDimension' in choices.overrides;
  const embeddingDimension = userSetsDimension ? requested.embeddingDimension : network.embeddingDimension;
  // Circlet's export may hold a final whitening or linear probe, which fits only the file's own output.
  const whitening = file.hasProjection && onnx.output === fileOutput;
  const architecture = { backbone: 'onnx', inputShape, embeddingDimension, ...(whitening && { whitening }), onnx };
  const isNormalizedByUser = userNormalizationWins(choices, isStated);

  function report(): void {
    const { log } = options;
    const numFeatures = network.embeddingDimension;
    const isOutputGuessed = requestedOutput === undefined;
    const where = file.graph.outputs.includes(onnx.output) ? 'its output' : 'its inner tensor';
    let note = `${source} maps ${inputShape.slice(0, 2).join('×')} pixels to ${numFeatures} features`;
    note += ` at ${where} ${readable(onnx.output, 200)}`;
    note += isOutputGuessed ? '; --onnx-output chooses another tensor.' : '.';
    if (embeddingDimension !== numFeatures)
      note += ` A new linear layer maps them to ${embeddingDimension} dimensions.`;
    log('note', note);
    warnOfPoorFeatures(numFeatures, isOutputGuessed, log);
    reportPreprocessing(chosen, isNormalizedByUser, log);
    if (!isCircletExport) reportExportProblem(stateDictProblem(network), log);
  }
  return { architecture, preprocessing, isStated, report };
}

/** Applies the user's `model` keys and flags. The schema takes only whole recipes, so any preset supplies the rest. */
function requestedModel(defaultShape: ModelRecipe['inputShape'], choices: OnnxChoices): ModelRecipe {
  const overrides = Object.entries(choices.overrides).filter(([key]) => key.startsWith('model.'));
  const model = { backbone: 'onnx', inputShape: defaultShape, ...choices.model } as unknown as ModelRecipe;
  return overrideWritten({ ...readRecipe('retrieval'), model }, Object.fromEntries(overrides)).model;
}

function assertFitsInRecipe(source: string, graph: string): void {
  if (graph.length <= MAX_RECIPE_GRAPH_BYTES) return;
  throw new UsageError(
    `${source} has a graph of ${graph.length} bytes, compressed and without its initializers, and at most ${MAX_RECIPE_GRAPH_BYTES} fit in a recipe. Export it with its weights as initializers, not as constants (${EXPORT_GUIDE}).`,
  );
}

/** Flags always win. The recipe wins too, unless it was written for another network and this one states its own. */
function userNormalizationWins({ overrides, hasNormalization, isReplaced }: OnnxChoices, isStated: boolean): boolean {
  if (Object.keys(overrides).some((key) => /^data\.normalization(?!\.bgr)/.test(key))) return true;
  if (isReplaced === true && isStated) return false;
  return hasNormalization === true;
}

function warnOfPoorFeatures(numFeatures: number, isOutputGuessed: boolean, log: HubOptions['log']): void {
  if (isOutputGuessed && numFeatures === IMAGENET_CLASSES) {
    log(
      'warn',
      `These ${IMAGENET_CLASSES} features are probably ImageNet's class scores, which make poor embeddings. Export the model without its classifier, or choose a tensor before it with --onnx-output.`,
    );
  }
  if (numFeatures === 1) log('warn', 'One feature is no embedding. Choose a wider tensor with --onnx-output.');
}

function reportExportProblem(problem: string | null, log: HubOptions['log']): void {
  if (problem === null) return;
  log(
    'note',
    `The trained model can be exported as ONNX, but not for load_state_dict, because ${problem}. ${EXPORT_GUIDE} shows an export that keeps names and batch norms.`,
  );
}

/** Fills the sides that the file leaves free from `fallback`. [B, 3, ?, ?] and [256, 128] give [256, 128, 3]. */
function inputShapeOf(file: OnnxModel, fallback: readonly number[] = []): ModelRecipe['inputShape'] {
  const [height, width, channels] = declaredShape(file);
  return [height ?? fallback[0] ?? 224, width ?? fallback[1] ?? 224, channels];
}

/** Returns the input's height, width and channels. A side that the file leaves free is null. */
function declaredShape({ images }: OnnxModel): [number | null, number | null, 1 | 3] {
  const [, axis1 = null, axis2 = null, axis3 = null] = images.shape;
  // The layout is NHWC if only the last axis can be the channels, and otherwise NCHW.
  if (axis1 !== 1 && axis1 !== 3 && (axis3 === 1 || axis3 === 3)) return [axis1, axis2, axis3];
  return [axis2, axis3, axis1 === 1 ? 1 : 3];
}

/**
 * Returns the preprocessing that an ONNX file states, for a recipe that takes only its weights, or null if it has none.
 * @param configured - As for {@link describeOnnx}.
 */
export async function preprocessingOfWeights(
  source: string,
  configured: Preprocessing | null,
  { inputShape }: ModelRecipe,
  options: HubOptions,
): Promise<Preprocessing | null> {
  const { readWeights } = await import('@circlet/weights');
  const { metadata } = await readWeights(isHubUrl(source) ? new HubModel(source, options) : source, {
    classWeights: false,
  });
  const stated = preprocessingInMetadata(metadata, inputShape, options.log) ?? configured;
  const [, , channels] = inputShape;
  return stated !== null && channels === 1 ? inGrey(stated) : stated;
}

/** Tells whether a file holds the weights of this built-in network. */
export async function fitsNetwork(source: string, model: ModelRecipe, options: HubOptions): Promise<boolean> {
  const { matchWeights, readWeights, WeightsError } = await import('@circlet/weights');
  const { buildNetwork } = await import('@circlet/training/network');
  try {
    const weights = await readWeights(isHubUrl(source) ? new HubModel(source, options) : source, {
      classWeights: false,
    });
    await matchWeights(weights, buildNetwork(model));
    return true;
  } catch (error) {
    if (error instanceof WeightsError) return false;
    throw error;
  }
}
