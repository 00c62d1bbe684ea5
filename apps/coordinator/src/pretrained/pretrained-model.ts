import { existsSync } from 'node:fs';
import { join, resolve } from 'node:path';
import { commandLine, expandHome, isRecord, readTextFile, UsageError } from '@circlet/common';
import type { DataRecipe, ModelRecipe } from '@circlet/recipe';
import { HubModel, type HubOptions, hubUrlOf } from '@circlet/storage';
import { tryParseJson } from '../run-folder/json-file.ts';
import { type Architecture, architectureOf } from './architecture.ts';
import { type Preprocessing, timmPreprocessing, transformersPreprocessing } from './preprocessing.ts';

/** The config.json of a classifier lists its labels, which takes 2 MB for ImageNet-21k. */
const MAX_CONFIG_BYTES = 16 * 2 ** 20;

/** A model on the Hugging Face Hub, or in a folder with the same files. */
export interface PretrainedModel {
  /** `hf://OWNER/NAME@COMMIT`, or the folder's absolute path. */
  readonly source: string;
  /** Null when the model has no config.json, or when that describes none of Circlet's backbones. */
  readonly architecture: Architecture | null;
  readonly preprocessing: Preprocessing | null;
}

export interface PretrainedOptions extends HubOptions {
  /** False fetches only the configuration files. Default: true. */
  readonly withWeights?: boolean;
}

/** The `model` and `data` sections of a recipe, with only the keys that pretrained weights decide. */
export interface PretrainedSections {
  readonly model: Architecture & Pick<ModelRecipe, 'inputShape'> & { readonly initialWeights: string };
  readonly data: Pick<DataRecipe, 'resize' | 'normalization'>;
}

/**
 * Downloads a pretrained model and returns the recipe sections that reproduce its features.
 *
 * @param source `hf://OWNER/NAME[@REVISION]`, a bare `OWNER/NAME`, or a folder with a model's files.
 * @throws HubError, and UsageError when the files do not describe a network that Circlet can build
 * @example
 * const { model, data } = await pretrainedSections('facebook/dinov2-small', { log });
 */
export async function pretrainedSections(source: string, options: PretrainedOptions): Promise<PretrainedSections> {
  const described = await openPretrained(source, { ...options, withWeights: false });
  if (described === null && !existsSync(expandHome(source))) {
    throw new UsageError(
      `There is no file or folder ${source}. A model on the Hugging Face Hub is written hf://OWNER/NAME.`,
    );
  }
  if (described?.architecture == null || described.preprocessing === null) {
    throw new UsageError(
      `${source} does not describe a network that Circlet can build by itself. That needs a model name such as hf://timm/resnet18.a1_in1k, or a folder, with the config.json and the preprocessing of a ResNet18, ResNet34, ResNet50, ViT or DINOv2 from timm or transformers. For other weights, describe the network in a recipe and pass it to ${commandLine('launch')} or ${commandLine('import')} with --recipe.`,
    );
  }
  const { source: initialWeights, architecture, preprocessing } = described;
  if (options.withWeights !== false && hubUrlOf(source) !== null)
    await new HubModel(initialWeights, options).fetchWeights();
  const { inputShape, ...data } = preprocessing;
  return { model: { ...architecture, inputShape, initialWeights }, data };
}

/** Tells whether weights come with a description: whether `source` names a model on the hub or a folder with a config.json. */
export function isDescribed(source: string): boolean {
  return hubUrlOf(source) !== null || existsSync(join(expandHome(source), 'config.json'));
}

/** Reads a model's configuration. Returns null for a plain file of weights or a run's folder. @throws HubError, UsageError */
export async function openPretrained(source: string, options: PretrainedOptions): Promise<PretrainedModel | null> {
  if (!isDescribed(source)) return null;
  const url = hubUrlOf(source);
  if (url !== null && url !== source) options.log('note', `There is no path ${source}, so it is read as ${url}.`);
  const hub = url === null ? null : new HubModel(url, options);
  const folder = resolve(expandHome(source));
  const read = async (file: string): Promise<Record<string, unknown> | null> => {
    const path = hub === null ? join(folder, file) : await hub.fetchFile(file);
    return path !== null && existsSync(path) ? readConfig(path) : null;
  };

  const config = await read('config.json');
  let preprocessing: Preprocessing | null = null;
  // Early versions of timm wrote the keys of pretrained_cfg at the top level.
  if (config?.['architecture'] !== undefined) preprocessing = timmPreprocessing(config['pretrained_cfg'] ?? config);
  else if (config !== null)
    preprocessing = transformersPreprocessing(await read('preprocessor_config.json'), config['model_type']);
  // Without a config.json, only the weights show that the model exists.
  if (options.withWeights !== false || config === null) await hub?.fetchWeights();
  return { source: hub?.url ?? folder, architecture: config === null ? null : architectureOf(config), preprocessing };
}

function readConfig(path: string): Record<string, unknown> {
  const value = tryParseJson(readTextFile("a model's configuration", path, MAX_CONFIG_BYTES));
  if (isRecord(value)) return value;
  throw new UsageError(`${path} does not hold a JSON object. Download the file again.`);
}
