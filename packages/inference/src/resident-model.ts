import { readFileSync, realpathSync, statSync } from 'node:fs';
import { basename, dirname, join } from 'node:path';
import { setImmediate } from 'node:timers/promises';
import { setFlagsFromString } from 'node:v8';
import { missingThresholdHint, readModelThreshold } from '@circlet/checkpoint';
import { readable, WorkerUsageError } from '@circlet/common';
import type { Threshold } from '@circlet/common/threshold';
import { bytesDecoder, MAX_IMAGE_BYTES, NoFaceError, type ReaderVersion } from '@circlet/data';
import { severalFacesWarning } from '@circlet/data/faces';
import { unitEmbeddings } from '@circlet/evaluation';
import type { EmbeddedFace, FaceSearch } from '@circlet/index';
import { locateTensorflow } from '@circlet/tensorflow';
import { decodersThatFit, usableCores, usableMemoryBytes } from '@circlet/tensorflow/hardware';
import { shapeOf } from '@circlet/training/loader';
import { batcher, sizesUpTo } from './batcher.ts';
import { type Comparison, decide, type DecisionRule } from './compare/decide.ts';
import { mirrorImages } from './embed/mirror-images.ts';
import {
  detectorOf,
  divideThreads,
  type EmbeddingTensors,
  findModel,
  type FoundModel,
  type LoadedNetwork,
  loadFrozen,
  modelHash,
  type PrecisionFlag,
  readEmbeddingTensors,
} from './open-model.ts';
import { photoFaces } from './photo-faces.ts';

/** The size of the batches between a single image and a full batch. */
const SMALL_BATCH = 4;

export interface ResidentModelOptions extends PrecisionFlag {
  readonly model: string;
  /** What the user named, if `model` is a copy of it in a cache. */
  readonly source?: string;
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
  /** The values that the model reads as black and white in an image of more than 8 bits. */
  readonly valueRange?: 'auto' | readonly [black: number, white: number] | undefined;
}

interface EmbedOptions {
  readonly face?: FaceSearch['face'] | undefined;
  readonly signal?: AbortSignal;
  /** The number by which errors name the first image. */
  readonly firstNumber?: number;
  /** Prepares the images as those of an embeddings file were: decoded by the same rules, and summed with their flip. */
  readonly like?: { readonly readerVersion: ReaderVersion; readonly mirrored: boolean };
  /** Receives a sentence about each photo of which a face model took one of several faces. */
  readonly onWarning?: (warning: string) => void;
}

/** A model that stays in memory and embeds images as they arrive, for `api`, `compare` and the library's `loadModel`. */
export interface ResidentModel extends AsyncDisposable {
  readonly info: ModelInfo;
  /** Says how to calibrate a missing threshold. */
  readonly thresholdHint: string;
  readonly found: FoundModel;
  readonly tensors: EmbeddingTensors;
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
  /** Compiles the graphs for batches of up to this many images. That for one image is always ready, and the others are compiled at their first use. */
  warmUp(maxBatch: number): Promise<void>;
}

