import { readFileSync, realpathSync, statSync } from 'node:fs';
import { basename, dirname, join } from 'node:path';
import { missingThresholdHint, readModelThreshold } from '@circlet/checkpoint';
import { readable, WorkerUsageError } from '@circlet/common';
import type { Threshold } from '@circlet/common/threshold';
import { bytesDecoder, MAX_IMAGE_BYTES, type ReaderVersion } from '@circlet/data';
import { unitEmbeddings } from '@circlet/evaluation';
import { locateTensorflow } from '@circlet/tensorflow';
import { decodersThatFit, usableCores, usableMemoryBytes } from '@circlet/tensorflow/hardware';
import type { Trainer } from '@circlet/training';
import { shapeOf } from '@circlet/training/loader';
import { batcher } from './batcher.ts';
import { mirrorImages } from './embed/mirror-images.ts';
import {
  type EmbeddingTensors,
  findModel,
  type FoundModel,
  loadModel,
  modelHash,
  type PrecisionFlag,
  readEmbeddingTensors,
} from './open-model.ts';

export interface ResidentModelOptions extends PrecisionFlag {
  readonly model: string;
  /** What the user named, if `model` is a copy of it in a cache. */
  readonly source?: string;
  readonly threads?: number | undefined;
  /** The most images in one forward pass. */
  readonly maxBatch: number;
  /** The number of decoder processes. The default is what fits the host. */
  readonly decoders?: number;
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
  /** The calibrated cosine similarity from which two images count as the same, if the model has one. */
  readonly threshold: Threshold | null;
}

interface EmbedOptions {
  readonly signal?: AbortSignal;
  /** The number by which errors name the first image. */
  readonly firstNumber?: number;
  /** Prepares the images as those of an embeddings file were: decoded by the same rules, and summed with their flip. */
  readonly like?: { readonly readerVersion: ReaderVersion; readonly mirrored: boolean };
}

/** A model that stays in memory and embeds images as they arrive, for `api`, `compare` and the library's `loadModel`. */
export interface ResidentModel extends AsyncDisposable {
  readonly info: ModelInfo;
  /** Says how to calibrate a missing threshold. */
  readonly thresholdHint: string;
  readonly found: FoundModel;
  readonly tensors: EmbeddingTensors;
  readonly trainer: Pick<Trainer, 'embed'>;
  /**
   * Returns an L2-normalised embedding for each image, which is the bytes or the path of a file. Concurrent calls share
   * batches, and a bad image fails only its own call. @throws CorruptImageError, WorkerUsageError, DecoderStartError
   */
  embed(images: readonly (Uint8Array | string)[], options?: EmbedOptions): Promise<Float32Array[]>;
  /** Compiles the graphs for batches of up to this many images. The others are compiled at their first use. */
  warmUp(maxBatch: number): Promise<void>;
}

/** @throws WorkerUsageError, PluginError, CheckpointError */
export async function openResidentModel(options: ResidentModelOptions): Promise<ResidentModel> {
  const { threads, maxBatch, onBatch } = options;
  const found = findModel(options.model, options);
  const { recipe } = found;
  const [shape, dimension] = [shapeOf(recipe), recipe.model.embeddingDimension];
  const threshold = readModelThreshold(found.path);
  const tensors = await readEmbeddingTensors(found.path);
  const trainer = await loadModel(found, tensors, { directory: locateTensorflow().directory, threads });
  const processes = options.decoders ?? decodersThatFit({ cores: usableCores(), memoryBytes: usableMemoryBytes() });
  const decoder = bytesDecoder({ shape, resize: recipe.data.resize, processes });

  // Each batch size is a compiled graph. No batch is padded, so a single image costs only its own forward pass.
  const batchSizes = [maxBatch, ...[4, 1].filter((size) => size < maxBatch)];
  const forward = batcher(batchSizes, async (images: readonly Uint8Array[]) => {
    const startMs = performance.now();
    const rows_BD = await trainer.embed(Buffer.concat(images), images.length, images.length);
    onBatch?.(images.length, (performance.now() - startMs) / 1000);
    return images.map((_, row) => rows_BD.slice(row * dimension, (row + 1) * dimension));
  });

  async function embedOne(image: Uint8Array | string, name: string, { signal, like }: EmbedOptions) {
    const bytes =
      typeof image === 'string' ? readImageFile(image) : Buffer.from(image.buffer, image.byteOffset, image.byteLength);
    const pixels = await decoder.decode(bytes, name, like?.readerVersion === 1 ? 'version-1' : 'viewer');
    const views = like?.mirrored === true ? [pixels, mirrorImages(pixels, shape)] : [pixels];
    const rows = await Promise.all(views.map((view) => forward(view, signal)));
    const sum = rows.reduce((a, b) => a.map((value, at) => value + (b[at] as number)));
    return unitEmbeddings(sum, dimension).values;
  }

  const { inputShape } = recipe.model;
  const source = options.source ?? pinnedPath(options.model);
  return {
    thresholdHint: missingThresholdHint(options.source ?? options.model),
    info: { name: recipe.name, source, sha256: modelHash(recipe, tensors), inputShape, dimension, threshold },
    found,
    tensors,
    trainer,
    async embed(images, settings = {}) {
      const { signal, firstNumber = 1 } = settings;
      signal?.throwIfAborted();
      const rows = images.map((image, at) =>
        embedOne(image, typeof image === 'string' ? image : `Image ${firstNumber + at}`, settings),
      );
      // Once all have settled, no work outlives a failed call, and the error is that of the first bad image.
      await Promise.allSettled(rows);
      return Promise.all(rows);
    },
    async warmUp(largest) {
      for (const size of batchSizes.filter((size) => size <= largest)) {
        await trainer.embed(new Uint8Array(size * shape.height * shape.width * shape.channels), size, size);
      }
    },
    async [Symbol.asyncDispose]() {
      await decoder[Symbol.asyncDispose]();
      await trainer[Symbol.asyncDispose]();
    },
  };
}

/** Resolves links such as `runs/latest`, which moves on. A model's file may be a link into a cache, and stays one. */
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
