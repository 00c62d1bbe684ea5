// These lists let the package warn of unknown options. The type checker fails if one lacks an option of its type.
import { warnOfUnknownOptions } from '@circlet/common/internal';
import type { ImageShape } from './contract.ts';
import type { IndexOptions } from './core/build-index.ts';
import type { LinkOptions } from './core/data-folder.ts';
import type { SplitRule } from './core/split.ts';
import type { BytesDecoderOptions } from './decoder/bytes-decoder.ts';
import type { EmojiOptions } from './formats/emoji/open-emoji.ts';
import type { OpenDatasetOptions } from './formats/open-dataset.ts';
import type { PrepareOptions } from './formats/prepared/preparation.ts';
import type { ResizeOptions } from './image/resize.ts';
import type { LoaderOptions } from './loader/image-loader.ts';
import type { PkPlan, ShuffledPlan } from './samplers/plan.ts';
import type { AugmentOptions } from './transforms/augment.ts';

/** An option's entry is `true`, the list of its nested options, or an array of the words that it accepts. */
type Known<Options> = {
  readonly [Key in keyof Options]-?: true | Known<NonNullable<Options[Key]>> | readonly Options[Key][];
};

/** The names that recipes, PyTorch and `@circlet/loss` have for the options. */
const SYNONYMS = {
  augmentation: 'augment',
  cropPadding: 'padCrop',
  cropFill: 'padCrop',
  rotation: 'warp',
  scale: 'warp',
  randomResizedCrop: 'resizedCrop',
  horizontalFlip: 'flip',
  grayscale: 'grey',
  probability: 'share',
  padding: 'pixels',
  numWorkers: 'processes',
  cameraPattern: 'sourcePattern',
  cameras: 'acrossSources',
  microBatchSize: 'shardSize',
  batchSize: 'globalBatch',
  P: 'classesPerBatch',
  K: 'imagesPerClass',
};

const SHAPE: Known<ImageShape> = { height: true, width: true, channels: true };

const RESIZE: Known<ResizeOptions> = {
  fit: ['fill', 'cover'],
  kernel: true,
  shrinkOnLoad: true,
  cropFraction: true,
  averagesAreas: true,
  valueRange: true,
  isPreview: true,
  onRangeNote: true,
};

const AUGMENT: Known<AugmentOptions> = {
  resizedCrop: { scale: true, ratio: true },
  colorJitter: { brightness: true, contrast: true, saturation: true, hue: true, probability: true },
  warp: { degrees: true, scale: true, fill: true },
  padCrop: { pixels: true, fill: true },
  flip: true,
  grey: true,
  erase: { share: true, minArea: true, maxArea: true, minAspect: true, fill: true },
};

export const LOADER_OPTIONS: Known<LoaderOptions> = {
  shape: SHAPE,
  seed: true,
  resize: RESIZE,
  augment: AUGMENT,
  transforms: true,
  processes: true,
  threads: true,
  prefetch: true,
  maxBroken: true,
  decodeTimeoutMs: true,
  cache: true,
};

export const DECODER_OPTIONS: Known<BytesDecoderOptions> = { shape: SHAPE, resize: RESIZE, processes: true };

export const PREPARE_OPTIONS: Known<PrepareOptions> = {
  folder: true,
  pixels: SHAPE,
  resize: { ...RESIZE, cropFraction: true },
  detectorSha256: true,
  shardBytes: true,
  atOnce: true,
  signal: true,
  onProgress: true,
  onWait: true,
};

export const INDEX_OPTIONS: Known<IndexOptions> = {
  layout: true,
  namePattern: true,
  sourcePattern: true,
  classLevel: true,
  unknownLabels: true,
  allowEmptyClasses: true,
  allowLooseImages: true,
  readerVersion: true,
};

export const FOLDER_OPTIONS: Known<IndexOptions & LinkOptions> = { ...INDEX_OPTIONS, outsideLinks: true };
export const EMOJI_OPTIONS: Known<EmojiOptions> = { cacheDir: true, onProgress: true };

export const DATASET_OPTIONS: Known<OpenDatasetOptions> = {
  kind: true,
  ...FOLDER_OPTIONS,
  columns: true,
  imageRoot: true,
  pluginOptions: true,
  ...EMOJI_OPTIONS,
};

export const SPLIT_RULES: { readonly [Rule in SplitRule as Rule['kind']]: Known<Rule> } = {
  'every-nth': { kind: true, every: true, by: ['class', 'folder'] },
  'by-name': { kind: true, every: true, side: true, sides: true },
  'unseen-folders': { kind: true, folders: true },
  none: { kind: true },
};

/** `createSampler` passes a plan on with its `kind`. */
type WithKind<Plan> = Plan & { readonly kind?: string };

export const SHUFFLED_PLAN: Known<WithKind<ShuffledPlan>> = {
  kind: true,
  seed: true,
  globalBatch: true,
  shardSize: true,
  weights: true,
};

export const PK_PLAN: Known<WithKind<PkPlan>> = {
  kind: true,
  seed: true,
  classesPerBatch: true,
  imagesPerClass: true,
  shardSize: true,
  stepsPerEpoch: true,
  acrossSources: true,
  everyImage: true,
  weights: true,
};

/** Warns of each option, at any depth, that `known` lacks, and of each word that its option does not accept. */
export function warnOfUnknown(caller: string, options: object, known: object, prefix: string = ''): void {
  warnOfUnknownOptions(caller, options, known, { prefix, synonyms: SYNONYMS });
  for (const [key, entry] of Object.entries(known) as [string, true | object | unknown[]][]) {
    const value = (options as Record<string, unknown>)[key];
    if (entry === true || value === undefined || value === null) continue;
    if (!Array.isArray(entry)) warnOfUnknown(caller, value, entry, `${prefix}${key}.`);
    else if (!entry.includes(value)) {
      console.warn(
        `${caller}: ${prefix}${key} has the unknown value ${JSON.stringify(value)}. Use ${entry.join(' or ')}.`,
      );
    }
  }
}

/** Returns only the options that `known` lists, for a function that would warn of the others. */
export function knownPart<Options extends object>(options: Options, known: object): Options {
  return Object.fromEntries(Object.entries(options).filter(([key]) => key in known)) as Options;
}