/** @throws WorkerUsageError, PluginError, CheckpointError */
export async function openResidentModel(options: ResidentModelOptions): Promise<ResidentModel> {
  const { threads, maxBatch, onBatch } = options;
  // Short-lived pixel buffers count towards V8's heap growth, and would trigger a full garbage collection every few
  // photos. 300% is the largest growth between collections that V8 chooses by itself.
  setFlagsFromString('--heap-growing-percent=300');
  const found = findModel(options.model, options);
  const { recipe } = found;
  const [shape, dimension] = [shapeOf(recipe), recipe.model.embeddingDimension];
  if (options.minFaceSize !== undefined && recipe.data.faces !== true) {
    throw new WorkerUsageError('--min-face-size: this model does not look for faces. Omit it, or use a face model.');
  }
  const threshold = readModelThreshold(found.path);
  const tensors = await readEmbeddingTensors(found.path);
  // The thread that runs an op then does a share of it, and does not only wait for the others.
  process.env['TF_ONEDNN_THREADPOOL_USE_CALLER_THREAD'] ??= '1';
  const engine = { directory: locateTensorflow().directory, ...divideThreads(found, tensors, threads) };
  const trainer = { ...(await loadFrozen(found, tensors, engine)), detector: detectorOf(found, engine) };
  const processes = options.decoders ?? decodersThatFit({ cores: usableCores(), memoryBytes: usableMemoryBytes() });
  const decoder = bytesDecoder({ shape, resize: recipe.data.resize, processes });
  const embedBlankBatch = (size: number): Promise<unknown> =>
    trainer.embed(new Uint8Array(size * shape.height * shape.width * shape.channels), size, size);
  // TensorFlow packs the weights in its first run, on threads of its own, while the main thread hashes them.
  const [, sha256] = await Promise.all([embedBlankBatch(1), setImmediate().then(() => modelHash(recipe, tensors))]);

  // Each batch size is a compiled graph, except with `concurrency`, where threads each run the graph for one image.
  // No batch is padded, so a single image costs only its own forward pass.
  const batchSizes =
    engine.concurrency === undefined
      ? [maxBatch, ...[SMALL_BATCH, 1].filter((size) => size < maxBatch)]
      : sizesUpTo(maxBatch);
  // `forward` takes one image, and `batcher` joins concurrent calls into batches of these sizes.
  const forward = batcher(batchSizes, async (images: readonly Uint8Array[]) => {
    const startMs = performance.now();
    const rows_BD = await trainer.embed(Buffer.concat(images), images.length, images.length);
    onBatch?.(images.length, (performance.now() - startMs) / 1000);
    return images.map((_, row) => rows_BD.slice(row * dimension, (row + 1) * dimension));
  });

  const detectAndAlign =
    trainer.detector && photoFaces(trainer.detector, decoder, shape, recipe.data.resize, options.minFaceSize);

  async function facesOf(
    bytes: Buffer,
    name: string,
    scope: 'main' | 'all',
    settings: EmbedOptions,
    { skipsSharpness = false } = {},
  ) {
    if (detectAndAlign === undefined) {
      throw new WorkerUsageError('This model does not look for faces. Train or import it with --faces.');
    }
    const decoding = decodingOf(settings);
    return await detectAndAlign({ bytes, name, decoding, scope, face: settings.face, skipsSharpness }, settings.signal);
  }

  async function inputOf(bytes: Buffer, name: string, settings: EmbedOptions): Promise<Uint8Array> {
    if (detectAndAlign === undefined) return await decoder.decode(bytes, name, decodingOf(settings));
    const [main, ...others] = await facesOf(bytes, name, 'main', settings, { skipsSharpness: true });
    if (main === undefined) throw new NoFaceError(name);
    if (others.length > 0) settings.onWarning?.(severalFacesWarning(name));
    return main.pixels;
  }

  async function embedPixels(pixels: Uint8Array, { signal, like }: EmbedOptions): Promise<Float32Array> {
    const views = like?.mirrored === true ? [pixels, mirrorImages(pixels, shape)] : [pixels];
    const rows = await Promise.all(views.map((view) => forward(view, signal)));
    const sum = rows.reduce((a, b) => a.map((value, at) => value + (b[at] as number)));
    return unitEmbeddings(sum, dimension).values;
  }

  const { inputShape } = recipe.model;
  const faces = recipe.data.faces === true;
  const source = options.source ?? pinnedPath(options.model);
  return {
    thresholdHint: missingThresholdHint(options.source ?? options.model),
    info: {
      name: recipe.name,
      source,
      sha256,
      inputShape,
      dimension,
      faces,
      threshold,
      valueRange: recipe.data.resize.valueRange,
    },
    found,
    tensors,
    trainer,
    embed: (images, settings = {}) =>
      forEachImage(images, settings, async (bytes, name) =>
        embedPixels(await inputOf(bytes, name, settings), settings),
      ),
    embedFaces: (images, scope, settings = {}) =>
      forEachImage(images, settings, async (bytes, name) => {
        const waiting = await facesOf(bytes, name, scope, settings);
        const embedded: EmbeddedFace[] = [];
        // The faces of a crowd join the queue a few at a time, so that other photos get their turns.
        while (waiting.length > 0) {
          const next = waiting
            .splice(0, SMALL_BATCH)
            .map(async ({ pixels, ...face }) => ({ ...face, embedding: await embedPixels(pixels, settings) }));
          embedded.push(...(await Promise.all(next)));
        }
        return embedded;
      }),
    async warmUp(largest) {
      if (engine.concurrency !== undefined) return;
      for (const size of batchSizes.filter((size) => size > 1 && size <= largest)) await embedBlankBatch(size);
    },
    async [Symbol.asyncDispose]() {
      await decoder[Symbol.asyncDispose]();
      trainer[Symbol.dispose]();
    },
  };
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

function decodingOf({ like }: EmbedOptions): 'version-1' | 'viewer' {
  return like?.readerVersion === 1 ? 'version-1' : 'viewer';
}

async function forEachImage<Result>(
  images: readonly (Uint8Array | string)[],
  { signal, firstNumber = 1 }: EmbedOptions,
  work: (bytes: Buffer, name: string) => Promise<Result>,
): Promise<Result[]> {
  signal?.throwIfAborted();
  const results = images.map(async (image, at) =>
    typeof image === 'string'
      ? work(readImageFile(image), image)
      : work(Buffer.from(image.buffer, image.byteOffset, image.byteLength), `Image ${firstNumber + at}`),
  );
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
