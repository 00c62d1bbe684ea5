import { readFileSync, realpathSync, statSync } from 'node:fs';
import { basename, dirname, join } from 'node:path';
import { setImmediate } from 'node:timers/promises';
import { setFlagsFromString } from 'node:v8';
import { missingThresholdHint, readModelMetadata, readModelThreshold } from '@circlet/checkpoint';
import { commandLine, readable, WorkerUsageError } from '@circlet/common';
import { PUBLISHED_THRESHOLD_KEY } from '@circlet/common/internal';
import type { Threshold } from '@circlet/common/threshold';
import { bytesDecoder, type ImageShape, MAX_IMAGE_BYTES } from '@circlet/data';
import type { EmbeddedFace } from '@circlet/index';
import type { Recipe } from '@circlet/recipe';
import { isS3Url } from '@circlet/storage';
import { locateTensorflow } from '@circlet/tensorflow';
import { decodersThatFit, usableCores, usableMemoryBytes } from '@circlet/tensorflow/hardware';
import { shapeOf } from '@circlet/training/loader';
import { retryRead } from '@circlet/data/internal';
import { batcher, sizesUpTo } from './batcher.ts';
import { type Comparison, decide, type DecisionRule } from './compare/decide.ts';
import {
  type EmbedOptions,
  embedPhoto,
  embedPhotoFaces,
  type PhotoFile,
  type Pipeline,
  SMALL_BATCH,
} from './embed-photo.ts';
import {
  detectorOf,
  divideThreads,
  type EmbeddingTensors,
  findModelOfQueries,
  type FoundModel,
  type LoadedNetwork,
  loadFrozen,
  modelHash,
  type PrecisionFlag,
  readEmbeddingTensors,
} from './open-model.ts';
import { photoFaces } from './photo-faces.ts';

export interface ResidentModelOptions extends PrecisionFlag {
  readonly model: string;
  /** What the user named, if `model` is a copy of it in a cache. */
  readonly source?: string;
  /** The model's hash in the index or embeddings file that it is loaded for. */
  readonly storedHash?: string | undefined;
  readonly threads?: number | undefined;
  /** The most images in one forward pass. */
  readonly maxBatch: number;
  /** The number of decoder processes. The default is what fits the host. */
  readonly decoders?: number;
  /** A face model ignores the faces that are smaller than this many pixels, which saves most of a large photo's time. */
  readonly minFaceSize?: number | undefined;
  readonly onBatch?: (numImages: number, seconds: number) => void;
}

/** What a loaded model says about itself. */
export interface ModelInfo {
  /** The name of the model's recipe. */
  readonly name: string;
  /** The absolute path or the URL from which the model can be loaded again. */
  readonly source: string;
  /** Embeddings are comparable if their models have the same hash. */
  readonly sha256: string;
  /** The height, width and channels that images are resized to. */
  readonly inputShape: readonly number[];
  /** The length of an embedding. */
  readonly dimension: number;
  /** Whether the model finds and aligns the faces of a photo. */
  readonly faces: boolean;
  /** The calibrated cosine similarity from which two images count as the same, if the model has one. */
  readonly threshold: Threshold | null;
  /** The threshold that the model's makers recommend, which applies until it has a calibrated one. */
  readonly publishedThreshold?: number | undefined;
  /** The values that the model reads as black and white in an image of more than 8 bits. */
  readonly valueRange?: 'auto' | readonly [black: number, white: number] | undefined;
  /** How the model resizes and crops an image. */
  readonly resize: Recipe['data']['resize'];
}

