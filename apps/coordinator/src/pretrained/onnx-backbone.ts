// Describes the network in an ONNX file in a recipe's (training config's) terms.
import { messageOf, readable, UsageError } from '@circlet/common';
import { MAX_RECIPE_GRAPH_BYTES, type ModelRecipe, type OverrideValue, overrideWritten } from '@circlet/recipe';
import { HubModel, type HubOptions, isHubUrl } from '@circlet/storage';
import type { OnnxModel } from '@circlet/weights';
import { readRecipe } from '../settings/effective-recipe.ts';
import { statedPreprocessing } from '../settings/model-metadata.ts';
import type { Architecture } from './architecture.ts';
import {
  imageNetPreprocessing,
  inGrey,
  type Preprocessing,
  timmPreprocessing,
  transformersPreprocessing,
  unnormalized,
  warnOfProblem,
} from './preprocessing.ts';

export const EXPORT_GUIDE = 'docs/weights-and-export.md#any-pytorch-model';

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
 * Reads an ONNX file, checks that its graph can be trained, and returns the keys that describe it. The preprocessing
 * comes from the file's metadata, else from `configured`, else from ImageNet. The input size comes from the flags and
 * the recipe, else from the graph, else from that preprocessing.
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
  const [height, width, channels] = declaredShape(file);
  const inMetadata = preprocessingInMetadata(file.metadata, [height ?? 224, width ?? 224, channels], options.log);
  const inMetadataOrConfig = inMetadata ?? configured;
  const documented = inMetadataOrConfig !== null && channels === 1 ? inGrey(inMetadataOrConfig) : inMetadataOrConfig;
  // A graph that scales its own input gets unnormalized pixels from 0 to `range.white`, whatever its config says.
  // Circlet's own metadata already accounts for that.
  const range = statedPreprocessing(file.metadata) === null ? file.images.range : null;
  const stated = range === null ? documented : unnormalized(documented ?? imageNetPreprocessing(channels), range.white);
  const scalingNote =
    range && `${source} scales its own input and takes pixels from 0 to ${range.white}: ${range.reason}.`;
  if (stated !== null && scalingNote !== null) assertNotNormalizedTwice(scalingNote, stated, choices.overrides);
  const fallbackShape = Array.isArray(choices.usualShape)
    ? (choices.usualShape as number[])
    : (stated?.inputShape ?? []);
  const ownShape = [height ?? fallbackShape[0] ?? 224, width ?? fallbackShape[1] ?? 224, channels] as const;

  // The schema validates only whole recipes, so the `model` section is validated inside an arbitrary preset.
  const overrides = Object.entries(choices.overrides).filter(([key]) => key.startsWith('model.'));
  const written = { backbone: 'onnx', inputShape: ownShape, ...choices.model } as unknown as ModelRecipe;
  const { model } = overrideWritten({ ...readRecipe('retrieval'), model: written }, Object.fromEntries(overrides));
  const { inputShape } = model;
  const hasDimension = 'embeddingDimension' in choices.model || 'model.embeddingDimension' in choices.overrides;

  // Circlet's own exports end in the embeddings, even where their last layer looks like a classifier.
  const [fileOutput] = file.graph.outputs;
  const output = model.onnx?.output ?? (file.proto.producerName === 'circlet' ? fileOutput : undefined);
  const onnx = packBackbone(file, { inputShape, output });
  if (onnx.graph.length > MAX_RECIPE_GRAPH_BYTES) {
    throw new UsageError(
      `${source} has a graph of ${onnx.graph.length} bytes, compressed and without its initializers, and at most ${MAX_RECIPE_GRAPH_BYTES} fit in a recipe. Export it with its weights as initializers, not as constants (${EXPORT_GUIDE}).`,
    );
  }
  const network = onnxBackbone(onnx.graph, { inputShape, output: onnx.output });
  const embeddingDimension = hasDimension ? model.embeddingDimension : network.embeddingDimension;
  // Circlet's export may hold a final whitening or linear probe, which fits only the file's own output.
  const whitening = file.hasProjection && onnx.output === fileOutput;
  const preprocessing = { ...(stated ?? imageNetPreprocessing(channels)), inputShape: ownShape };
  const userNormalizationWins =
    (choices.hasNormalization === true && (stated === null || choices.isReplaced !== true)) ||
    Object.keys(choices.overrides).some((key) => /^data\.normalization(?!\.bgr)/.test(key));

  function report(): void {
    const { log } = options;
    const where = file.graph.outputs.includes(onnx.output) ? 'its output' : 'its inner tensor';
    log(
      'note',
      `${source} maps ${inputShape.slice(0, 2).join('×')} pixels to ${network.embeddingDimension} features at ${where} ${readable(onnx.output, 200)}` +
        (output === undefined ? '; --onnx-output chooses another tensor.' : '.') +
        (embeddingDimension === network.embeddingDimension
          ? ''
          : ` A new linear layer maps them to ${embeddingDimension} dimensions.`),
    );
    if (output === undefined && network.embeddingDimension === IMAGENET_CLASSES) {
      log(
        'warn',
        `These ${IMAGENET_CLASSES} features are probably ImageNet's class scores, which make poor embeddings. Export the model without its classifier, or choose a tensor before it with --onnx-output.`,
      );
    }
    if (network.embeddingDimension === 1) {
      log('warn', 'One feature is no embedding. Choose a wider tensor with --onnx-output.');
    }
    const [mean, std] = [preprocessing.normalization.mean, preprocessing.normalization.deviation].map((values) =>
      values.map((value) => Number((value / 255).toPrecision(4))).join(','),
    );
    if (scalingNote !== null) {
      log('note', scalingNote);
      if (
        range?.isCentred === false &&
        !userNormalizationWins &&
        documented?.normalization.mean.some((each) => each !== 0)
      ) {
        log(
          'warn',
          "The model's configuration subtracts a mean, but its graph does not, and Circlet follows the graph. If the model needs that mean, set data.normalization with --set.",
        );
      }
    } else if (stated === null && userNormalizationWins) {
      log('note', 'The model states no preprocessing, so images are normalized as the recipe or the flags say.');
    } else if (stated === null) {
      log(
        'warn',
        `The model states no preprocessing that Circlet can use, so ImageNet's normalization is used: --mean=${mean} --std=${std}. If the model expects another, pass its values to train, launch or import. InsightFace's models take --mean=0.5 --std=0.5, and AdaFace's also --bgr.`,
      );
    } else if (!userNormalizationWins) {
      log(
        'note',
        `The preprocessing comes from the model's ${inMetadata === null ? 'configuration' : 'metadata'}: mean ${mean} and std ${std}.`,
      );
    }
    if (stated?.normalization.bgr === true) log('note', 'The model takes its channels in the order BGR.');
    const problem = file.proto.producerName === 'circlet' ? null : stateDictProblem(network);
    if (problem !== null) {
      log(
        'note',
        `The trained model can be exported as ONNX, but not for load_state_dict, because ${problem}. ${EXPORT_GUIDE} shows an export that keeps names and batch norms.`,
      );
    }
  }
  const architecture = { backbone: 'onnx', inputShape, embeddingDimension, ...(whitening && { whitening }), onnx };
  return { architecture, preprocessing, isStated: stated !== null, report };
}

