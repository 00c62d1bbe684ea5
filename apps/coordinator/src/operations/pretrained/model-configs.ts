import { existsSync } from 'node:fs';
import { basename, dirname, join, resolve } from 'node:path';
import { expandHome, isRecord, messageOf, readable, readTextFile, UsageError } from '@circlet/common';
import { type HubModel, type HubOptions, hubUrlOf } from '@circlet/storage';
import { isOnnxFile } from '../../cluster/settings/effective-recipe.ts';
import type { Library } from './export-lines.ts';
import {
  openClipPreprocessing,
  type OnProblem,
  type Preprocessing,
  timmPreprocessing,
  transformersPreprocessing,
  warnOfProblem,
} from './preprocessing.ts';

/** The config.json of a classifier lists its labels, which takes 2 MB for ImageNet-21k. */
const MAX_CONFIG_BYTES = 16 * 2 ** 20;

const PROCESSOR_FILE = 'preprocessor_config.json';
/** Since version 5 of transformers, a processor of images and text keeps the same keys in this file. */
const JOINT_PROCESSOR_FILE = 'processor_config.json';
export const OPEN_CLIP_CONFIG = 'open_clip_config.json';
const OPEN_CLIP_FILES = [OPEN_CLIP_CONFIG, 'preprocess_cfg.json'];

type Config = Record<string, unknown>;

/** Reads the JSON files in which timm, transformers and OpenCLIP describe a model, from the Hub or from a folder. */
export class ModelConfigs {
  readonly #source: string;
  /** The model's repository, or null if its files are in `#folder`. */
  readonly #hub: HubModel | null;
  readonly #folder: string;
  readonly #log: HubOptions['log'];

  constructor(source: string, hub: HubModel | null, log: HubOptions['log']) {
    const path = resolve(expandHome(source));
    this.#source = source;
    this.#hub = hub;
    this.#folder = isOnnxFile(path) ? configFolder(dirname(path)) : path;
    this.#log = log;
  }

  /** Returns the content of a file, or null if the model lacks it. @throws HubError, UsageError */
  async read(file: string): Promise<Config | null> {
    const path = this.#hub === null ? join(this.#folder, file) : await this.#hub.fetchFile(file);
    return this.#parse(file, path);
  }

  /** Returns timm's preprocessing, which is in `config` (the config.json), or else that of transformers. */
  async preprocessing(config: Config | null): Promise<Preprocessing | null> {
    const library = libraryOf(config);
    // Early versions of timm wrote the keys of pretrained_cfg at the top level, and so do users who save it themselves.
    const timm = config?.['pretrained_cfg'] ?? config;
    const looksLikeTimm = library === null && isRecord(timm) && 'input_size' in timm && 'mean' in timm;
    if (library === 'timm' || looksLikeTimm) return timmPreprocessing(timm, this.#warnerFor('config.json'));

    const modelType = config?.['model_type'];
    // transformers prefers the joint file too.
    const joint = (await this.#readOptional(JOINT_PROCESSOR_FILE))?.['image_processor'];
    if (joint !== undefined) return transformersPreprocessing(joint, modelType, this.#warnerFor(JOINT_PROCESSOR_FILE));
    const processor = await this.read(PROCESSOR_FILE);
    return processor && transformersPreprocessing(processor, modelType, this.#warnerFor(PROCESSOR_FILE));
  }

  /** Returns the library that wrote the model's files. `config` is the config.json, which OpenCLIP does not write. */
  async library(config: Config | null): Promise<Library | null> {
    if (config !== null) return libraryOf(config);
    return (await this.#readOptional(OPEN_CLIP_CONFIG)) === null ? null : 'open_clip';
  }

  /** Works like `preprocessing`, and falls back on OpenCLIP's files. */
  async onnxPreprocessing(config: Config | null): Promise<Preprocessing | null> {
    let preprocessing = await this.preprocessing(config);
    for (const file of OPEN_CLIP_FILES) {
      if (preprocessing !== null) break;
      const keys = await this.#readOptional(file);
      if (keys !== null) preprocessing = openClipPreprocessing(keys, this.#warnerFor(file));
    }
    return preprocessing;
  }

  /** Reads a rare file beside the weights. It ignores a failed download: an offline cache may not know the file. */
  async #readOptional(file: string): Promise<Config | null> {
    const path = this.#hub === null ? join(this.#folder, file) : await this.#hub.fetchBeside(file).catch(() => null);
    return this.#parse(file, path);
  }

  #parse(file: string, path: string | null): Config | null {
    if (path === null || !existsSync(path)) return null;
    // An ONNX file works without its JSON files, so an invalid one only gives a warning.
    return readConfig(path, isOnnxFile(this.#source) ? this.#warnerFor(file) : null);
  }

  #warnerFor(file: string): OnProblem {
    const name = this.#hub === null ? join(this.#folder, file) : `${file} of ${hubUrlOf(this.#source)}`;
    return warnOfProblem(name, this.#log);
  }
}

/** An ONNX file's configuration is in the same folder or, in the Hub's layout, above the folder `onnx`. */
function configFolder(folder: string): string {
  if (basename(folder) !== 'onnx') return folder;
  const files = ['config.json', PROCESSOR_FILE, JOINT_PROCESSOR_FILE, ...OPEN_CLIP_FILES];
  return files.some((file) => existsSync(join(folder, file))) ? folder : dirname(folder);
}

function libraryOf(config: Config | null): Library | null {
  if (config?.['architecture'] !== undefined) return 'timm';
  return config?.['model_type'] !== undefined ? 'transformers' : null;
}

/** Reads a JSON object. An invalid file is reported to `onProblem`, or throws a UsageError if that is null. */
function readConfig(path: string, onProblem: OnProblem | null): Config | null {
  const text = readTextFile("a model's configuration", path, MAX_CONFIG_BYTES);
  let problem = 'it holds no JSON object';
  try {
    const value: unknown = JSON.parse(text.replace(/^\uFEFF/, ''));
    if (isRecord(value)) return value;
  } catch (error) {
    problem = `it is not valid JSON (${readable(messageOf(error), 200)})`;
  }
  if (onProblem === null) throw new UsageError(`${path} cannot be used, because ${problem}. Download the file again.`);
  onProblem(problem);
  return null;
}
