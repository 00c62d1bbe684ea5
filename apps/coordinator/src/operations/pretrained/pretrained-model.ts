// A pretrained model is loaded in one of two ways. PyTorch weights go into a built-in backbone, which the model's
// config.json must describe. An ONNX file brings its own graph. Other JSON keys or files give the preprocessing.
import { join, resolve } from 'node:path';
import { commandLine, expandHome, UsageError } from '@circlet/common';
import { pathExists } from '@circlet/common/internal';
import type { DataRecipe, ModelRecipe } from '@circlet/recipe';
import { HubModel, type HubOptions, hubUrlOf, WEIGHTS_FILES } from '@circlet/storage';
import { isOnnxFile, realWeightsPath } from '../../cluster/settings/effective-recipe.ts';
import { fetchSface, SFACE, SFACE_NOTICE } from '../../cluster/settings/pinned-files.ts';
import { type Architecture, architectureOf } from './architecture.ts';
import { type Library, needsExport } from './export-lines.ts';
import { ModelConfigs, OPEN_CLIP_CONFIG } from './model-configs.ts';
import { describeOnnx, type OnnxChoices } from './onnx-backbone.ts';
import { imageNetPreprocessing, type Preprocessing, unnormalized } from './preprocessing.ts';

/** A repository or folder without PyTorch's weights is searched for these files, in order. */
const ONNX_FILES = ['onnx/vision_model.onnx', 'model.onnx', 'onnx/model.onnx'];

/** A model on the Hugging Face Hub, in a folder with the same files, or in an ONNX file. */
export interface PretrainedModel {
  /** `hf://OWNER/NAME@COMMIT`, or the folder's absolute path. If the model is an ONNX file, this names that file. */
  readonly source: string;
  /** The built-in backbone that the config.json describes. It is null if there is none, and for an ONNX file. */
  readonly architecture: Architecture | null;
  readonly preprocessing: Preprocessing | null;
  /** The library that wrote the model's configuration. */
  readonly library?: Library | null;
}

