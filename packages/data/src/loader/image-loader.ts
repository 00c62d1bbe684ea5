import { closeSync } from 'node:fs';
import { assertNodeVersion, openMemoryFile } from '@circlet/common/internal';
import { activePlugins } from '@circlet/plugins';
import type { ImageBatch, ImageShape, Item, Loader, LoadRequest } from '../contract.ts';
import { type ClassIndex, indexByClass, itemsOfClass } from '../core/class-index.ts';
import { FailedRead } from '../core/disk-faults.ts';
import type { ImageDataset } from '../core/image-dataset.ts';
import { readsOf, SkippedRead } from '../core/read-or-skip.ts';
import { retrySeconds } from '../core/retry-read.ts';
import type { TransformEntry } from '../custom/plugin-transforms.ts';
import { decoderPool, type FailedImage, type PoolJob } from '../decoder/pool.ts';
import { LoaderClosedError, TooManyBrokenImagesError } from '../errors.ts';
import { RESIZE_OPTIONS, type ResizeOptions } from '../image/resize.ts';
import { probeImage } from '../image/read-stored.ts';
import { cacheBytes, DEFAULT_CACHE_BYTES } from '../image/image-cache.ts';
import { type Known, SHAPE_KEYS, warnOfUnknown } from '../known-options.ts';
import { checkOptions } from '../options.ts';
import { keyedRandom, randomUse } from '../random.ts';
import { AUGMENT_OPTIONS, type AugmentOptions, checkAugment } from '../transforms/augment.ts';
import { BatchBuffers } from './batch-buffers.ts';
import { FailedImages } from './failed-images.ts';
import { prefetchQueue } from './prefetch-queue.ts';

/** The first draws come from the corrupt image's class, so that a P×K batch keeps its positives. */
const DRAWS_FROM_SAME_CLASS = 16;
/** Even if half the data set is corrupt, this many draws all fail for only 1 in 2^48 replacements. */
const MAX_REPLACEMENT_DRAWS = 64;

export interface LoaderOptions {
  /** Every image leaves with exactly this height, width and number of channels. */
  readonly shape: ImageShape;
  /** This non-negative integer seeds augmentation and replacement, with the epoch, step, micro-batch and batch index. */
  readonly seed: number;
  readonly resize?: ResizeOptions;
  /** This augmentation applies to training requests. Default: none. */
  readonly augment?: AugmentOptions;
  /** Transforms of the active plugins, which run after `augment`. Default: none. */
  readonly transforms?: readonly TransformEntry[] | undefined;
  /** The number of decoder processes. Default: 1, which is plenty for small images. */
  readonly processes?: number;
  /** The number of images that each process decodes concurrently. Default: 4. */
  readonly threads?: number;
  /** The number of batches that are decoded ahead. With 0, each batch is decoded when it is loaded. Default: 4. */
  readonly prefetch?: number;
  /** The loader fails after skipping more than this many corrupt images. Default: 100. */
  readonly maxBroken?: number;
  /**
   * A decoder process that does not answer for this long is killed, and its images are retried. A wait for the disk does
   * not count. Default: 60,000, or half of `CIRCLET_DISK_RETRY_SECONDS` if you set it to more.
   */
  readonly decodeTimeoutMs?: number;
  /** Whether a data set of at most 128 MiB of resized pixels is kept in memory after its first epoch, once for all processes. Default: true. */
  readonly cache?: boolean;
}

const LOAD_REQUEST: Known<LoadRequest> = { items: true, augment: { epoch: true, step: true, shard: true } };

const LOADER_OPTIONS: Known<LoaderOptions> = {
  shape: SHAPE_KEYS,
  seed: true,
  resize: RESIZE_OPTIONS,
  augment: AUGMENT_OPTIONS,
  transforms: true,
  processes: true,
  threads: true,
  prefetch: true,
  maxBroken: true,
  decodeTimeoutMs: true,
  cache: true,
};

export interface LoaderDependencies {
  /** The program that decoder processes run. Default: this package's. */
  readonly decoderEntry?: URL;
  /** An open file that takes the place of the loader's own cache, and has no limit. The loader closes it. */
  readonly cacheDescriptor?: number | null;
}

export interface ImageLoader extends Loader {
  readonly processIds: readonly number[];
  /** The total time in which a batch was being read or decoded. A loader that is always busy limits the training. */
  readonly busySeconds?: number;
  /** Tells whether an image is replaced for good, because it is corrupt or shows no face. The disk may withhold any other for a while. */
  isUnusable?(itemIndex: number): boolean;
  /**
   * Gives a batch's `images` back, so that a later batch overwrites them. That spares the garbage collector, whose pauses
   * matter at a GPU's pace. A batch that is not given back never changes.
   */
  recycle?(batch: Pick<ImageBatch, 'images'>): void;
}

