import { type ImageDataset, type ImageLoader, placeOfStep, type PlannedSampler } from '@circlet/data';
import type { RankShards } from '../plan/micro-batch-plan.ts';
import type { TrainingBatch } from '../trainer.ts';
import type { FeatureCache } from './feature-cache.ts';
import { type ReplacedImage, replacedImages } from './replaced-images.ts';

/** Batches decoded ahead. */
export const AHEAD = 3;

/** One rank's part of the global batches. */
export interface RankBatches {
  /** Deals this rank the shards that it has from now on. What was decoded ahead of others is dropped. */
  deal(own: RankShards): void;
  /** This rank's shards at a position of the global order; those after it are announced to the decoders. */
  batches(position: number): Promise<TrainingBatch[]>;
  /** Broken images of the batches since the last call, each with what was trained in its place. */
  takeReplaced(): readonly ReplacedImage[];
  /** Returns the items that this rank trains from a position to the end of the run. */
  itemsFrom(position: number): Int32Array;
}

interface RankBatchesOptions {
  readonly train: ImageDataset;
  readonly sampler: PlannedSampler;
  readonly globalBatch: number;
  readonly lastStep: number;
  readonly loader: ImageLoader;
  /** The shards that further decoders work on, beyond {@link AHEAD} batches. */
  readonly extraShards: number;
  /** Returns the cache that takes the loader's place, once a linear probe has one. */
  readonly currentCache: () => FeatureCache | undefined;
}

export function rankBatches(options: RankBatchesOptions): RankBatches {
  const { train, sampler, globalBatch, lastStep, loader, extraShards, currentCache } = options;
  let own: RankShards = { first: 0, count: 0 };
  const requests = (position: number) => {
    const place = placeOfStep(sampler, position);
    return Array.from({ length: own.count }, (_, index) => {
      const shard = own.first + index;
      return { items: sampler.shard(place.epoch, place.step, shard), augment: { ...place, shard } };
    });
  };
  let announced = -1;
  /** A step that is tried again has its batch at hand. */
  let last: { readonly position: number; readonly batches: TrainingBatch[] } | null = null;
  let replaced: ReplacedImage[] = [];
  return {
    deal(shards) {
      own = shards;
      announced = -1;
      last = null;
      // Of abandoned steps.
      replaced = [];
    },
    async batches(position) {
      if (last?.position === position) return last.batches;
      const cache = currentCache();
      const ahead = cache !== undefined ? 0 : AHEAD + Math.ceil(extraShards / Math.max(1, own.count));
      for (let next = Math.max(position, announced + 1); next < Math.min(position + ahead, lastStep); next++) {
        requests(next).forEach((request) => loader.prefetch(request));
        announced = next;
      }
      const dealt = own;
      const wanted = requests(position);
      const loaded: TrainingBatch[] = [];
      if (cache === undefined) loaded.push(...(await Promise.all(wanted.map((request) => loader.load(request)))));
      // The backbone runs one batch at a time.
      else for (const { items } of wanted) loaded.push(await cache.load(items));
      // Of a step that was abandoned meanwhile nothing stays.
      if (dealt !== own) return loaded;
      wanted.forEach(({ items, augment: { shard } }, index) => {
        const first = position * globalBatch + shard * sampler.shardSize;
        const got = loaded[index]?.items ?? items;
        replaced.push(...replacedImages(first, items, got, train.items, loader.skipped));
      });
      last = { position, batches: loaded };
      return loaded;
    },
    takeReplaced() {
      const taken = replaced;
      replaced = [];
      return taken;
    },
    itemsFrom(position) {
      const planned = new Set<number>();
      for (let next = position; next < lastStep && planned.size < train.items.length; next++) {
        for (const { items } of requests(next)) items.forEach((item) => planned.add(item));
      }
      return Int32Array.from(planned);
    },
  };
}
