// Implements `circlet embed`, which writes one row for each image of a data set. It saves work in two ways:
//
// - Resuming: after an interruption, the same command continues the partial output at its next image.
// - Reusing: after the data set has changed, an image with a known digest keeps its old row.
import { existsSync } from 'node:fs';
import { resolve } from 'node:path';
import { formatCount, type ProgressStream, readable } from '@circlet/common';
import { type LabelFlags, unusedLevelWarnings } from '@circlet/data';
import type { Recipe } from '@circlet/recipe';
import { locateTensorflow } from '@circlet/tensorflow';
import { pluginOptionsOf, rememberedLabels } from '@circlet/training/loader';
import { readsOf } from '@circlet/data/internal';
import { optionalInteger } from '../integer-flag.ts';
import {
  type EmbeddingTensors,
  findModelOfEmbeddings,
  type FoundModel,
  hashWithoutPlugin,
  loadModel,
  modelHash,
  type PrecisionFlag,
  readEmbeddingTensors,
} from '../open-model.ts';
import { type EmbeddingSettings, fieldsOf } from './about.ts';
import { type Changes, changesText, type EarlierRows, earlierRows } from './earlier-rows.ts';
import { embedDataset, skippedImages } from './embed-images.ts';
import { jsonLines } from './json-lines.ts';
import { layoutOf } from './layout.ts';
import { dataKind, type LinkFlags, openImages, absoluteSource } from './open-images.ts';
import { type EmbedProgress, rateText, withProgress } from './progress-line.ts';
import {
  withWriteErrors,
  openEmbeddings,
  outputFiles,
  readerVersionOfOutput,
  settingsOfOutput,
  type UnfinishedEmbeddings,
} from './unfinished.ts';
import { readDigests, type ReadImages, updatedBlocks } from './updated-blocks.ts';

export type { EmbedProgress };

/** The options of `circlet embed`. Numbers may be given as text. */
export interface EmbedFlags extends LinkFlags, LabelFlags, PrecisionFlag {
  readonly model: string;
  readonly images: string;
  readonly output: string;
  /** The format of the data set. By default it is detected. */
  readonly kind?: string;
  /** Adds the embedding of each image's horizontal flip. */
  readonly flip?: boolean;
  /** Skips the L2 normalization. */
  readonly raw?: boolean;
  /** The most unreadable images to skip before failing. The default is that of the model's recipe. */
  readonly maxBroken?: number | string;
  readonly threads?: number | string;
  readonly json?: boolean;
}

/** The object that `circlet embed --json` prints. */
export interface EmbedResult {
  readonly output: string;
  readonly rows: number;
  readonly dimension: number;
  /** The number of unreadable images that were skipped. */
  readonly broken: number;
  /** `model` is the hash of the model, and `fingerprint` that of the data. */
  readonly model: string;
  readonly fingerprint: string;
  /** The number of images that this call embedded, and the time that it took. */
  readonly embedded: number;
  readonly seconds: number;
  readonly imagesPerSecond: number | null;
  /** What has changed in the images since the file was last written, or null if no file was updated. */
  readonly changes: Changes | null;
}

export interface EmbedDependencies {
  readonly print: (line: string) => void;
  readonly stream: ProgressStream;
  readonly onProgress?: (progress: EmbedProgress) => void;
}

/** At most this many unreadable images are printed. A file beside the output lists them all. */
const MAX_LISTED = 10;

/**
 * Checks the flags, opens the model and the images, and writes the embeddings in the order of the data set.
 * @throws WorkerUsageError, EmbeddingsWriteError, and the errors of the data and the model
 */
