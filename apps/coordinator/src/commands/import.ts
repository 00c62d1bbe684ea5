import { existsSync } from 'node:fs';
import { mkdir, writeFile } from 'node:fs/promises';
import { join, resolve } from 'node:path';
import { commandLine, EXIT, UsageError } from '@circlet/common';
import { thresholdMetadata } from '@circlet/common/threshold';
import { formatRecipe, type ModelRecipe, type Recipe, resnetFeatures, type WrittenRecipe } from '@circlet/recipe';
import { HubModel, type HubOptions, hubUrlOf } from '@circlet/storage';
import type { Command } from '../cli/command.ts';
import {
  overriddenRecipe,
  readRecipe,
  recipeText,
  writtenRecipe,
  writtenRecipeOf,
} from '../settings/effective-recipe.ts';
import { importedThreshold } from '../cli/model-metadata.ts';
import { withPlugins } from '../settings/recipe-plugins.ts';
import { PLUGIN, SET } from '../cli/shared-flags.ts';
import { oneOf } from '../settings/parse-values.ts';
import { recipeWithPretrained } from '../pretrained/fill-recipe.ts';
import { cropNote } from '../pretrained/framing.ts';
import { isDescribed, pretrainedSections } from '../pretrained/pretrained-model.ts';

/** Flags of `import`, as text. */
export interface ImportFlags {
  readonly plugin?: readonly string[];
  readonly weights: string;
  readonly recipe?: string;
  readonly out: string;
  readonly names: string;
  readonly set?: readonly string[];
}

export const command: Command<ImportFlags> = {
  group: 'Use a model',
  summary: 'Make a model from PyTorch weights',
  description:
    'Makes a model from PyTorch weights. To fine-tune them you need no import: pass --set=model.initialWeights=FILE to launch.',
  flags: [
    {
      name: 'weights',
      value: 'FILE',
      help: 'A safetensors, PyTorch or ONNX file, a Hugging Face model’s folder, or hf://OWNER/NAME (docs/weights-and-export.md)',
      isRequired: true,
    },
    {
      name: 'recipe',
      value: 'NAME|FILE',
      help: 'Recipe that describes their network and its input; a Hugging Face ResNet or ViT needs none',
    },
    { name: 'out', value: 'FOLDER', help: 'Folder that receives model.safetensors and recipe.yaml', isRequired: true },
    {
      name: 'names',
      value: 'NAME',
      help: 'Naming scheme of the tensors: insightface, torchvision, timm, fast-reid or circlet; auto detects it',
      default: 'auto',
    },
    SET,
    PLUGIN,
  ],
  examples: [
    'import --weights=backbone.pth --recipe=face-r100 --out=runs/arcface-r100',
    'import --weights=hf://timm/resnet18.a1_in1k --out=runs/resnet18',
  ],
  run: importWeights,
};

/**
 * Converts another framework's weights into a Circlet model, and returns the exit code.
 * @throws UsageError, RecipeInvalidError, RecipeNotFoundError, BackboneOptionsError, WeightsError
 */
export async function importWeights(flags: ImportFlags): Promise<number> {
  const out = resolve(flags.out);
  const model = join(out, 'model.safetensors');
  if (existsSync(model)) throw new UsageError(`--out: expected a folder without a model, found ${model}`);
  const recipe = await recipeOfWeights(flags);
  const source = hubUrlOf(flags.weights) === null ? null : recipe.model.initialWeights;
  // The weight readers are imported here, so that other commands start without them.
  const { describeMatch, matchWeights, readWeights, WEIGHT_NAMES, writeWeights } = await import('@circlet/weights');
  const { buildNetwork } = await import('@circlet/training/network');
  const names = oneOf('--names', flags.names, ['auto', ...WEIGHT_NAMES]);
  const network = buildNetwork(recipe.model, recipe.seed);
  const file = await readWeights(
    source === null ? resolve(flags.weights) : await new HubModel(source, { log }).fetchWeights(),
  );
  const matched = await matchWeights(file, network, names, recipe.seed);
  await mkdir(out, { recursive: true }).catch((cause: Error) => {
    throw new UsageError(`--out: expected a folder or a place for one, got ${out} (${cause.message})`, { cause });
  });
  const { threshold, note } = importedThreshold(file.metadata, recipe.data, matched.initial.length > 0);
  await writeWeights(model, network, matched.tensors, 'circlet', thresholdMetadata(threshold));
  await writeFile(join(out, 'recipe.yaml'), formatRecipe(recipe));
  process.stdout.write(
    `${describeMatch(file, matched)}\n${flags.recipe === undefined ? '' : describeChoices(recipe.model)}${warnOfNewLayer(recipe.model, matched.initial)}${note}`,
  );
  process.stdout.write(`${model} and its recipe are written. Evaluate the model with:\n`);
  process.stdout.write(`  ${commandLine('evaluate')} --model=${flags.out} --data=PATH\n`);
  return EXIT.OK;
}

const log: HubOptions['log'] = (level, text) => process.stderr.write(`${level === 'warn' ? 'warning: ' : ''}${text}\n`);

/** Returns the training config to store with the model. For a hub model, `model.initialWeights` has its commit. */
async function recipeOfWeights(flags: ImportFlags): Promise<Recipe> {
  const options = { log, withWeights: false };
  let written: WrittenRecipe;
  if (flags.recipe === undefined) {
    // A recipe needs training settings too, which the preset for retrieval supplies.
    const preset = readRecipe('retrieval');
    const { model, data } = await pretrainedSections(flags.weights, options);
    const sections = {
      name: model.backbone,
      description: `The pretrained ${model.initialWeights}.`,
      model,
      data: { ...preset.data, ...data },
    };
    written = writtenRecipeOf(JSON.stringify({ ...preset, ...sections }), flags);
    const crop = cropNote(written.data.resize, written.model.inputShape);
    if (crop !== null) log('note', crop);
  } else if (isDescribed(flags.weights)) {
    const set = [...(flags.set ?? []), `model.initialWeights=${flags.weights}`];
    written = await recipeWithPretrained(recipeText(flags.recipe), { ...flags, set }, options);
  } else written = writtenRecipe(flags.recipe, flags);
  return overriddenRecipe(await withPlugins(written, flags), {}, 'fp32');
}

/** Lists the settings that the weights cannot confirm. A wrong one gives other embeddings without any error. */
function describeChoices(model: ModelRecipe): string {
  if (resnetFeatures(model) === null) return '';
  const { lastStride, stemPool, pooling } = model;
  const choices = Object.entries({ lastStride, stemPool, pooling: pooling ?? 'average' });
  return (
    'The weights do not determine these settings, so they come from the recipe: ' +
    `${choices.map(([key, value]) => `model.${key} ${value}`).join(', ')}\n`
  );
}

/** Warns if the embedding layer is new, as with ImageNet weights. `initial` lists the tensors that the file lacked. */
function warnOfNewLayer({ backbone, width, embeddingDimension }: ModelRecipe, initial: readonly string[]): string {
  // A new BatchNorm after the backbone needs no warning, because it starts as the identity and changes no cosine.
  if (!initial.some((name) => /^(fc|b\d+_head)\b.*\.weight$/.test(name))) return '';
  const own = resnetFeatures({ backbone, width });
  const other =
    own !== null ? `, or use the backbone's ${own} features directly with --set=model.embeddingDimension=${own}` : '';
  return `The embedding layer of ${embeddingDimension} dimensions is new and randomly initialized. Train it${other}\n`;
}