/**
 * Creates a data loader that decodes and augments images in separate processes, ahead of the training loop. The batches depend on
 * the dataset, the options and the requests, but not on the number of processes.
 *
 * A corrupt image is listed once in `skipped` and replaced by another, of its class if possible. `ImageBatch.items` says which
 * images were loaded, so an evaluation must drop the rows that were replaced. The same holds for a photo without a face
 * (see `withFaces`), which does not count towards `maxBroken`.
 *
 * The loader waits for a disk that fails or stalls, and after `CIRCLET_DISK_RETRY_SECONDS` (600) `load` rejects with
 * DiskFaultError. If other images can be read after one wait, the failing ones are listed and replaced instead, and tried again in
 * later batches. They count towards `maxBroken`, beyond which the loader waits in full, and then rejects with DiskFaultError too.
 *
 * `load` also rejects with DataStorageError, TooManyBrokenImagesError, DecoderCrashedError, DecoderStartError or LoaderClosedError.
 *
 * @throws DataOptionsError, DecoderStartError
 * @example
 * await using dataset = await openDataset('photos');
 * await using loader = imageLoader(dataset, { shape: { height: 224, width: 224, channels: 3 }, seed: 1, processes: 4 });
 * const { images, labels } = await loader.load({ items: Int32Array.of(0, 1, 2, 3), augment: null });
 */
export function imageLoader(
  dataset: ImageDataset,
  options: LoaderOptions,
  dependencies: LoaderDependencies = {},
): ImageLoader {
  assertNodeVersion('The image loader');
  warnOfUnknown('imageLoader', options, LOADER_OPTIONS);
  const { shape, seed, resize = {}, augment = {}, processes = 1, threads = 4, prefetch = 4, maxBroken = 100 } = options;
  const { decodeTimeoutMs = Math.max(60_000, 500 * retrySeconds(/* byDefault */ 0)) } = options;
  validateOptions(options);
  const { decoderEntry: entry } = dependencies;
  const fitsInCache = options.cache !== false && cacheBytes(dataset, shape) <= DEFAULT_CACHE_BYTES;
  const descriptor = dependencies.cacheDescriptor ?? (fitsInCache ? openMemoryFile('circlet-images') : null);
  const cache = descriptor === null ? undefined : { descriptor, numImages: dataset.items.length };
  const { files, hash } = activePlugins();
  const custom = { transforms: options.transforms ?? [], plugins: { files, hash } };
  const poolOptions = { shape, seed, resize, augment, ...custom, processes, threads, cache, decodeTimeoutMs };
  const pool = decoderPool(entry === undefined ? poolOptions : { ...poolOptions, entry });
  const imageBytes = shape.height * shape.width * shape.channels;
  const buffers = new BatchBuffers();
  const failedImages = new FailedImages(maxBroken);
  const reads = readsOf(dataset);
  let byClass: ClassIndex | null = null;
  let isClosed = false;
  let hasLoaded = false;

  const itemAt = (itemIndex: number): Item => dataset.items.at(itemIndex) as Item;

  // A request's `augment` is the position in training that seeds augmentation: the epoch, step and micro-batch
  // (`shard`). It is null for evaluation. A slot is an index in the batch.
  async function decodeBatch({ items: requested, augment: position }: LoadRequest): Promise<ImageBatch> {
    if (isClosed) throw new LoaderClosedError();
    const items = requested.slice();
    const images = buffers.lend(items.length * imageBytes);
    const numDraws = new Int32Array(items.length);
    const failedItems = new Set<number>();
    let slots = [...items.keys()];
    // The first round decodes all slots, and each further round decodes replacements for those that failed.
    while (slots.length > 0) {
      const jobs: PoolJob[] = [];
      for (const slot of slots) {
        while (failedImages.isUnusable(items[slot] as number) || failedItems.has(items[slot] as number)) {
          const attempt = numDraws[slot] as number;
          numDraws[slot] = attempt + 1;
          items[slot] = drawReplacement(requested[slot] as number, position, slot, attempt);
        }
        const randomKey = position === null ? null : ([position.epoch, position.step, position.shard, slot] as const);
        const itemIndex = items[slot] as number;
        jobs.push({
          slot,
          itemIndex,
          position: randomKey,
          item: itemAt(itemIndex),
          location: dataset.locate(itemIndex),
        });
      }
      const localJobs = jobs.some(isRemote) ? await Promise.all(jobs.map(withDownloadedRecord)) : jobs;
      // The pool writes each image into its slot of `images`.
      const failures = new Map<number, FailedImage | undefined>();
      for (const failed of await pool.decode(localJobs, images)) failures.set(failed.slot, failed);
      for (const { slot, location } of jobs) if (!failures.has(slot)) reads.noteRead(location, failedImages);
      const unread = localJobs.filter(({ slot }) => failures.get(slot)?.fault != null);
      await Promise.all(unread.map(async (job) => failures.set(job.slot, await decodeAgain(job, images))));
      slots = [];
      for (const job of jobs) {
        const itemIndex = items[job.slot] as number;
        const failed = failures.get(job.slot);
        if (failed === undefined) continue;
        const wasRead = failed.fault == null && reads.skipOf(job.location) === undefined;
        failedImages.noteFailed(itemIndex, { id: job.item.id, reason: failed.reason }, wasRead);
        failedItems.add(itemIndex);
        slots.push(job.slot);
      }
      await reads.awaitRoom(failedImages, probeImage);
    }
    return { images, labels: items.map((itemIndex) => itemAt(itemIndex).classIndex), items };
  }

  /** Waits for an image whose read has failed. Returns nothing if it is then decoded. */
  async function decodeAgain(job: PoolJob, images: Uint8Array): Promise<FailedImage | undefined> {
    const decode = async (): Promise<FailedImage | undefined> => {
      const [failed] = await pool.decode([job], images);
      if (failed?.fault != null) throw new FailedRead(failed.fault);
      return failed;
    };
    try {
      return await reads.readOrSkip(job.location, decode, probeImage, failedImages);
    } catch (error) {
      if (error instanceof SkippedRead)
        return { slot: job.slot, reason: error.message, fault: { path: job.location.path, reason: error.message } };
      throw error;
    }
  }

  /**
   * Draws a replacement for a corrupt image. It may be corrupt too, and then the caller retries. Excluding the known
   * corrupt images here would make the result depend on which batches were loaded before.
   */
  function drawReplacement(itemIndex: number, position: LoadRequest['augment'], slot: number, attempt: number): number {
    // The batch that exceeded the limit may have been prefetched and then dropped, together with its error.
    failedImages.assertFewCorrupt();
    if (attempt >= MAX_REPLACEMENT_DRAWS) {
      const diskFault = failedImages.unread.size > 0 ? reads.lastSkip() : undefined;
      throw diskFault ?? new TooManyBrokenImagesError(maxBroken, failedImages.skipped);
    }
    byClass ??= indexByClass(dataset);
    const randomKey = position === null ? [itemIndex] : [position.epoch, position.step, position.shard, slot];
    const sameClass = itemsOfClass(byClass, itemAt(itemIndex).classIndex);
    const candidates = attempt < DRAWS_FROM_SAME_CLASS && sameClass.length > 1 ? sameClass : byClass.items;
    const drawn = keyedRandom(seed, randomUse.replacement, ...randomKey, attempt).below(candidates.length);
    const candidateAt = (offset: number): number => candidates[(drawn + offset) % candidates.length] as number;
    // Most photos of a collection may show no face, so those are passed over without using up the draws.
    let offset = 0;
    while (offset < candidates.length && dataset.locate(candidateAt(offset)).face === null) offset++;
    return candidateAt(offset);
  }

  const queue = prefetchQueue(prefetch, decodeBatch);
  return {
    skipped: failedImages.skipped,
    isUnusable: (itemIndex) => failedImages.isUnusable(itemIndex),
    recycle: ({ images }) => buffers.takeBack(images),
    get processIds() {
      return pool.processIds;
    },
    get busySeconds() {
      return queue.busySeconds();
    },
    prefetch: (request) => queue.enqueue(request),
    load(request) {
      // A program makes all its requests alike, so one warning is enough.
      if (!hasLoaded) warnOfUnknown('load', request, LOAD_REQUEST);
      hasLoaded = true;
      return queue.take(request);
    },
    async [Symbol.asyncDispose]() {
      if (!isClosed && descriptor !== null) closeSync(descriptor);
      isClosed = true;
      await pool[Symbol.asyncDispose]();
    },
  };
}