export async function embedImages(flags: EmbedFlags, dependencies: EmbedDependencies): Promise<EmbedResult> {
  const { print, stream } = dependencies;
  const fileFormat = layoutOf(flags.output);
  const kind = dataKind(flags.kind);
  const threads = optionalInteger('--threads', flags.threads, 1);
  const brokenLimit = optionalInteger('--max-broken', flags.maxBroken, 0);
  const model = await findModelOfEmbeddings(flags.model, flags, (await settingsOfOutput(flags.output))?.model.sha256);
  const { recipe } = model;
  const { directory } = locateTensorflow();
  // A resumed output must list and decode its images by the same version of the rules that it was begun with.
  const readerVersion = await readerVersionOfOutput(flags.output);
  const labels = labelsOf(flags, recipe);
  const plugin = pluginOptionsOf(recipe.data, kind);
  await using dataset = await openImages(flags.images, kind, { ...flags, ...labels }, readerVersion, plugin);
  const maxBroken = brokenLimit ?? recipe.data.maxBroken;
  readsOf(dataset).setPolicy({ limit: maxBroken, limitFlag: '--max-broken=N' });
  const caveats = [...model.caveats, ...dataset.caveats, ...unusedLevelWarnings(dataset, flags.classLevel)];
  for (const caveat of caveats) print(caveat);

  const { name, fingerprint } = dataset;
  const numImages = dataset.items.length;
  const tensors = await readEmbeddingTensors(model);
  const images = await readDigests(dataset, stream);
  const identity = { fingerprint, content: images.content, decoding: dataset.locate(0).decoding };
  const settings: EmbeddingSettings = {
    layout: fileFormat,
    dimension: recipe.model.embeddingDimension,
    unitLength: flags.raw !== true,
    mirrored: flags.flip === true,
    precision: recipe.precision,
    model: { sha256: modelHash(recipe, tensors), path: resolve(model.source) },
    data: { name, path: absoluteSource(flags.images), kind, ...identity, readerVersion, labels, images: numImages },
  };
  const job = { path: flags.output, model, tensors, runtime: { directory, threads }, images, settings, maxBroken };
  return await writeEmbeddings({ ...job, printsJson: flags.json === true }, dependencies);
}

interface EmbedJob {
  readonly path: string;
  readonly model: FoundModel;
  readonly tensors: EmbeddingTensors;
  /** The folder of the TensorFlow library, and its number of threads. */
  readonly runtime: { readonly directory: string; readonly threads: number | undefined };
  /** The data set, with the digest of each image. */
  readonly images: ReadImages;
  /** These are stored with the file, so that a later call can tell whether its rows are still valid. */
  readonly settings: EmbeddingSettings;
  readonly maxBroken: number;
  readonly printsJson: boolean;
}

/** Starts or resumes the output, completes it, and prints a summary. */
async function writeEmbeddings(job: EmbedJob, dependencies: EmbedDependencies): Promise<EmbedResult> {
  const { path, model, tensors, images, settings } = job;
  const { print } = dependencies;
  // Older files identify the model by a hash that leaves out its plugin's source.
  const formerHash = model.recipe.plugins === undefined ? undefined : hashWithoutPlugin(model.recipe, tensors);
  const files = await outputFiles(path);
  using reusable = await withWriteErrors(path, () => earlierRows(files, settings, images, formerHash));
  await using output = await openEmbeddings(path, settings, { formerHash });
  const { changes, whyNotReused } = reusable;
  if (changes !== null) print(`updating ${path}: ${changesText(changes)}`);
  if (whyNotReused !== null) print(`every row of ${path} is computed again, because ${whyNotReused}`);

  // `output.next` is the first image that an interrupted call left unprocessed, or 0 for a new output.
  const remaining = Int32Array.from(images.dataset.items.keys()).subarray(output.next);
  const toCompute = remaining.filter((item) => !reusable.has(item));
  const reusesRows = toCompute.length < remaining.length;
  const brokenBefore = output.broken;
  const { seconds, numZero } = await appendRows(output, toCompute, reusable, job, dependencies);
  // This closes the old file, because Windows cannot replace an open one.
  reusable[Symbol.dispose]();
  const metadata = await output.finish();

  const { rows, dimension, broken } = metadata;
  // An unreadable image has no row to reuse, so every update retries it. That does not count as embedding it.
  const numStillUnreadable = reusesRows ? broken - brokenBefore : 0;
  const embedded = toCompute.length - numStillUnreadable;
  const imagesPerSecond = embedded === 0 ? null : embedded / Math.max(1e-3, seconds);
  const reuseNote = reusesRows ? `, ${formatCount(embedded)} computed and the others reused` : '';
  const speed =
    imagesPerSecond === null ? ', all from an earlier run' : `${reuseNote}, ${rateText(imagesPerSecond)} images/s`;
  print(`${formatCount(rows)} embeddings of ${dimension} dimensions in ${path}${speed}`);
  for (const line of await unreadableImageLines(broken, files.broken, model.recipe)) print(line);
  if (numZero > 0) print(`${formatCount(numZero)} embeddings are zero: they have no direction`);
  const hashes = { model: metadata.model.sha256, fingerprint: settings.data.fingerprint };
  const work = { embedded, seconds, imagesPerSecond, changes };
  const result = { output: resolve(path), rows, dimension, broken, ...hashes, ...work };
  if (job.printsJson) print(JSON.stringify(result));
  return result;
}

