// Importing turns another framework's weights into a Circlet model: a folder with model.safetensors and recipe.yaml.
// A Hub model, an ONNX file or a folder with a config.json describes its own architecture (`isDescribed`). A bare file
// of weights, such as resnet50.pth, takes its architecture from --recipe.
import { createHash, type Hash } from 'node:crypto';
import { createReadStream, existsSync, readdirSync, readFileSync } from 'node:fs';
import { writeFile } from 'node:fs/promises';
import { dirname, join, resolve } from 'node:path';
import { DETECTOR_FILE } from '@circlet/checkpoint';
import { locateModel, weightsNote } from '@circlet/checkpoint/internal';
import { cacheFolder, CIRCLET_VERSION, commandLine, messageOf, UsageError } from '@circlet/common';
import { assertUnused, makeOutputFolder, PUBLISHED_THRESHOLD_KEY, sha256OfFile } from '@circlet/common/internal';
import { inWritableCache, makeFolder, probeFolder } from '@circlet/common/internal/folders';
import { thresholdMetadata } from '@circlet/common/threshold';
import { formatRecipe, type ModelRecipe, type Recipe, resnetFeatures, type WrittenRecipe } from '@circlet/recipe';
import { networkSettings } from '@circlet/recipe/internal';
import { HubModel, type HubOptions, isHubUrl } from '@circlet/storage';
import { installForDevice } from '@circlet/tensorflow/install';
import type { CodeBase } from '@circlet/weights';
import { runInWorker } from '../cluster/processes/worker-program.ts';
import {
  overriddenRecipe,
  isBuiltInRecipe,
  isOnnxFile,
  readRecipe,
  readStoredRecipe,
  recipeText,
  writtenRecipe,
  writtenRecipeOf,
} from '../cluster/settings/effective-recipe.ts';
import { fillFolder } from '../cluster/storage/download-run.ts';
import { storedModel } from '../cluster/settings/stored-model.ts';
import { userValuesOf } from '../cluster/settings/ignored-settings.ts';
import { overridesOf, type RecipeFlags } from '../cluster/settings/recipe-overrides.ts';
import { type FaceFlags, withDetector } from '../cluster/settings/face-detector.ts';
import { FACES, importedThreshold } from '../cluster/settings/model-metadata.ts';
import { withPlugins } from '../cluster/settings/recipe-plugins.ts';
import { oneOf } from '../cluster/settings/parse-values.ts';
import { SFACE, SFACE_NOTICE, SFACE_THRESHOLD, YUNET } from '../cluster/settings/pinned-files.ts';
import { recipeWithPretrained } from './pretrained/fill-recipe.ts';
import { cropNote } from '../cluster/settings/framing.ts';
import { isDescribed, pretrainedSections } from './pretrained/pretrained-model.ts';

/** Flags of `import`, as text. */
export interface ImportFlags
  extends FaceFlags, Pick<RecipeFlags, 'plugin' | 'set' | 'onnxOutput' | 'mean' | 'std' | 'bgr' | 'imageSize'> {
  readonly weights: string;
  readonly recipe?: string;
  readonly out: string;
  /** The naming scheme of the file's tensors, or `auto` to detect it. */
  readonly names: string;
  readonly dropUnused?: boolean;
}

/** A converted model in the cache keeps the warning of `tryModel` in this file, so that every use repeats it. */
const WARNING_FILE = 'warning.txt';

/**
 * Converts another framework's weights into a Circlet model, and returns its path and lines about the conversion.
 * `doubt` is the warning that was logged if the model embeds different pictures alike.
 * @throws UsageError, RecipeInvalidError, RecipeNotFoundError, BackboneOptionsError, WeightsError
 */