export interface PretrainedOptions extends HubOptions {
  /** False skips the download of PyTorch weights that have a config.json. Default: true. */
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
 * @param source `hf://OWNER/NAME[@REVISION]`, a bare `OWNER/NAME`, an ONNX file, or a folder with a model's files.
 * @param overrides The recipe keys that flags set, of which an ONNX file needs its output and input size.
 * @throws HubError, and UsageError when the files do not describe a network that Circlet can build
 * @example
 * const { model, data } = await pretrainedSections('facebook/dinov2-small', { log });
 */
export async function pretrainedSections(
  source: string,
  options: PretrainedOptions,
  overrides: OnnxChoices['overrides'] = {},
): Promise<PretrainedSections> {
  // PyTorch weights are downloaded last, once the network is known to be supported.
  const described = await openPretrained(source, { ...options, withWeights: false });
  if (described === null) {
    if (pathExists(expandHome(source))) throw unknownNetwork(source);
    throw new UsageError(
      `There is no file or folder ${source}. A model on the Hugging Face Hub is written hf://OWNER/NAME.`,
    );
  }
  if (isOnnxFile(described.source)) {
    const onnx = await describeOnnx(described.source, described.preprocessing, { model: {}, overrides }, options);
    onnx.report();
    const { resize, normalization } = onnx.preprocessing;
    return { model: { ...onnx.architecture, initialWeights: described.source }, data: { resize, normalization } };
  }
  const { source: initialWeights, architecture, preprocessing, library } = described;
  // A library's network that Circlet has not built in must be exported as ONNX first.
  if (architecture === null && library != null) throw needsExport(library, initialWeights);
  if (architecture === null || preprocessing === null) throw unknownNetwork(source);
  if (options.withWeights !== false && hubUrlOf(source) !== null)
    await new HubModel(initialWeights, options).fetchWeights();
  const { inputShape, ...data } = preprocessing;
  return { model: { ...architecture, inputShape, initialWeights }, data };
}

/** Tells whether a source is a model on the Hub, an ONNX file, or a folder with an ONNX file or a config.json. */
export function isDescribed(source: string): boolean {
  const path = expandHome(source);
  if (hubUrlOf(source) !== null || pathExists(join(path, 'config.json'))) return true;
  if (isOnnxFile(path)) return pathExists(path);
  // A folder counts as a model of ONNX or OpenCLIP only if it has neither PyTorch weights nor a run's recipe.
  const file = firstExisting(path, [...WEIGHTS_FILES, 'recipe.yaml', ...ONNX_FILES]);
  return isOnnxFile(file ?? '') || (file === undefined && pathExists(join(path, OPEN_CLIP_CONFIG)));
}

/**
 * Reads the architecture and the preprocessing from a model's JSON files, on the Hub or on disk, and chooses between its
 * PyTorch and ONNX weights. Returns null for a plain file of weights or a run's folder. @throws HubError, UsageError
 */
export async function openPretrained(source: string, options: PretrainedOptions): Promise<PretrainedModel | null> {
  if (!isDescribed(source)) return null;
  const url = hubUrlOf(source);
  if (url !== null && url !== source) options.log('note', `There is no path ${source}, so it is read as ${url}.`);
  if (url === SFACE.url) return await openSface(options);
  return url === null ? await openOnDisk(source, options) : await openOnHub(source, url, options);
}

async function openOnDisk(source: string, { log }: HubOptions): Promise<PretrainedModel> {
  const path = resolve(expandHome(source));
  const configs = new ModelConfigs(source, /* hub */ null, log);
  const config = await configs.read('config.json');
  const library = await configs.library(config);
  const architecture = config === null ? null : architectureOf(config);
  const asOnnx = async (onnxPath: string): Promise<PretrainedModel> => {
    const preprocessing = await configs.onnxPreprocessing(config);
    return { source: realWeightsPath(onnxPath), architecture: null, preprocessing };
  };
  if (isOnnxFile(source)) return asOnnx(path);
  const file = firstExisting(path, candidateFiles(library, architecture));
  if (file !== undefined && isOnnxFile(file)) return asOnnx(`${path}/${file}`);
  return { source: path, architecture, preprocessing: await configs.preprocessing(config), library };
}

async function openOnHub(source: string, url: string, options: PretrainedOptions): Promise<PretrainedModel> {
  const hub = new HubModel(url, options);
  const configs = new ModelConfigs(source, hub, options.log);
  const config = await configs.read('config.json');
  const library = await configs.library(config);
  const architecture = config === null ? null : architectureOf(config);
  if (isOnnxFile(source)) {
    await hub.fetchWeights();
    return { source: hub.url, architecture: null, preprocessing: await configs.onnxPreprocessing(config) };
  }
  // A network error is ignored here, because the download of the weights reports it.
  const file = await hub.findFile(candidateFiles(library, architecture)).catch(() => undefined);
  if (file !== undefined && isOnnxFile(file))
    return { source: `${hub.url}/${file}`, architecture: null, preprocessing: await configs.onnxPreprocessing(config) };

  const preprocessing = config === null ? null : await configs.preprocessing(config);
  // Without a configuration, only the weights show that the model exists. OpenCLIP's are of no use before an export.
  if (library !== 'open_clip' && (options.withWeights !== false || config === null)) await hub.fetchWeights();
  return { source: hub.url, architecture, preprocessing, library };
}

/** PyTorch's weights are preferred, unless the config.json describes a network that is not built in. */
function candidateFiles(library: Library | null, architecture: Architecture | null): readonly string[] {
  const isUnsupported = library !== null && architecture === null;
  return isUnsupported ? ONNX_FILES : [...WEIGHTS_FILES, ...ONNX_FILES];
}

/** SFace is the default face model. */
async function openSface(options: HubOptions): Promise<PretrainedModel> {
  const pinned = await fetchSface(options);
  options.log('note', SFACE_NOTICE);
  // OpenCV's FaceRecognizerSF gives it RGB from 0 to 255.
  const preprocessing = { ...unnormalized(imageNetPreprocessing(3), 255), inputShape: [112, 112, 3] } as const;
  return { source: pinned, architecture: null, preprocessing };
}

function firstExisting(folder: string, files: readonly string[]): string | undefined {
  return files.find((file) => pathExists(join(folder, file)));
}

function unknownNetwork(source: string): UsageError {
  return new UsageError(
    `${source} does not describe a network that Circlet can build by itself. That needs a model name such as hf://timm/resnet18.a1_in1k, or a folder, with the config.json and the preprocessing of a ResNet18, ResNet34, ResNet50, ViT or DINOv2 from timm or transformers, or any network as an ONNX file. For other weights, describe the network in a recipe and pass it to ${commandLine('launch')} or ${commandLine('import')} with --recipe.`,
  );
}