/** Appends the rows that the output lacks. The network computes those of `items`, and the others are copied. */
async function appendRows(
  output: UnfinishedEmbeddings,
  items: Int32Array,
  reusable: EarlierRows,
  job: EmbedJob,
  { print, stream, onProgress }: EmbedDependencies,
): Promise<{ seconds: number; numZero: number }> {
  if (output.finished !== null) return { seconds: 0, numZero: 0 };
  const { model, images } = job;
  const { mirrored, unitLength, dimension } = job.settings;
  if (output.next > 0) print(`resuming after ${formatCount(output.next)} images`);
  await using network = items.length === 0 ? null : await loadModel(model, job.tensors, job.runtime);
  const maxBroken = Math.max(0, job.maxBroken - output.broken);
  const options = { recipe: model.recipe, items, mirrored, unitLength, maxBroken, print, stream };
  const computed = network === null ? [] : embedDataset(images.dataset, { ...options, trainer: network });
  const blocks = updatedBlocks({ images, earlier: reusable, computed, first: output.next, dimension });

  const startMs = performance.now();
  const initial = { numImages: images.dataset.items.length, numBefore: output.next, numBroken: output.broken };
  let numZero = 0;
  for await (const block of withProgress(blocks, stream, initial, onProgress)) {
    await output.append(block);
    numZero += block.numZero;
  }
  return { seconds: (performance.now() - startMs) / 1000, numZero };
}

/** Returns the label flags as the metadata stores them. Folders are read as those of the training data were. */
function labelsOf(flags: LabelFlags, { data }: Recipe): LabelFlags {
  const remembered = rememberedLabels(data);
  // This `layout` says where labels come from (folders or file names), and is not the output's file format.
  const { layout, namePattern, cameraPattern, columns, imageRoot } = flags;
  const { classLevel = remembered.classLevel, unknownLabels = remembered.unknownLabels } = flags;
  const paths = { imageRoot: imageRoot && resolve(imageRoot) };
  return { layout, namePattern, cameraPattern, columns, ...paths, classLevel: classLevel?.toString(), unknownLabels };
}

/** Returns lines with the number of unreadable images and the first few of them. */
async function unreadableImageLines(numBroken: number, path: string, recipe: Recipe): Promise<string[]> {
  if (numBroken === 0) return [];
  const skipped = `${formatCount(numBroken)} ${skippedImages(recipe)} were skipped`;
  if (!existsSync(path)) return [skipped];
  const lines = [`${skipped}; they are listed in ${path}`];
  for await (const line of jsonLines(path)) {
    const { id, reason } = fieldsOf(line);
    lines.push(`  ${readable(String(id), 200)}: ${readable(String(reason), 200)}`);
    if (lines.length > MAX_LISTED) break;
  }
  return lines;
}