export async function convertWeights(
  flags: ImportFlags,
  log: HubOptions['log'],
): Promise<{ model: string; description: string; doubt: string | null }> {
  const out = resolve(flags.out);
  const model = join(out, 'model.safetensors');
  // An imported model is never replaced, because it may have been calibrated, or an index may depend on it.
  assertUnused('--out', [model, join(out, 'recipe.yaml'), join(out, DETECTOR_FILE)]);
  // A face model also needs a detector, which may be stored with the weights or the recipe. SFace implies --faces.
  const detectorPaths = [flags.weights, flags.recipe];
  const faceFlags = flags.weights === SFACE.url ? { faces: true, ...flags } : flags;
  const { recipe: written, detector } = await withDetector(
    await recipeOfWeights(flags, log),
    faceFlags,
    detectorPaths,
    log,
  );

  // For a Hub model or a folder, `initialWeights` is more exact than the flag: it names the commit or the ONNX file.
  const source = (isDescribed(flags.weights) && written.model.initialWeights) || resolve(flags.weights);
  // The weight readers are imported here, so that other commands start without them.
  const weights = await import('@circlet/weights');
  const { buildNetwork } = await import('@circlet/training/network');
  const namingScheme = oneOf('--names', flags.names, ['auto', ...weights.WEIGHT_NAMES]);
  const file = await weights.readWeights(isHubUrl(source) ? new HubModel(source, { log }) : source, {
    classWeights: false,
  });
  const isBare = !isDescribed(flags.weights) && file.metadata['format'] !== 'circlet';
  const codeBase = isBare ? weights.codeBaseOf(file, written.model.backbone) : null;
  const taken = codeBase === null ? [] : settingsToTake(codeBase, flags);
  const recipe = taken.length === 0 ? written : overriddenRecipe(written, { set: taken }, written.precision);
  const network = buildNetwork(recipe.model, recipe.seed);
  if (FACES in file.metadata && recipe.data.faces === undefined) {
    throw new UsageError(
      `${flags.weights} expects aligned faces. Import it with --faces to take raw photos, or with --set=data.faces=false if you align them yourself.`,
    );
  }
  const matched = await weights.matchWeights(file, network, namingScheme, recipe.seed);
  const ageNote = weightsNote(locateModel(source));
  if (ageNote !== null) log('note', ageNote);
  assertStatedNetwork(file.metadata, recipe.model, flags);
  const dropped = isBare && flags.dropUnused !== true ? weights.droppedTensors(file, matched) : [];
  if (dropped.length > 0) {
    throw new UsageError(
      `--weights: the recipe's network has no place for ${weights.listOf(dropped)}, so it may give other embeddings than the file's. If they serve only training, as MoCo's head does, pass --drop-unused. Otherwise export the whole network as ONNX.`,
    );
  }
  const invented = weights.inventedTensors(matched);
  if (invented.length > 0) {
    throw new UsageError(
      `--weights: the file lacks ${weights.listOf(invented)}, so the embeddings would not be its own. ${withoutNewLayers(recipe.model, invented)}, or train the new layers with: ${commandLine('launch')} --pretrained=${flags.weights}`,
    );
  }

  makeOutputFolder('--out', out);
  const hasNewTensors = matched.initial.length > 0;
  const { threshold, note: thresholdNote } = importedThreshold(file.metadata, recipe.data, hasNewTensors);
  const { recordMetadata, trainingRecordOf } = await import('@circlet/training/record');
  const metadata = { ...thresholdMetadata(threshold), ...recordMetadata(await trainingRecordOf(file.path)) };
  if (file.format === 'ONNX' && (await isPlainSface(file.path, flags)))
    metadata[PUBLISHED_THRESHOLD_KEY] = String(SFACE_THRESHOLD);
  if (detector !== null) await writeFile(join(out, DETECTOR_FILE), detector.bytes);
  await weights.writeWeights(model, network, matched.tensors, 'circlet', metadata);
  await writeFile(join(out, 'recipe.yaml'), formatRecipe(recipe));

  const settingsNote = flags.recipe === undefined ? '' : describeUnconfirmed(recipe.model);
  const takenNote = taken.length === 0 ? '' : `These settings follow ${codeBase?.name}: ${taken.join(' ')}\n`;
  // Weights that Circlet has trained need no test, because their run has validated them.
  const collapseWarning = file.metadata['format'] === 'circlet' ? null : await tryModel(out, flags, log);
  if (collapseWarning !== null) log('warn', collapseWarning);
  return {
    model,
    description: `${weights.describeMatch(file, matched)}\n${takenNote}${settingsNote}${thresholdNote}`,
    doubt: collapseWarning,
  };
}

/** Returns a code base's settings as `key=value`. A flag overrules them, and the user's own recipe the usual ones. */
function settingsToTake({ fixed, usual }: CodeBase, flags: ImportFlags): string[] {
  const ownRecipe = flags.recipe === undefined || isBuiltInRecipe(flags.recipe) ? null : recipeText(flags.recipe);
  return Object.entries({ ...usual, ...fixed })
    .filter(([key]) => !(key in userValuesOf(flags, key in fixed ? null : ownRecipe)))
    .map(([key, value]) => `${key}=${typeof value === 'string' ? value : JSON.stringify(value)}`);
}

