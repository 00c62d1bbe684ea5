import { warnOfUnknownOptions } from '@circlet/common/internal';
import type { ImageShape } from './contract.ts';

/**
 * Lists the options of a type for {@link warnOfUnknown}, and fails to compile if one is missing. An option's entry is
 * `true`, the list of its nested options, or an array of the words that it accepts.
 */
export type Known<Options> = {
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

export const SHAPE_KEYS: Known<ImageShape> = { height: true, width: true, channels: true };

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
