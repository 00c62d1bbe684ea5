import { type ImageDataset, type ImageLoader, type Item, placeOfStep, type PlannedSampler } from '@circlet/data';
import type { MicroBatchRange } from '../plan/micro-batch-plan.ts';
import type { TrainingBatch } from '../trainer.ts';
import type { FeatureCache } from './feature-cache.ts';

export const PREFETCHED_BATCHES = 3;

/**
 * Loads one rank's micro-batches of each global batch, like a `DistributedSampler` with a `DataLoader`. A
 * position is a global batch's index in the sampler's stream, counted over all epochs.
 */
export interface RankBatches {
  /** Assigns this rank a new range of micro-batches, and drops what was prefetched for the old one. */
  deal(assignedRange: MicroBatchRange): void;
  /** Returns this rank's micro-batches for a step of the global batch order, and prefetches the following steps. */
  batches(position: number): Promise<TrainingBatch[]>;
  /**
   * Returns the images and labels that `batches` will return for the next position, without recording them as drawn.
   * It returns nothing after the run's last batch, and where the frozen layers would have to run.
   */
  peek?(position: number): Promise<TrainingBatch[]> | undefined;
  /** Returns the total time in which images were being read or decoded. */
  loadingSeconds?(): number;
  /** Returns the corrupt images that were found since the last call, each with its replacement. */
  takeReplaced(): readonly ReplacedImage[];
  /** Returns the data set indices of the images of these micro-batches, by default this rank's, from a position to the run's end. */
  itemsFrom(position: number, range?: MicroBatchRange): Int32Array;
}

interface RankBatchesOptions {
  readonly train: ImageDataset;
  readonly sampler: PlannedSampler;
  readonly globalBatch: number;
  /** The run ends before this position. */
  readonly endPosition: () => number;
  readonly loader: ImageLoader;
  /** This many micro-batches are prefetched beyond {@link PREFETCHED_BATCHES}, to keep additional decoders busy. */
  readonly extraMicroBatches: number;
  /** Returns the cache of the frozen layers' output, which replaces the loader if there is one. */
  readonly currentCache: () => FeatureCache | undefined;
  /** Adds the teacher's embeddings to a step's micro-batches, if the run has a teacher. */
  readonly withTeacher: (batches: TrainingBatch[]) => Promise<TrainingBatch[]>;
}

export function rankBatches(options: RankBatchesOptions): RankBatches {
  const { train, sampler, globalBatch, endPosition, loader, extraMicroBatches, currentCache, withTeacher } = options;
  let assignedRange: MicroBatchRange = { first: 0, count: 0 };
  const requests = (position: number, { first, count } = assignedRange) => {
    const { epoch, step } = placeOfStep(sampler, position);
    return Array.from({ length: count }, (_, index) => {
      const microBatch = first + index;
      return { items: sampler.shard(epoch, step, microBatch), augment: { epoch, step, shard: microBatch } };
    });
  };
  let prefetchedUpTo = -1;
  /** The last batch is kept, so that a retried step need not load it again. */
  let latestLoaded: { readonly position: number; readonly batches: TrainingBatch[] } | null = null;
  let peeked: { readonly position: number; readonly loading: Promise<TrainingBatch[]> } | null = null;
  const load = (position: number): Promise<TrainingBatch[]> =>
    peeked?.position === position
      ? peeked.loading
      : Promise.all(requests(position).map((request) => loader.load(request)));
  let replaced: ReplacedImage[] = [];
  return {
    deal(range) {
      assignedRange = range;
      prefetchedUpTo = -1;
      latestLoaded = null;
      peeked = null;
      // These replacements belong to abandoned steps.
      replaced = [];
    },
    async batches(position) {
      if (latestLoaded?.position === position) return latestLoaded.batches;
      const cache = currentCache();
      const numStepsToPrefetch =
        cache !== undefined ? 0 : PREFETCHED_BATCHES + Math.ceil(extraMicroBatches / Math.max(1, assignedRange.count));
      for (
        let next = Math.max(position, prefetchedUpTo + 1);
        next < Math.min(position + numStepsToPrefetch, endPosition());
        next++
      ) {
        requests(next).forEach((request) => loader.prefetch(request));
        prefetchedUpTo = next;
      }
      const rangeAtStart = assignedRange;
      const requested = requests(position);
      let loaded: TrainingBatch[] = [];
      // The loader works in parallel. The cache does not, because a miss runs the frozen layers, one batch at a time.
      if (cache === undefined) loaded.push(...(await load(position)));
      else for (const { items } of requested) loaded.push(await cache.load(items));
      loaded = await withTeacher(loaded);
      // The rank got a new range during the load, so this step was abandoned and nothing is recorded.
      if (rangeAtStart !== assignedRange) return loaded;
      requested.forEach(({ items, augment: { shard: microBatch } }, index) => {
        const firstSample = position * globalBatch + microBatch * sampler.shardSize;
        const loadedItems = loaded[index]?.items ?? items;
        replaced.push(...replacedImages(firstSample, items, loadedItems, train.items, loader.skipped));
      });
      latestLoaded = { position, batches: loaded };
      return loaded;
    },
    peek(position) {
      if (position >= endPosition() || currentCache() !== undefined) return undefined;
      peeked = { position, loading: load(position) };
      peeked.loading.catch(() => undefined); // `batches` reports the failure.
      return peeked.loading;
    },
    loadingSeconds: () => loader.busySeconds ?? 0,
    takeReplaced() {
      const taken = replaced;
      replaced = [];
      return taken;
    },
    itemsFrom(position, range) {
      // A Set could hold only 2²⁴ images.
      const [planned, isPlanned] = [new Int32Array(train.items.length), new Uint8Array(train.items.length)];
      let count = 0;
      for (let next = position; next < endPosition() && count < planned.length; next++) {
        for (const item of requests(next, range).flatMap(({ items }) => [...items])) {
          if (isPlanned[item] === 0) planned[count++] = item;
          isPlanned[item] = 1;
        }
      }
      return planned.slice(0, count);
    },
  };
}

/** A corrupt image, and the image that was trained in its place. */
export interface ReplacedImage {
  /** The image's index in the global sample order since the start of training. It counts images, not batches. */
  readonly position: number;
  readonly image: string;
  readonly replacement: string;
  readonly reason: string;
}

/**
 * Finds the replaced images of a micro-batch, by comparing its planned items with the loaded ones.
 *
 * @param firstSample The index of the micro-batch's first image in the global sample order.
 * @param skipped The corrupt images found so far, with their reasons.
 */
export function replacedImages(
  firstSample: number,
  planned: Int32Array,
  loaded: Int32Array,
  items: { at(index: number): Pick<Item, 'id'> | undefined },
  skipped: readonly { readonly id: string; readonly reason: string }[],
): ReplacedImage[] {
  return [...planned].flatMap((itemIndex, index) => {
    const loadedIndex = loaded[index] as number;
    if (loadedIndex === itemIndex) return [];
    const image = (items.at(itemIndex) as Item).id;
    const replacement = (items.at(loadedIndex) as Item).id;
    const reason = skipped.find(({ id }) => id === image)?.reason ?? '';
    return [{ position: firstSample + index, image, replacement, reason }];
  });
}
