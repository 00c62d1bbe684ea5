import type { ImageDataset } from '@circlet/data';
import type { FeatureExtractor } from '../trainer.ts';
import { type CachedLoader, featureCache, type FeatureCache } from './feature-cache.ts';

export interface FillOptions {
  readonly signal: AbortSignal;
  /** Receives the fraction of the work that is done. */
  readonly onShare: (fraction: number) => void;
  /** Ends the work early, because the run will stop after its next step. */
  readonly isStopped: () => boolean;
}

/** A data split, and the indices of the images whose features are computed ahead of time. */
interface FillRequest {
  readonly images: ImageDataset;
  readonly loader: CachedLoader;
  readonly items: Int32Array;
}

/** Caches the output of frozen layers for each data split. They survive a change of workers. */
export interface FeatureCaches {
  get(images: ImageDataset): FeatureCache | undefined;
  /** Creates the missing caches and fills them. From now on, all caches compute their features with `extract`. */
  fill(requests: readonly FillRequest[], extract: FeatureExtractor, options: FillOptions): Promise<void>;
  clear(): void;
}

export function featureCaches(): FeatureCaches {
  const caches = new Map<ImageDataset, FeatureCache>();
  // A change of the world size may replace the trainer, so the caches always call the latest `extract`.
  let latest: FeatureExtractor;
  return {
    get: (images) => caches.get(images),
    clear: () => caches.clear(),
    async fill(requests, extract, { signal, onShare: onProgress, isStopped }) {
      latest = extract;
      const work = requests.map(({ images, loader, items }) => {
        const cache = caches.get(images) ?? featureCache(loader, (pixels, count) => latest(pixels, count));
        caches.set(images, cache);
        return { cache, items };
      });
      const total = work.reduce((sum, { items }) => sum + items.length, 0);
      let numDone = 0;
      for (const { cache, items } of work) {
        for await (const count of cache.fill(items)) {
          signal.throwIfAborted();
          if (isStopped()) return;
          numDone += count;
          onProgress(numDone / total);
        }
      }
    },
  };
}
