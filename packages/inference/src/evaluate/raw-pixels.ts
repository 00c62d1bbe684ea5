import { rawPixelEmbeddings } from '@circlet/evaluation';
import type { TrainingData } from '@circlet/training/loader';
import type { Embedded } from '../embed/embed-items.ts';

/** Pixels, as float32, that may be held in memory: 1 GiB. */
const MOST_VALUES = 2 ** 28;

/** Keeps the pixels of images that are loaded, to score them as embeddings: what a model has to be better than. */
export interface PixelKeeper {
  readonly load: TrainingData['evaluation'];
  /** Bare pixels minus their mean image, of all that was loaded so far. */
  embedded(): Embedded;
}

/**
 * @param numImages that are going to be loaded
 * @param numValues of one image
 * @returns null: they would not fit into memory
 */
export function pixelKeeper(
  load: TrainingData['evaluation'],
  numImages: number,
  numValues: number,
): PixelKeeper | null {
  if (numImages * numValues > MOST_VALUES) return null;
  const all = new Uint8Array(numImages * numValues);
  const kept: number[] = [];
  return {
    async load(wanted) {
      const batch = await load(wanted);
      wanted.forEach((item, index) => {
        // Another one is in the place of a broken image.
        if (batch.items[index] !== item) return;
        all.set(batch.images.subarray(index * numValues, (index + 1) * numValues), kept.length * numValues);
        kept.push(item);
      });
      return batch;
    },
    embedded: () => ({
      embeddings_ND: rawPixelEmbeddings(all.subarray(0, kept.length * numValues), kept.length),
      items_N: Int32Array.from(kept),
    }),
  };
}
