import { type ImageDataset, imageLoader } from '@circlet/data';
import type { Recipe } from '@circlet/recipe';
import type { FeatureExtractor, TrainingBatch } from '../trainer.ts';
import { featureCache } from './feature-cache.ts';
import { shapeOf } from './recipe-options.ts';

/** A trained model that a run learns from. */
export interface Teacher {
  /** The teacher's own recipe, which says how its images are prepared. */
  readonly recipe: Recipe;
  readonly embed: FeatureExtractor;
}

/** Holds the teacher's embedding of each training image, which it computes at the image's first use, without augmentation. */
export interface TeacherCache extends AsyncDisposable {
  /** Returns the batches with the teacher's embeddings. */
  addTo(batches: readonly TrainingBatch[]): Promise<TrainingBatch[]>;
}

/** @param decoders - The number of processes that decode the images at the teacher's input size. */
export function teacherCache(train: ImageDataset, { recipe, embed }: Teacher, decoders: number): TeacherCache {
  const { resize } = recipe.data;
  // The student's loader has replaced the corrupt images, so one that fails here must not be replaced too.
  const options = {
    shape: shapeOf(recipe),
    seed: 1,
    resize,
    processes: decoders,
    prefetch: 0,
    maxBroken: 0,
    cache: false,
  };
  const loader = imageLoader(train, options);
  const cache = featureCache(loader, embed);
  return {
    async addTo(batches) {
      const items = Int32Array.from(batches.flatMap((batch) => [...batch.items]));
      const embeddings_BE = (await cache.load(items)).images as Float32Array;
      const dimension = embeddings_BE.length / items.length;
      let end = 0;
      return batches.map((batch) => {
        const start = end;
        end += batch.items.length * dimension;
        return { ...batch, teacher: embeddings_BE.subarray(start, end) };
      });
    },
    [Symbol.asyncDispose]: () => loader[Symbol.asyncDispose](),
  };
}