function isRemote({ location }: PoolJob): boolean {
  return location.kind === 'prepared' && location.fetch !== undefined;
}

/** Downloads an image from object storage here, not in a decoder, so a failed download never counts as corruption. */
async function withDownloadedRecord(job: PoolJob): Promise<PoolJob> {
  if (job.location.kind !== 'prepared') return job;
  const { fetch, ...location } = job.location;
  return fetch === undefined ? job : { ...job, location: { ...location, record: await fetch() } };
}

function validateOptions(options: LoaderOptions): void {
  const { shape, seed, augment, processes, threads, prefetch, maxBroken, decodeTimeoutMs } = options;
  const check = checkOptions();
  check.imageShape('shape', shape);
  check.between('resize.cropFraction', options.resize?.cropFraction ?? 1, 0.5, 1);
  check.integer('seed', seed, 0);
  check.integer('processes', processes ?? 1, 1, 256);
  check.integer('threads', threads ?? 4, 1, 256);
  check.integer('prefetch', prefetch ?? 4, 0);
  check.integer('maxBroken', maxBroken ?? 100, 0);
  check.integer('decodeTimeoutMs', decodeTimeoutMs ?? 60_000, 1, 2 ** 31 - 1);
  check.throwIfInvalid();
  checkAugment(augment ?? {}, shape);
}
