import { isInstance } from '@circlet/common/internal/realms';
import { type ImageDataset, type ImageLoader, type Item, placeOfStep, type PlannedSampler } from '@circlet/data';
import { countRows, type MicroBatchRange, type Rows } from '../plan/micro-batch-plan.ts';
import type { TrainingBatch } from '../trainer.ts';
import type { FeatureCache } from './feature-cache.ts';

export const PREFETCHED_BATCHES = 3;

/**
 * Loads one rank's micro-batches of each global batch, like a `DistributedSampler` with a `DataLoader`. A
 * position is a global batch's index in the sampler's stream, counted over all epochs.
 */
export interface RankBatches {
  /**
   * Assigns this rank a new range of micro-batches, and drops what was prefetched for the old one.
   * @param rows - The images of each of them. Default: those of the sampler's own micro-batches.
   */
  deal(assignedRange: MicroBatchRange, rows?: readonly Rows[]): void;
  /** Returns this rank's micro-batches for a step of the global batch order, and prefetches the following steps. */
  batches(position: number): Promise<TrainingBatch[]>;
  /**
   * Returns the images and labels that `batches` will return for the next position, without recording them as drawn.
   * It returns nothing after the run's last batch, and where the frozen layers would have to run.
   */
  peek?(position: number): Promise<TrainingBatch[]> | undefined;
  /** Lets later steps overwrite the images of micro-batches that nothing reads any more. */
  recycle?(batches: readonly TrainingBatch[]): void;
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
  /** This many images are prefetched beyond {@link PREFETCHED_BATCHES}, to keep additional decoders busy. */
  readonly extraImages: number;
  /** Returns the cache of the frozen layers' output, which replaces the loader if there is one. */
  readonly currentCache: () => FeatureCache | undefined;
  /** Adds the teacher's embeddings to a step's micro-batches, if the run has a teacher. */
  readonly withTeacher: (batches: TrainingBatch[]) => Promise<TrainingBatch[]>;
}

export function rankBatches(options: RankBatchesOptions): RankBatches {
  const { train, sampler, globalBatch, endPosition, loader, extraImages, currentCache, withTeacher } = options;
  const { shardSize } = sampler;
  const samplerRows = ({ first, count }: MicroBatchRange): Rows[] =>
    Array.from({ length: count }, (_, index) => ({ first: (first + index) * shardSize, count: shardSize }));
  let assigned: { readonly first: number; readonly rows: readonly Rows[] } = { first: 0, rows: [] };
  const requests = (position: number, { first, rows } = assigned) => {
    const { epoch, step } = placeOfStep(sampler, position);
    return rows.map((each, index) => ({
      items: itemsOfRows(sampler, epoch, step, each),
      augment: { epoch, step, shard: first + index },
    }));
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
  const reasons = new Map<string, string>();
  return {
    deal(range, rows = samplerRows(range)) {
      assigned = { first: range.first, rows };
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
        cache !== undefined ? 0 : PREFETCHED_BATCHES + Math.ceil(extraImages / Math.max(1, countRows(assigned.rows)));
      for (
        let next = Math.max(position, prefetchedUpTo + 1);
        next < Math.min(position + numStepsToPrefetch, endPosition());
        next++
      ) {
        requests(next).forEach((request) => loader.prefetch(request));
        prefetchedUpTo = next;
      }
      const assignedAtStart = assigned;
      const requested = requests(position);
      let loaded: TrainingBatch[] = [];
      // The loader works in parallel. The cache does not, because a miss runs the frozen layers, one batch at a time.
      if (cache === undefined) loaded.push(...(await load(position)));
      else for (const { items } of requested) loaded.push(await cache.load(items));
      loaded = await withTeacher(loaded);
      // The rank got a new range during the load, so this step was abandoned and nothing is recorded.
      if (assignedAtStart !== assigned) return loaded;
      for (const { id, reason } of loader.skipped.slice(reasons.size)) reasons.set(id, reason);
      requested.forEach(({ items }, index) => {
        const firstSample = position * globalBatch + (assigned.rows[index] as Rows).first;
        const loadedItems = loaded[index]?.items ?? items;
        replaced.push(...replacedImages(firstSample, items, loadedItems, train.items, reasons));
      });
      latestLoaded = { position, batches: loaded };
      if (peeked?.position === position) peeked = null;
      return loaded;
    },
    peek(position) {
      if (position >= endPosition() || currentCache() !== undefined) return undefined;
      peeked = { position, loading: load(position) };
      peeked.loading.catch(() => undefined); // `batches` reports the failure.
      return peeked.loading;
    },
    recycle(batches) {
      if (batches === latestLoaded?.batches) return;
      for (const { images } of batches) if (isInstance(images, Uint8Array)) loader.recycle?.({ images });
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
      const wanted = range && { first: range.first, rows: samplerRows(range) };
      let count = 0;
      for (let next = position; next < endPosition() && count < planned.length; next++) {
        for (const item of requests(next, wanted).flatMap(({ items }) => [...items])) {
          if (isPlanned[item] === 0) planned[count++] = item;
          isPlanned[item] = 1;
        }
      }
      return planned.slice(0, count);
    },
  };
}

/** Returns some images of a global batch, which may lie in several of the sampler's own micro-batches. */
function itemsOfRows(sampler: PlannedSampler, epoch: number, step: number, { first, count }: Rows): Int32Array {
  const items = new Int32Array(count);
  for (let filled = 0; filled < count;) {
    const row = first + filled;
    const rest = sampler.shard(epoch, step, Math.floor(row / sampler.shardSize)).subarray(row % sampler.shardSize);
    items.set(rest.subarray(0, count - filled), filled);
    filled += rest.length;
  }
  return items;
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
 * @param reasons Why each corrupt image that was found so far is unusable, by its ID.
 */
export function replacedImages(
  firstSample: number,
  planned: Int32Array,
  loaded: Int32Array,
  items: { at(index: number): Pick<Item, 'id'> | undefined },
  reasons: ReadonlyMap<string, string>,
): ReplacedImage[] {
  return [...planned].flatMap((itemIndex, index) => {
    const loadedIndex = loaded[index] as number;
    if (loadedIndex === itemIndex) return [];
    const image = (items.at(itemIndex) as Item).id;
    const replacement = (items.at(loadedIndex) as Item).id;
    const reason = reasons.get(image) ?? '';
    return [{ position: firstSample + index, image, replacement, reason }];
  });
}
