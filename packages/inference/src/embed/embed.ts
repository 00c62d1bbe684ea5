import { existsSync } from 'node:fs';
import { resolve } from 'node:path';
import { formatCount, type ProgressStream, readable } from '@circlet/common';
import { type LabelFlags, unusedLevelWarnings } from '@circlet/data';
import type { Recipe } from '@circlet/recipe';
import { locateTensorflow } from '@circlet/tensorflow';
import { pluginOptionsOf, rememberedLabels } from '@circlet/training/loader';
import { optionalInteger } from '../integer-flag.ts';
import {
  findModel,
  hashWithoutPlugin,
  loadModel,
  modelHash,
  type PrecisionFlag,
  readEmbeddingTensors,
} from '../open-model.ts';
import { embeddingFiles, type EmbeddingSettings, fieldsOf } from './about.ts';
import { type Changes, changesText, earlierRows } from './earlier-rows.ts';
import { embedDataset, skippedImages } from './embed-images.ts';
import { jsonLines } from './json-lines.ts';
import { layoutOf } from './layout.ts';
import { dataKind, type LinkFlags, openImages, absoluteSource } from './open-images.ts';
import { type EmbedProgress, rateText, withProgress } from './progress-line.ts';
import { withWriteErrors, openEmbeddings, readerVersionOfOutput } from './unfinished.ts';
import { readDigests, updatedBlocks } from './updated-blocks.ts';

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
  /** The most unreadable images to skip before failing. The default is that of the model's training configuration. */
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
 * Embeds all images of a data set, in order, into one file. After an interruption at any point, the same call resumes.
 * After the images have changed, it updates the file, and computes only the rows that the file lacks.
 * @throws WorkerUsageError, EmbeddingsWriteError, and the errors of the data and the model
 */
export async function embedImages(flags: EmbedFlags, dependencies: EmbedDependencies): Promise<EmbedResult> {
  const { print, stream, onProgress } = dependencies;
  // This is the output's file format, such as .npy. In contrast, `flags.layout` says how the images are labelled.
  const layout = layoutOf(flags.output);
  const kind = dataKind(flags.kind);
  const threads = optionalInteger('--threads', flags.threads, 1);
  const brokenLimit = optionalInteger('--max-broken', flags.maxBroken, 0);
  const model = findModel(flags.model, flags);
  const { recipe } = model;
  const { directory } = locateTensorflow();
  // A resumed output must list and decode its images by the same version of the rules that it was begun with.
  const readerVersion = await readerVersionOfOutput(flags.output);
  const labels = labelsOf(flags, recipe);
  await using dataset = await openImages(
    flags.images,
    kind,
    { ...flags, ...labels },
    readerVersion,
    pluginOptionsOf(recipe.data, kind),
  );
  const { name, fingerprint } = dataset;
  [...model.caveats, ...dataset.caveats, ...unusedLevelWarnings(dataset, flags.classLevel)].forEach((caveat) =>
    print(caveat),
  );
  const numImages = dataset.items.length;
  const tensors = await readEmbeddingTensors(model.path);
  const images = await readDigests(dataset, stream);
  const contents = { fingerprint, content: images.content, decoding: dataset.locate(0).decoding };
  const settings: EmbeddingSettings = {
    layout,
    dimension: recipe.model.embeddingDimension,
    unitLength: flags.raw !== true,
    mirrored: flags.flip === true,
    precision: recipe.precision,
    model: { sha256: modelHash(recipe, tensors), path: resolve(model.path) },
    data: { name, path: absoluteSource(flags.images), kind, ...contents, readerVersion, labels, images: numImages },
  };
  // Older files identify the model by a hash that leaves out its plugin's source.
  const formerHash = recipe.plugins === undefined ? undefined : hashWithoutPlugin(recipe, tensors);
  const files = embeddingFiles(flags.output);
  using earlier = await withWriteErrors(flags.output, () => earlierRows(files, settings, images, formerHash));
  await using output = await openEmbeddings(flags.output, settings, { formerHash });
  const { changes, whyNotReused } = earlier;
  if (changes !== null) print(`updating ${flags.output}: ${changesText(changes)}`);
  if (whyNotReused !== null) print(`every row of ${flags.output} is computed again, because ${whyNotReused}`);
  // An earlier call has processed this many images. `output.finished` is null unless it completed the file.
  const numDoneBefore = output.next;
  const items = Int32Array.from(dataset.items.keys()).filter((item) => item >= numDoneBefore && !earlier.has(item));
  const brokenBefore = output.broken;
  let [seconds, numZero] = [0, 0];
  if (output.finished === null) {
    if (numDoneBefore > 0) print(`resuming after ${formatCount(numDoneBefore)} images`);
    await using trainer = items.length === 0 ? null : await loadModel(model, tensors, { directory, threads });
    const maxBroken = Math.max(0, (brokenLimit ?? recipe.data.maxBroken) - output.broken);
    const { mirrored, unitLength } = settings;
    const computed =
      trainer === null
        ? []
        : embedDataset(dataset, { recipe, trainer, items, mirrored, unitLength, maxBroken, print, stream });
    const blocks = updatedBlocks({ images, earlier, computed, first: numDoneBefore, dimension: settings.dimension });
    const startMs = performance.now();
    const initial = { numImages, numBefore: numDoneBefore, numBroken: output.broken };
    for await (const block of withProgress(blocks, stream, initial, onProgress)) {
      await output.append(block);
      numZero += block.numZero;
    }
    seconds = (performance.now() - startMs) / 1000;
  }
  // Windows cannot replace a file that is open.
  earlier[Symbol.dispose]();
  const about = await output.finish();
  const reusesRows = items.length < numImages - numDoneBefore;
  // An update tries the unreadable images again, which is no work worth reporting.
  const numComputed = items.length - (reusesRows ? about.broken - brokenBefore : 0);
  const rate = numComputed === 0 ? null : numComputed / Math.max(1e-3, seconds);
  const reuseNote = reusesRows ? `, ${formatCount(numComputed)} computed and the others reused` : '';
  const speed = rate === null ? ', all from an earlier run' : `${reuseNote}, ${rateText(rate)} images/s`;
  print(`${formatCount(about.rows)} embeddings of ${about.dimension} dimensions in ${flags.output}${speed}`);
  (await unreadableImageLines(about.broken, files.broken, recipe)).forEach((line) => print(line));
  if (numZero > 0) print(`${formatCount(numZero)} embeddings are zero: they have no direction`);
  const { rows, dimension, broken } = about;
  const { sha256 } = about.model;
  const measured = { embedded: numComputed, seconds, imagesPerSecond: rate, changes };
  const result = { output: resolve(flags.output), rows, dimension, broken, model: sha256, fingerprint, ...measured };
  if (flags.json === true) print(JSON.stringify(result));
  return result;
}

/** Returns the label flags as the metadata stores them. Folders are read as those of the training data were. */
function labelsOf(flags: LabelFlags, { data }: Recipe): LabelFlags {
  const remembered = rememberedLabels(data);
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
