import { rawPixelEmbeddings } from '@circlet/evaluation';
import type { TrainingData } from '@circlet/training/loader';
import type { Embedded } from '../embed/embed-items.ts';

/** At most this many float32 pixel values are kept, which is 1 GiB. */
const MAX_VALUES = 2 ** 28;

/** Keeps the pixels of the loaded images, to score them as embeddings. That is the baseline that a model must beat. */
export interface PixelKeeper {
  readonly load: TrainingData['evaluation'];
  /** Returns the pixels of the N images so far, minus their mean image, as [N, D], with their data set indices. */
  embedded(): Embedded;
}

/** Wraps a loader of `numImages` images of `numValues` values each to keep their pixels. Null if they do not fit. */
export function pixelKeeper(
  load: TrainingData['evaluation'],
  numImages: number,
  numValues: number,
): PixelKeeper | null {
  if (numImages * numValues > MAX_VALUES) return null;
  const all = new Uint8Array(numImages * numValues);
  const kept: number[] = [];
  return {
    async load(wanted) {
      const batch = await load(wanted);
      wanted.forEach((item, index) => {
        // The loader returns another image in place of a corrupt one. That substitute must not be scored.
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
