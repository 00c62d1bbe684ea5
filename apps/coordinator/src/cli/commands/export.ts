import { readFileSync } from 'node:fs';
import { join, resolve } from 'node:path';
import { missingThresholdHint, readModelThreshold } from '@circlet/checkpoint';
import { weightsNote } from '@circlet/checkpoint/internal';
import { CIRCLET_VERSION, EXIT, UsageError } from '@circlet/common';
import { assertNotNeeded, publishFile, publishFolder } from '@circlet/common/internal';
import { type Threshold, thresholdMetadata, unfitWarning } from '@circlet/common/threshold';
import { colourFile } from '@circlet/dashboard';
import { usePlugins } from '@circlet/plugins';
import { formatRecipe, isBuiltIn, mustBeDefined, type Recipe, withoutGraph } from '@circlet/recipe';
import { networkSettings } from '@circlet/recipe/internal';
import type { Command } from '../command.ts';
import { landmarkMetadata, preprocessingMetadata } from '../../cluster/settings/model-metadata.ts';
import { MODEL, PLUGIN } from '../shared-flags.ts';
import { storedModel } from '../../cluster/settings/stored-model.ts';
import { oneOf } from '../../cluster/settings/parse-values.ts';
import { localModel } from '../../cluster/storage/download-run.ts';

/** Flags of `export`, as text. */
export interface ExportFlags {
  readonly plugin?: readonly string[];
  readonly model: string;
  readonly format: string;
  readonly out: string;
  readonly fold?: boolean;
  readonly page?: boolean;
  readonly names?: string;
}

export const command: Command<ExportFlags> = {
  group: 'Use a model',
  summary: 'Export to ONNX, browsers, TensorFlow or PyTorch',
  description:
    'Exports a model as ONNX, as a tfjs graph model for browsers, as a TensorFlow SavedModel, or as safetensors for PyTorch.',
  flags: [
    { ...MODEL, help: 'Model file, or the folder or s3:// URL of a run or checkpoint' },
    PLUGIN,
    { name: 'format', value: 'NAME', help: 'Output format: onnx, tfjs, savedmodel or safetensors', isRequired: true },
    { name: 'out', value: 'PATH', help: 'File to write, or folder for tfjs and savedmodel', isRequired: true },
    { name: 'fold', help: 'Fold batch norms into the neighbouring layers (not for safetensors)' },
    {
      name: 'page',
      help: 'With tfjs, also write index.html, which compares two images in the browser and uploads nothing',
    },
    {
      name: 'names',
      value: 'NAME',
      help: 'Naming scheme for safetensors: insightface, torchvision, timm, transformers, fast-reid, pretrainedmodels, dinov2 or circlet; default: that of the network’s origin',
    },
  ],
  examples: [
    'export --model=runs/latest --format=onnx --out=model.onnx --fold',
    'export --model=runs/latest --format=tfjs --out=browser-model --fold --page',
  ],
  run: exportModel,
};

/** Exports a model. @throws UsageError, RecipeInvalidError, WeightsError, CheckpointError, EmbedderError */
export async function exportModel(flags: ExportFlags): Promise<number> {
  const { model, format, out, fold, page, names, plugin } = flags;
  if (format !== 'onnx' && format !== 'tfjs' && format !== 'savedmodel' && format !== 'safetensors') {
    throw new UsageError(`--format: expected onnx, tfjs, savedmodel or safetensors, got '${format}'`);
  }
  assertFlagsFitFormat(flags);
  const found = storedModel(await localModel(model));
  const { recipe } = found;
  assertNotNeeded('--out', out, [found.path, recipe.model.initialWeights]);
  mustBeDefined(recipe, await usePlugins(plugin), 'backbone', recipe.model.backbone);
  if (recipe.model.onnx !== undefined) assertKeepsGraph({ format, fold, names });
  // The weight readers are imported here, so that other commands start without them.
  const weights = await import('@circlet/weights');
  const { exportNetwork, matchWeights, readWeights, usualNames, WEIGHT_NAMES, writeWeights } = weights;
  const { buildNetwork } = await import('@circlet/training/network');
  const network = buildNetwork(recipe.model);
  // A network from an ONNX file keeps that file's tensor names, unless --names chooses a scheme.
  const onnxNetwork = weights.isOnnxBackbone(network) && names === undefined ? network : null;
  const defaultScheme = () => (isBuiltIn('backbone', recipe.model.backbone) ? usualNames(network.name) : 'circlet');
  const scheme = names === undefined ? defaultScheme() : oneOf('--names', names, WEIGHT_NAMES);
  const { tensors } = await matchWeights(await readWeights(found.source, { classWeights: false }), network, 'circlet');
  const threshold = readModelThreshold(found.path);
  const path = resolve(out);
  const { mustHavePage: assertPageIsBuilt, writePage } = await import('@circlet/embedder/page');
  if (page === true) assertPageIsBuilt();
  const inferenceMetadata = {
    ...preprocessingMetadata(recipe.data),
    ...landmarkMetadata(recipe),
    ...thresholdMetadata(threshold),
  };
  if (format !== 'safetensors') {
    // `classSides` is left out because it lists class names, which may be those of people.
    const publishedRecipe = { ...recipe, data: { ...recipe.data, classSides: undefined, detector: undefined } };
    const metadata = { ...inferenceMetadata, 'circlet.recipe': formatRecipe(withoutGraph(publishedRecipe)) };
    const options = { format, fold: fold === true, version: CIRCLET_VERSION, metadata } as const;
    const write = (draft: string): Promise<void> => exportNetwork(draft, network, tensors, options);
    await (format === 'onnx' ? publishFile(path, write) : publishFolder(path, format, write));
    if (page === true) {
      const pageOptions = { folder: path, name: recipe.name, colours: readFileSync(colourFile, 'utf8') };
      await publishFolder(path, 'page', (draft) => writePage(join(draft, 'index.html'), pageOptions));
    }
  } else {
    // An export may be published, so it does not list its training classes. `evaluate` then cannot rule out an overlap.
    const { recordMetadata } = await import('@circlet/training/record');
    const { UNKNOWN_TRAINING } = await import('@circlet/data/record');
    const settings = Object.entries(networkSettings(recipe.model));
    const stated = Object.fromEntries(settings.map(([key, value]) => [`circlet.model.${key}`, value]));
    const metadata = { ...inferenceMetadata, ...stated, ...recordMetadata(UNKNOWN_TRAINING) };
    await publishFile(path, async (draft) => {
      if (onnxNetwork === null) await writeWeights(draft, network, tensors, scheme, metadata);
      else process.stdout.write(await weights.writeStateDict(draft, onnxNetwork, tensors, metadata));
    });
    const list = settings.map(([key, value]) => `${key} ${value}`).join(', ');
    process.stdout.write(
      `The weights give these embeddings only in a network with: ${list} (circlet.model.* in the metadata).\n`,
    );
    if (tensors.has('bottleneck.running_mean'))
      process.stdout.write('The pooled features then pass the BatchNorm1d `bottleneck`.\n');
  }

  const note = weightsNote(found);
  if (note !== null) process.stdout.write(`${note}\n`);
  printThreshold(threshold, model);
  const isForOtherLibrary = scheme !== 'circlet' || onnxNetwork !== null;
  const needsManualProjection = format === 'safetensors' && isForOtherLibrary && network.projection !== undefined;
  printUsageNotes(recipe, needsManualProjection);
  if (page === true) process.stdout.write(`Open ${join(path, 'index.html')} in a browser to try the model.\n`);
  const [height, width, channels] = network.inputShape;
  const naming = onnxNetwork === null ? scheme : 'the original model';
  const namingNote = format === 'safetensors' ? `, with the tensor names and layouts of ${naming}` : '';
  process.stdout.write(
    `${path} holds ${network.name}, ` +
      `which maps images of ${height}×${width}×${channels} to ${network.embeddingDimension} dimensions${namingNote}\n`,
  );
  return EXIT.OK;
}