/** A model that stays in memory and embeds images as they arrive, for `api`, `compare` and the library's `loadModel`. */
export interface ResidentModel extends AsyncDisposable {
  readonly info: ModelInfo;
  /** Says how to calibrate a missing threshold. */
  readonly thresholdHint: string;
  /** The model's file and recipe. */
  readonly found: FoundModel;
  readonly tensors: EmbeddingTensors;
  /** The frozen network and any face detector. It cannot train, but stands in for a `Trainer` that only embeds. */
  readonly trainer: Pick<LoadedNetwork, 'embed' | 'detector'>;
  /**
   * Returns an L2-normalised embedding for each image, which is the bytes or the path of a file. Concurrent calls share
   * batches, and a bad image fails only its own call. A face model embeds each photo's main face.
   * @throws CorruptImageError, NoFaceError, WorkerUsageError, DecoderStartError
   */
  embed(images: readonly (Uint8Array | string)[], options?: EmbedOptions): Promise<Float32Array[]>;
  /**
   * Returns the faces of each photo with their embeddings, the main one first. With the scope `main`, much smaller
   * faces than that one are not sought. @throws as `embed`, but not NoFaceError
   */
  embedFaces(
    images: readonly (Uint8Array | string)[],
    scope: 'main' | 'all',
    options?: EmbedOptions,
  ): Promise<EmbeddedFace[][]>;
  /** Compiles the graphs for batches of up to this many images, which otherwise happens at their first use. */
  warmUp(maxBatch: number): Promise<void>;
}

/** @throws WorkerUsageError, PluginError, CheckpointError */
export async function openResidentModel(options: ResidentModelOptions): Promise<ResidentModel> {
  const { threads, maxBatch, onBatch } = options;
  // Short-lived pixel buffers count towards V8's heap growth, and would trigger a full garbage collection every few
  // photos. 300% is the largest growth between collections that V8 chooses by itself.
  setFlagsFromString('--heap-growing-percent=300');
  const found = await findModelOfQueries(options.model, options, options.storedHash);
  const { recipe } = found;
  const [shape, dimension] = [shapeOf(recipe), recipe.model.embeddingDimension];
  if (options.minFaceSize !== undefined && recipe.data.faces !== true) {
    throw new WorkerUsageError('--min-face-size: this model does not look for faces. Omit it, or use a face model.');
  }
  const threshold = readModelThreshold(found.path);
  const published = readModelMetadata(found.path)[PUBLISHED_THRESHOLD_KEY];
  const tensors = await readEmbeddingTensors(found);
  // This makes oneDNN compute on the calling thread too, which would otherwise only wait for the thread pool.
  process.env['TF_ONEDNN_THREADPOOL_USE_CALLER_THREAD'] ??= '1';
  const runtime = { directory: locateTensorflow().directory, ...divideThreads(found, tensors, threads) };
  const network = { ...(await loadFrozen(found, tensors, runtime)), detector: detectorOf(found, runtime) };
  const processes = options.decoders ?? decodersThatFit({ cores: usableCores(), memoryBytes: usableMemoryBytes() });
  const decoder = bytesDecoder({ shape, resize: recipe.data.resize, processes });
  // TensorFlow's first run is slow and happens on its own threads, so the main thread hashes the weights meanwhile.
  const firstRun = embedBlankBatch(network, shape, 1);
  const [, sha256] = await Promise.all([firstRun, setImmediate().then(() => modelHash(recipe, tensors))]);

  // Batches are never padded, and each size needs its own compiled graph, so only a few sizes are used. A small network
  // on a CPU takes any size, because it runs the graph for one image on `concurrency` threads.
  const takesAnyBatchSize = runtime.concurrency !== undefined;
  const compiledSizes = [maxBatch, ...[SMALL_BATCH, 1].filter((size) => size < maxBatch)];
  const forward = batchedForward(network, takesAnyBatchSize ? sizesUpTo(maxBatch) : compiledSizes, dimension, onBatch);
  const findFaces =
    network.detector && photoFaces(network.detector, decoder, shape, recipe.data.resize, options.minFaceSize);
  const pipeline = { shape, dimension, decoder, findFaces, forward };

  const { inputShape } = recipe.model;
  const { valueRange } = recipe.data.resize;
  const faces = recipe.data.faces === true;
  const source = options.source ?? pinnedPath(options.model);
  return {
    thresholdHint: options.source === undefined ? missingThresholdHint(options.model) : importFirstHint(options.source),
    info: {
      ...{ name: recipe.name, source, sha256, inputShape, dimension, faces, threshold, valueRange },
      resize: recipe.data.resize,
      ...(published !== undefined && { publishedThreshold: Number(published) }),
    },
    found,
    tensors,
    trainer: network,
    embed: (images, settings = {}) => forEachImage(images, settings, (file) => embedPhoto(pipeline, file, settings)),
    embedFaces: (images, scope, settings = {}) =>
      forEachImage(images, settings, (file) => embedPhotoFaces(pipeline, file, scope, settings)),
    async warmUp(largest) {
      if (takesAnyBatchSize) return;
      for (const size of compiledSizes) if (size > 1 && size <= largest) await embedBlankBatch(network, shape, size);
    },
    async [Symbol.asyncDispose]() {
      await decoder[Symbol.asyncDispose]();
      network[Symbol.dispose]();
    },
  };
}

