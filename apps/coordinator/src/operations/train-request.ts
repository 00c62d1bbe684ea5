// `circlet train` reads its flags and the model that it starts from here, before it chooses a recipe.
import { existsSync } from 'node:fs';
import { basename, dirname, join, resolve } from 'node:path';
import { locateModel } from '@circlet/checkpoint/internal';
import { expandHome } from '@circlet/common';
import type { DataRecipe } from '@circlet/recipe';
import { rememberedLabels } from '@circlet/training/loader';
import { type GraphTraits, graphTraits } from './auto-recipe/graph-traits.ts';
import type { Situation } from './auto-recipe/situation.ts';
import { framingOf, modeOf, positive } from './auto-recipe/user-choices.ts';
import { EMOJI_RECIPE } from '../cluster/settings/built-in-recipe.ts';
import type { LaunchFlags } from './resolve-launch.ts';
import type { LAUNCH_DEFAULTS } from './coordinate.ts';
import { flagValues, imageSizeOf, type KeyValues, overridesOf } from '../cluster/settings/recipe-overrides.ts';
import { writtenRecipe } from '../cluster/settings/effective-recipe.ts';
import { wholeNumber } from '../cluster/settings/parse-values.ts';
import { SFACE } from '../cluster/settings/pinned-files.ts';
import { storedModel } from '../cluster/settings/stored-model.ts';
import { type PretrainedOptions, type PretrainedSections, pretrainedSections } from './pretrained/pretrained-model.ts';

export interface TrainOptions extends Omit<LaunchFlags, keyof typeof LAUNCH_DEFAULTS> {
  /** `probe` trains a linear layer, `fine-tune` the whole network, and `quick` fine-tunes in few steps. */
  readonly mode?: string;
  /** The time budget of the whole command. */
  readonly minutes?: number;
  readonly rendezvousTimeout?: number;
}

export const DEFAULT_MODEL = 'hf://facebook/dinov2-small';

/** The user's flags and their parsed values. `Situation['fixed']` is what the automatic recipe may not change. */
export interface TrainRequest extends Pick<Situation['fixed'], 'mode' | 'batchSize' | 'epochs' | 'steps'> {
  readonly flags: TrainOptions;
  /** The recipe keys that the flags set, such as `{ 'model.whitening': false }`. */
  readonly overrides: KeyValues;
  readonly inputSize: readonly [height: number, width: number] | undefined;
}

export function parseRequest(flags: TrainOptions, log: PretrainedOptions['log']): TrainRequest {
  // An invalid override counts as absent here, and the recipe's schema reports it afterwards.
  const overrides = flagValues(flags);
  const mode = modeOf(flags.mode, overrides);
  if (flags.mode !== undefined && flags.mode !== mode) {
    log(
      'warn',
      `--mode=${flags.mode} has no effect, because model.linearProbe chooses ${mode}. Leave one of them out.`,
    );
  }
  const batchSize =
    flags.batchSize === undefined ? undefined : wholeNumber('--batch-size', flags.batchSize, /* min */ 4);
  const [epochs, steps] = [overrides['epochs'], overrides['maxSteps']].map(positive);
  const inputSize = flags.imageSize === undefined ? undefined : imageSizeOf(flags.imageSize);
  return { flags, overrides, mode, batchSize, epochs, steps, inputSize };
}

/** These keys of a recipe decide which images and labels are read. */
const READER_KEYS =
  /^data\.(kind|options|readerVersion|layout|classLevel|unknownLabels|namePattern|cameraPattern|columns|imageRoot|outsideLinks|faces|detector)\b/;

/** The data is read before a recipe exists, so the flags that say how to read it are applied to a preset. */
export function readerKeysOf(flags: TrainOptions): DataRecipe {
  const { layout, classLevel, unknownLabels, namePattern, cameraPattern, columns, imageRoot } = flags;
  const labelFlags = { layout, classLevel, unknownLabels, namePattern, cameraPattern, columns, imageRoot };
  const { plugin = [], outsideLinks = false, unlabeled = false } = flags;
  const set = (flags.set ?? []).filter((setting) => READER_KEYS.test(setting));
  return writtenRecipe(EMOJI_RECIPE, { ...labelFlags, plugin, outsideLinks, unlabeled, set }).data;
}