function printThreshold(threshold: Threshold | null, model: string): void {
  process.stdout.write(
    threshold === null
      ? `${missingThresholdHint(model)}\n`
      : `The threshold ${threshold.value} is in the export's metadata, as circlet.threshold\n`,
  );
  const errorRateWarning = threshold === null ? null : unfitWarning(threshold);
  if (errorRateWarning !== null) process.stdout.write(`${errorRateWarning}\n`);
}

/** Prints what the user's code must do around the exported model to get the same embeddings. */
function printUsageNotes(recipe: Recipe, needsManualProjection: boolean): void {
  if (needsManualProjection) {
    process.stdout.write(
      'The last layer is in probe.weight and probe.bias, which other libraries do not load with the backbone. ' +
        'With x = F.normalize(backbone(images)), the embedding is x + F.linear(x, weight, bias).\n',
    );
    if (recipe.model.vit?.pooling === 'class-and-middle') {
      process.stdout.write(
        'backbone(images) is the class token followed by norm(h[:, patches].mean(1)), where h is the output of the first half of the blocks.\n',
      );
    }
  }
  const { mean, deviation } = recipe.data.normalization;
  process.stdout.write(
    `Normalize pixels from 0 to 255 with the mean ${mean.join(', ')} and the deviation ${deviation.join(', ')}.\n`,
  );
  if (recipe.data.normalization.bgr === true) {
    process.stdout.write(
      'The export takes BGR: normalize the RGB image, and then reverse its channels (circlet.bgr).\n',
    );
  }
  if (recipe.data.faces === true) {
    process.stdout.write(
      'The export expects aligned faces, and has no detector. Align each face to the landmarks in its metadata, circlet.faceTemplate (docs/use/faces.md).\n',
    );
  }
}

function assertFlagsFitFormat({ format, fold, page, names }: ExportFlags): void {
  if (format !== 'safetensors' && names !== undefined) throw new UsageError('--names needs --format=safetensors');
  if (format === 'safetensors' && fold === true) throw new UsageError('--fold needs --format=onnx, tfjs or savedmodel');
  if (page === true && format !== 'tfjs') throw new UsageError('--page needs --format=tfjs');
}

/** A network from an ONNX file leaves with that file's graph and names. @throws UsageError */
function assertKeepsGraph({ format, fold, names }: Record<'format' | 'fold' | 'names', unknown>): void {
  if (format === 'tfjs' || format === 'savedmodel') {
    throw new UsageError(
      `--format=${format}: a network from an ONNX file is exported as onnx or safetensors. Browsers run --format=onnx with onnxruntime-web, and onnx2tf converts it for TensorFlow.`,
    );
  }
  if (fold === true) {
    throw new UsageError(
      '--fold: a network from an ONNX file keeps its graph, and ONNX Runtime folds batch norms when it loads it. Leave the flag out.',
    );
  }
  if (names !== undefined && names !== 'circlet') {
    throw new UsageError('--names: a network from an ONNX file keeps the names of that file. Leave the flag out.');
  }
}