type Network = Pick<LoadedNetwork, 'embed'>;

function embedBlankBatch(network: Network, { height, width, channels }: ImageShape, size: number): Promise<unknown> {
  return network.embed(new Uint8Array(size * height * width * channels), size, size);
}

/** Returns a forward pass for one image, which joins concurrent calls into batches of the given sizes. */
function batchedForward(
  network: Network,
  batchSizes: readonly number[],
  dimension: number,
  onBatch: ResidentModelOptions['onBatch'],
): Pipeline['forward'] {
  return batcher(batchSizes, async (images: readonly Uint8Array[]) => {
    const startMs = performance.now();
    const rows_BD = await network.embed(Buffer.concat(images), images.length, /* batch size */ images.length);
    onBatch?.(images.length, (performance.now() - startMs) / 1000);
    return images.map((_, row) => rows_BD.slice(row * dimension, (row + 1) * dimension));
  });
}

/** Tells whether two images show the same thing, and warns of a photo with several faces. @throws as `embed` */
export async function compareWith(
  model: Pick<ResidentModel, 'embed'>,
  images: readonly (Uint8Array | string)[],
  rule: DecisionRule,
  options: Pick<EmbedOptions, 'signal'> = {},
): Promise<Comparison> {
  const warnings = [...rule.warnings];
  const rows = await model.embed(images, { ...options, onWarning: (warning) => warnings.push(warning) });
  return decide(rows[0] as Float32Array, rows[1] as Float32Array, { ...rule, warnings });
}

async function forEachImage<Result>(
  images: readonly (Uint8Array | string)[],
  { signal, firstNumber = 1 }: EmbedOptions,
  work: (file: PhotoFile) => Promise<Result>,
): Promise<Result[]> {
  signal?.throwIfAborted();
  const results = images.map(async (image, at) => {
    if (typeof image === 'string')
      return work({ bytes: await retryRead(image, () => readImageFile(image)), name: image });
    const bytes = Buffer.from(image.buffer, image.byteOffset, image.byteLength);
    return work({ bytes, name: `Image ${firstNumber + at}` });
  });
  // Once all have settled, no work outlives a failed call, and the error is that of the first bad image.
  await Promise.allSettled(results);
  return Promise.all(results);
}

/** Resolves folder links such as `runs/latest`, whose target changes. A file's link into a cache is not resolved. */
function pinnedPath(path: string): string {
  return statSync(path).isDirectory() ? realpathSync(path) : join(realpathSync(dirname(path)), basename(path));
}

/** @throws WorkerUsageError */
export function readImageFile(path: string): Buffer {
  try {
    const stats = statSync(path);
    if (!stats.isFile()) throw new Error('it is not a file');
    if (stats.size > MAX_IMAGE_BYTES) throw new Error(`it has more than ${MAX_IMAGE_BYTES} bytes`);
    return readFileSync(path);
  } catch (cause) {
    const { code, message } = cause as NodeJS.ErrnoException;
    const reason = code === 'ENOENT' ? 'it does not exist' : readable(message, 200);
    throw new WorkerUsageError(`Cannot read the image ${readable(path, 500)}: ${reason}. Name an image file.`, {
      cause,
    });
  }
}

/** `evaluate` stores a threshold in the model's file, which a copy in a cache would lose. */
function importFirstHint(source: string): string {
  const first = isS3Url(source)
    ? 'Download it to a FOLDER'
    : `Import it with: ${commandLine('import')} --weights=${source} --out=FOLDER`;
  return `This model has no threshold. ${first}, and calibrate one with: ${commandLine('evaluate')} --model=FOLDER --data=PATH --save-threshold`;
}
