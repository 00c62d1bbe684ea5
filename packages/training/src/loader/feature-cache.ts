import type { ImageLoader } from '@circlet/data';
import type { FeatureExtractor, TrainingBatch } from '../trainer.ts';

/** Images are decoded and passed through the backbone in blocks of this size. */
const BLOCK_SIZE = 64;
/** One cache holds at most this many float32 values, 2 GiB. The features of further images are computed whenever they are needed. */
const MAX_VALUES = 2 ** 29;

/** Caches the D features that frozen layers give for each image, so that they are computed only once. */
export interface FeatureCache {
  /** Returns the batch that the loader would, with features in place of the pixels. */
  load(items: Int32Array): Promise<TrainingBatch>;
  /** Computes the features of these items ahead of time, and yields the size of each finished block. */
  fill(items: Int32Array): AsyncGenerator<number>;
}

interface Entry {
  readonly features_D: Float32Array;
  readonly label: number;
  /** This is the requested item, or its replacement if the image is corrupt. */
  readonly item: number;
}

export type CachedLoader = Pick<ImageLoader, 'load' | 'isUnusable'>;

export function featureCache(loader: CachedLoader, extract: FeatureExtractor): FeatureCache {
  const entries = new Map<number, Entry>();
  let dimension = 0;
  const isFull = (): boolean => entries.size * dimension >= MAX_VALUES;
  const missing = (items: Int32Array): Int32Array =>
    Int32Array.from(new Set(items)).filter((item) => !entries.has(item));

  async function* compute(items: Int32Array): AsyncGenerator<ReadonlyMap<number, Entry>> {
    const decode = (begin: number) => loader.load({ items: items.slice(begin, begin + BLOCK_SIZE), augment: null });
    let decoding = null;
    for (let begin = 0; begin < items.length; begin += BLOCK_SIZE) {
      const batch = await (decoding ?? decode(begin));
      // The next block is decoded while the backbone runs. Its error is thrown when it is awaited, if it ever is.
      decoding = begin + BLOCK_SIZE < items.length ? decode(begin + BLOCK_SIZE) : null;
      decoding?.catch(() => undefined);
      const features_BD = await extract(batch.images, batch.items.length);
      dimension = features_BD.length / batch.items.length;
      const block = new Map<number, Entry>();
      batch.items.forEach((item, row) => {
        const features_D = features_BD.subarray(row * dimension, (row + 1) * dimension);
        block.set(items[begin + row] as number, { features_D, label: batch.labels[row] as number, item });
      });
      for (const [requestedItem, entry] of isFull() ? [] : block) {
        // An image that the disk has withheld is tried again at its next use.
        if (entry.item === requestedItem || loader.isUnusable?.(requestedItem)) entries.set(requestedItem, entry);
      }
      yield block;
    }
  }

  return {
    async load(items) {
      const computed = new Map<number, Entry>();
      for await (const block of compute(missing(items)))
        block.forEach((entry, requestedItem) => computed.set(requestedItem, entry));
      const rows = Array.from(items, (item) => (entries.get(item) ?? computed.get(item)) as Entry);
      const images = new Float32Array(rows.length * dimension);
      rows.forEach(({ features_D }, row) => images.set(features_D, row * dimension));
      return {
        images,
        labels: Int32Array.from(rows, ({ label }) => label),
        items: Int32Array.from(rows, ({ item }) => item),
      };
    },
    async *fill(items) {
      for await (const block of compute(missing(items))) {
        yield block.size;
        if (isFull()) return;
      }
    },
  };
}