/** The pretrained model that training starts from. */
export interface StartingModel {
  /** Its path or URL. */
  readonly source: string;
  readonly isEarlierRun: boolean;
  /** Its architecture and preprocessing, as the `model` and `data` sections of a recipe. */
  readonly sections: PretrainedSections;
  readonly graph: GraphTraits | undefined;
}

/** Reads the configuration of the model that `--pretrained` names, or of the default model. */
export async function readStartingModel(
  flags: TrainOptions,
  hasFaces: boolean,
  log: PretrainedOptions['log'],
): Promise<StartingModel> {
  const source = flags.pretrained ?? (hasFaces ? SFACE.url : DEFAULT_MODEL);
  if (typeof flagValues(flags)['model.initialWeights'] === 'string' && flags.pretrained === undefined) {
    log(
      'warn',
      `model.initialWeights must fit the network of ${source}. To start from another network, use --pretrained.`,
    );
  }
  const isEarlierRun = isRun(expandHome(source));
  // `overridesOf` has the same settings as `flagValues`, but leaves those of --set as unparsed YAML.
  const sections = isEarlierRun
    ? sectionsOfRun(expandHome(source))
    : await pretrainedSections(source, { log, withWeights: false }, overridesOf(flags));
  return { source, isEarlierRun, sections, graph: await graphTraits(sections.model) };
}

/** Collects the values that the recipe must keep, because the flags or the starting model determine them. */
export function fixedValues(request: TrainRequest, model: StartingModel, hasFaces: boolean): Situation['fixed'] {
  const { flags, overrides, inputSize, ...parsed } = request;
  const { inputShape } = model.sections.model;
  const validateEvery = overrides['validation.everySteps'];
  const isSet = (pattern: RegExp): boolean => Object.keys(overrides).some((key) => pattern.test(key));
  const framing = isSet(/^data\.resize\.(fit|cropFraction)$/) ? framingOf(overrides) : undefined;
  // An earlier run and an ONNX graph of a fixed size keep their input size.
  const keptShape = model.isEarlierRun || model.graph?.takesAnySize === false ? inputShape : undefined;
  const isPoolingFixed = model.isEarlierRun || isSet(/^model\.(vit|embeddingDimension)\b/);
  const mayDisableFeatureCache =
    isSet(/^(data\.(augmentation|transforms)|model\.batchNorm|optimizer\.rateFactors)\b/) ||
    overrides['deterministic'] === true ||
    overrides['data.cacheFeatures'] === false;
  return {
    ...parsed,
    workers: flags.workers,
    validateEvery: typeof validateEvery === 'number' ? validateEvery : undefined,
    inputShape: inputSize ? [...inputSize, inputShape[2]] : keptShape,
    framing: hasFaces ? { fit: 'fill' } : framing,
    faces: hasFaces,
    unlabeled: flags.unlabeled ?? false,
    whitening: overrides['model.whitening'] === false ? false : undefined,
    pooling: isPoolingFixed,
    uncached: mayDisableFeatureCache,
  };
}

/** Tells whether a path is the folder of a run or checkpoint, or the model file in it. */
function isRun(path: string): boolean {
  if (locateModel(path).checkpoint !== null) return true;
  return existsSync(join(basename(path) === 'model.safetensors' ? dirname(path) : path, 'recipe.yaml'));
}

/** A run that goes on from another reads nested folders and unknown labels as that one did, unless flags say otherwise. */
export function withRememberedLabels(flags: TrainOptions): TrainOptions {
  const startingModel = expandHome(flags.pretrained ?? DEFAULT_MODEL);
  if (!isRun(startingModel)) return flags;
  const { classLevel, unknownLabels } = rememberedLabels(storedModel(startingModel, '--pretrained').recipe.data);
  return { ...flags, classLevel: flags.classLevel ?? classLevel, unknownLabels: flags.unknownLabels ?? unknownLabels };
}

/** Returns the architecture and preprocessing of a trained model, as the start of a new recipe. */
export function sectionsOfRun(path: string): PretrainedSections {
  const { model, data } = storedModel(path, '--pretrained').recipe;
  return {
    // A linear probe and whitening use the same final layer. Loading it as whitening leaves the backbone trainable.
    model: {
      ...model,
      ...(model.linearProbe === true && { linearProbe: false, whitening: true }),
      initialWeights: resolve(path),
    },
    data: { resize: data.resize, normalization: data.normalization },
  };
}