/** An export states its network, from which only a flag may depart. @throws UsageError */
function assertStatedNetwork(
  metadata: Readonly<Record<string, string>>,
  model: ModelRecipe,
  { set = [] }: ImportFlags,
): void {
  const needed = Object.entries(networkSettings(model)).flatMap(([key, value]) => {
    const stated = metadata[`circlet.model.${key}`] ?? value;
    const isChosen = ['backbone', 'inputShape'].includes(key) || set.some((each) => each.startsWith(`model.${key}`));
    return stated === value || isChosen ? [] : `'--set=model.${key}=${stated}'`;
  });
  if (needed.length > 0)
    throw new UsageError(
      `--weights: the recipe's network would give other embeddings than the exported one. Add ${needed.join(' ')}`,
    );
}

/** Tells whether a file is SFace, from wherever it came, and no flag changes what it computes. */
async function isPlainSface(path: string, flags: ImportFlags): Promise<boolean> {
  const { recipe, onnxOutput, bgr, imageSize, set = [] } = flags;
  const isChanged = (recipe ?? onnxOutput ?? imageSize) !== undefined || bgr === true || set.length > 0;
  return !isChanged && (await sha256OfFile(path)) === SFACE.sha256;
}

/** Returns a warning if a model embeds different pictures alike. A host that cannot run it can still import it. */
async function tryModel(model: string, { plugin }: ImportFlags, log: HubOptions['log']): Promise<string | null> {
  const { signal } = new AbortController();
  try {
    await installForDevice('auto', signal);
    return await runInWorker('try-model', { model, plugin }, { signal });
  } catch (error) {
    log(
      'warn',
      `The model could not be tried on test pictures, so compare two of your own with it: ${messageOf(error)}`,
    );
    return null;
  }
}

/**
 * Returns the folder of a Circlet model for `hf://OWNER/NAME`, an ONNX file or the folder of a Hugging Face model, and any other
 * source as it is. A pretrained network is converted once, into the user's cache. @throws as `convertWeights`
 */
export async function importedModel(source: string, log: HubOptions['log']): Promise<string> {
  if (!needsImport(source)) return source;
  // The hashes of the default face model are known, so once it is converted it needs neither the Hub nor its files.
  if (source === SFACE.url) {
    const key = createHash('sha256').update(CIRCLET_VERSION + SFACE.sha256 + YUNET.sha256 + SFACE_THRESHOLD);
    return convertOnce(source, key, log);
  }
  const hub = isHubUrl(source) ? new HubModel(source, { log }) : null;
  if (hub !== null && !isOnnxFile(source) && (await fetchCircletFiles(hub))) return hub.fetchWeights();
  const flags = { weights: hub?.url ?? resolve(source), names: 'auto' };
  // The conversion builds the recipe again, so its warnings are remembered in order to log each only once.
  const loggedWarnings: string[] = [];
  const warn: typeof log = (level, text) => {
    if (level !== 'warn') return;
    loggedWarnings.push(text);
    log(level, text);
  };
  // The cache key covers the recipe, which has the Hub's commit, and the contents of local weights.
  const recipe = await recipeOfWeights(flags, warn);
  const key = createHash('sha256').update(CIRCLET_VERSION + formatRecipe(recipe));
  const localFiles = hub === null ? await filesOfWeights(recipe.model.initialWeights ?? source) : [];
  for (const path of localFiles) {
    for await (const chunk of createReadStream(path)) key.update(chunk as Buffer);
  }
  return convertOnce(flags.weights, key, log, loggedWarnings);
}

/** Returns whether a Hub repository holds a Circlet model, and if so downloads its recipe and any face detector. */
async function fetchCircletFiles(hub: HubModel): Promise<boolean> {
  if ((await hub.fetchFile('config.json')) !== null) return false;
  const recipeFile = await hub.fetchFile('recipe.yaml');
  if (recipeFile === null) return false;
  if (readStoredRecipe(recipeFile).data.faces === true) await hub.fetchFile(DETECTOR_FILE);
  return true;
}

/**
 * Converts weights into the cache folder that `key` names, unless it exists, and returns that folder.
 * @param loggedWarnings - The warnings that have been logged already.
 */
function convertOnce(
  weights: string,
  key: Hash,
  log: HubOptions['log'],
  loggedWarnings: readonly string[] = [],
): Promise<string> {
  const cached = join(cacheFolder(), 'models', key.digest('hex').slice(0, 32));
  return inWritableCache(cached, (folder) => convertInto(folder, weights, log, loggedWarnings));
}