/** Refuses --mean and --std that a graph's own scaling rules out. Values of `--set` are text, and pass. @throws UsageError */
function assertNotNormalizedTwice(
  scalingNote: string,
  { normalization }: Preprocessing,
  overrides: OnnxChoices['overrides'],
): void {
  const contradictsGraph = (key: 'mean' | 'deviation'): boolean => {
    const given = overrides[`data.normalization.${key}`];
    return Array.isArray(given) && given.some((value) => Math.abs(Number(value) - (normalization[key][0] ?? 0)) > 1);
  };
  if (!contradictsGraph('mean') && !contradictsGraph('deviation')) return;
  throw new UsageError(
    `${scalingNote} With --mean and --std its images would be normalized twice, so omit both. To normalize them anyway, use --set=data.normalization.mean=[…] and --set=data.normalization.deviation=[…].`,
  );
}

/** Returns the input's height, width and channels. A side that the file leaves free is null. */
function declaredShape({ images }: OnnxModel): [number | null, number | null, 1 | 3] {
  const [, axis1 = null, axis2 = null, axis3 = null] = images.shape;
  // The layout is NHWC if only the last axis can be the channels, and otherwise NCHW.
  if (axis1 !== 1 && axis1 !== 3 && (axis3 === 1 || axis3 === 3)) return [axis1, axis2, axis3];
  return [axis2, axis3, axis1 === 1 ? 1 : 3];
}

/** Reads the entries that Circlet's export writes, or those of the guide's lines for timm and transformers. */
function preprocessingInMetadata(
  metadata: OnnxModel['metadata'],
  inputShape: Preprocessing['inputShape'],
  log: HubOptions['log'],
): Preprocessing | null {
  const own = statedPreprocessing(metadata);
  if (own !== null) return { ...own, inputShape };
  const key = ['pretrained_cfg', 'preprocessor_config'].find((each) => each in metadata);
  if (key === undefined) return null;
  const onProblem = warnOfProblem(`the model's metadata ${key}`, log);
  let config: unknown;
  try {
    config = JSON.parse(metadata[key] ?? '');
  } catch (error) {
    onProblem(`it is not valid JSON (${readable(messageOf(error), 200)})`);
  }
  return key === 'pretrained_cfg'
    ? timmPreprocessing(config, onProblem)
    : transformersPreprocessing(config, undefined, onProblem);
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
  const { metadata } = await readWeights(isHubUrl(source) ? new HubModel(source, options) : source);
  const stated = preprocessingInMetadata(metadata, inputShape, options.log) ?? configured;
  const [, , channels] = inputShape;
  return stated !== null && channels === 1 ? inGrey(stated) : stated;
}

/** Tells whether a file holds the weights of this built-in network. */
export async function fitsNetwork(source: string, model: ModelRecipe, options: HubOptions): Promise<boolean> {
  const { matchWeights, readWeights, WeightsError } = await import('@circlet/weights');
  const { buildNetwork } = await import('@circlet/training/network');
  try {
    await matchWeights(
      await readWeights(isHubUrl(source) ? new HubModel(source, options) : source),
      buildNetwork(model),
    );
    return true;
  } catch (error) {
    if (error instanceof WeightsError) return false;
    throw error;
  }
}
