// Chooses how images are normalized for a pretrained ONNX model: (pixel − mean) / deviation, with pixels from 0 to 255.
// Some graphs scale their own input, for example by beginning with x / 255. Such a graph gets unnormalized pixels.
import { isRecord, messageOf, readable, UsageError } from '@circlet/common';
import type { HubOptions } from '@circlet/storage';
import type { OnnxModel } from '@circlet/weights';
import { statedPreprocessing as circletPreprocessing } from '../../cluster/settings/model-metadata.ts';
import {
  imageNetPreprocessing,
  inGrey,
  openClipPreprocessing,
  type Preprocessing,
  timmPreprocessing,
  transformersPreprocessing,
  unnormalized,
  warnOfProblem,
} from './preprocessing.ts';

interface ChosenPreprocessing {
  readonly preprocessing: Preprocessing;
  readonly origin: 'metadata' | 'configuration' | 'graph' | 'ImageNet';
  /** If the origin is the graph, this tells the user how it scales its input. */
  readonly scalingNote?: string;
  /** Whether the metadata or configuration subtracts a mean, which the graph's scaling does not. */
  readonly dropsMean?: boolean;
}

/** Takes an ONNX file's preprocessing from its metadata, else from its config file, else from ImageNet. */
export function choosePreprocessing(
  source: string,
  { metadata, images }: OnnxModel,
  inputShape: Preprocessing['inputShape'],
  inConfigFile: Preprocessing | null,
  log: HubOptions['log'],
): ChosenPreprocessing {
  const [, , channels] = inputShape;
  const inMetadata = preprocessingInMetadata(metadata, inputShape, log);
  let stated = inMetadata ?? inConfigFile;
  if (stated !== null && channels === 1) stated = inGrey(stated);
  const preprocessing = stated ?? imageNetPreprocessing(channels);

  // `images.range` is set if the graph scales its own input. The metadata of Circlet's export already allows for that.
  const isCircletExport = circletPreprocessing(metadata) !== null;
  if (images.range !== null && !isCircletExport) {
    const { white: maxPixel, isCentred: graphSubtractsMean, reason } = images.range;
    const statesMean = stated !== null && stated.normalization.mean.some((each) => each !== 0);
    return {
      preprocessing: unnormalized(preprocessing, maxPixel),
      origin: 'graph',
      scalingNote: `${source} scales its own input and takes pixels from 0 to ${maxPixel}: ${reason}.`,
      dropsMean: statesMean && !graphSubtractsMean,
    };
  }
  if (stated === null) return { preprocessing, origin: 'ImageNet' };
  return { preprocessing, origin: inMetadata === null ? 'configuration' : 'metadata' };
}

/** Reads the entries that Circlet's export writes, or a config of timm or transformers that is stored as JSON. */
export function preprocessingInMetadata(
  metadata: OnnxModel['metadata'],
  inputShape: Preprocessing['inputShape'],
  log: HubOptions['log'],
): Preprocessing | null {
  const own = circletPreprocessing(metadata);
  if (own !== null) return { ...own, inputShape };
  const key = ['pretrained_cfg', 'preprocessor_config', 'preprocess_cfg'].find((each) => each in metadata);
  if (key === undefined) return null;
  const onProblem = warnOfProblem(`the model's metadata ${key}`, log);
  let config: unknown;
  try {
    config = JSON.parse(metadata[key] ?? '');
  } catch (error) {
    onProblem(`it is not valid JSON (${readable(messageOf(error), 200)})`);
  }
  if (key === 'preprocess_cfg') return isRecord(config) ? openClipPreprocessing(config, onProblem) : null;
  return key === 'pretrained_cfg'
    ? timmPreprocessing(config, onProblem)
    : transformersPreprocessing(config, undefined, onProblem);
}

/** Refuses --mean and --std if they would normalize the input of a graph that scales it itself. @throws UsageError */
export function assertNotNormalizedTwice(
  { scalingNote, preprocessing: { normalization } }: ChosenPreprocessing,
  overrides: Readonly<Record<string, unknown>>,
): void {
  if (scalingNote === undefined) return; // The graph does not scale its input.
  const contradictsGraph = (key: 'mean' | 'deviation'): boolean => {
    const given = overrides[`data.normalization.${key}`];
    // --mean and --std arrive as arrays. A value of --set is still a string, and deliberately skips this check.
    if (!Array.isArray(given)) return false;
    const needed = normalization[key][0] ?? 0;
    const tolerance = 1; // This is one grey level out of 255.
    return given.some((value) => Math.abs(Number(value) - needed) > tolerance);
  };
  if (!contradictsGraph('mean') && !contradictsGraph('deviation')) return;
  throw new UsageError(
    `${scalingNote} With --mean and --std its images would be normalized twice, so omit both. To normalize them anyway, use --set=data.normalization.mean=[…] and --set=data.normalization.deviation=[…].`,
  );
}

/** Logs where the normalization comes from. It prints values from 0 to 1, as --mean and --std take them. */
export function reportPreprocessing(
  { preprocessing: { normalization }, origin, scalingNote, dropsMean = false }: ChosenPreprocessing,
  isNormalizedByUser: boolean,
  log: HubOptions['log'],
): void {
  const [mean, std] = [normalization.mean, normalization.deviation].map((values) =>
    values.map((value) => Number((value / 255).toPrecision(4))).join(','),
  );
  if (scalingNote !== undefined) log('note', scalingNote);
  if (isNormalizedByUser) {
    if (origin === 'ImageNet')
      log('note', 'The model states no preprocessing, so images are normalized as the recipe or the flags say.');
  } else if (dropsMean) {
    log(
      'warn',
      "The model's configuration subtracts a mean, but its graph does not, and Circlet follows the graph. If the model needs that mean, set data.normalization with --set.",
    );
  } else if (origin === 'ImageNet') {
    log(
      'warn',
      `The model states no preprocessing that Circlet can use, so ImageNet's normalization is used: --mean=${mean} --std=${std}. If the model expects another, pass its values to train, launch or import. InsightFace's models take --mean=0.5 --std=0.5, and AdaFace's also --bgr.`,
    );
  } else if (origin !== 'graph') {
    log('note', `The preprocessing comes from the model's ${origin}: mean ${mean} and std ${std}.`);
  }
  if (normalization.bgr === true) log('note', 'The model takes its channels in the order BGR.');
}