async function convertInto(
  folder: string,
  weights: string,
  log: HubOptions['log'],
  loggedWarnings: readonly string[],
): Promise<string> {
  if (!existsSync(folder)) {
    makeFolder(dirname(folder));
    const fault = probeFolder(dirname(folder));
    if (fault !== null)
      throw new UsageError(`${folder} cannot be written (${fault.message}). Set XDG_CACHE_HOME to a writable folder.`, {
        cause: fault,
      });
    log(
      'note',
      `Converting ${weights} once, as this does: ${commandLine('import')} --weights=${weights} --out=${folder}`,
    );
    await fillFolder(folder, async (out) => {
      const { doubt: collapseWarning } = await convertWeights({ weights, names: 'auto', out }, (level, text) => {
        // The licence notice is logged as a warning, because the library shows no notes.
        if (!loggedWarnings.includes(text)) log(text === SFACE_NOTICE ? 'warn' : level, text);
      });
      if (collapseWarning !== null) await writeFile(join(out, WARNING_FILE), collapseWarning);
    });
    return folder;
  }
  if (existsSync(join(folder, WARNING_FILE))) log('warn', readFileSync(join(folder, WARNING_FILE), 'utf8'));
  return folder;
}

export function needsImport(source: string): boolean {
  return isHubUrl(source) || (existsSync(source) && isDescribed(source) && !existsSync(join(source, 'recipe.yaml')));
}

/** Lists an ONNX file with its external data, or the files of weights in a folder. */
async function filesOfWeights(source: string): Promise<string[]> {
  if (isOnnxFile(source))
    return [source, ...(await (await import('@circlet/weights')).readOnnxModel(source)).dataFiles];
  return readdirSync(source).flatMap((name) => (/\.(safetensors|bin|pth?)$/.test(name) ? join(source, name) : []));
}

/** Returns the training config to store with the model. For a hub model, `model.initialWeights` has its commit. */
async function recipeOfWeights(flags: Omit<ImportFlags, 'out'>, log: HubOptions['log']): Promise<Recipe> {
  const options = { log, withWeights: false };
  let written: WrittenRecipe;
  if (flags.recipe === undefined && locateModel(flags.weights).checkpoint !== null) {
    written = writtenRecipeOf(formatRecipe(storedModel(flags.weights, '--weights').recipe), flags);
  } else if (flags.recipe === undefined) {
    // The weights describe the model, and the preset for retrieval supplies the training settings.
    const preset = readRecipe('retrieval');
    const { model, data } = await pretrainedSections(flags.weights, options, overridesOf(flags));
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
    // The weights' description fills in what the user's recipe leaves out.
    const set = [...(flags.set ?? []), `model.initialWeights=${flags.weights}`];
    written = await recipeWithPretrained(recipeText(flags.recipe), { ...flags, set }, options);
  } else {
    written = writtenRecipe(flags.recipe, flags);
    // The file does not descend from the weights that a built-in recipe starts from.
    if (isBuiltInRecipe(flags.recipe)) written = { ...written, model: { ...written.model, initialWeights: null } };
  }
  return overriddenRecipe(await withPlugins(written, flags), /* flags */ {}, /* auto precision */ 'fp32');
}

/** Lists the settings that the weights cannot confirm. A wrong one gives other embeddings without any error. */
function describeUnconfirmed(model: ModelRecipe): string {
  if (resnetFeatures(model) === null) return '';
  const { lastStride, stemPool, pooling, inputShape } = model;
  const choices = Object.entries({
    lastStride,
    stemPool,
    pooling: pooling ?? 'average',
    inputShape: inputShape.join('×'),
  });
  return (
    'The weights cannot confirm these settings, so compare them with your training: ' +
    `${choices.map(([key, value]) => `model.${key} ${value}`).join(', ')}\n`
  );
}

/** Says how to get a network that has only the file's layers. */
function withoutNewLayers({ backbone, width }: ModelRecipe, invented: readonly string[]): string {
  const numFeatures = resnetFeatures({ backbone, width });
  if (numFeatures === null) return 'Choose the backbone and the embedding size of the file, export its network as ONNX';
  const settings = [
    ...(invented.includes('pool.p') ? ['--set=model.pooling=average'] : []),
    ...(invented.some((name) => name.startsWith('fc.')) ? [`--set=model.embeddingDimension=${numFeatures}`] : []),
  ];
  return settings.length === 0 ? 'Save the whole state_dict' : `Add ${settings.join(' ')}`;
}
