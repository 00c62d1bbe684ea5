import { createHash } from 'node:crypto';
import { type ImageDataset, type ImageLoader, imageLoader, sampleClasses } from '@circlet/data';
import { type DecodingOptions, type DistinctImages, distinctImages, type Images } from '@circlet/data/copies';
import type { Recipe } from '@circlet/recipe';
import type { TrainingBatch } from '../trainer.ts';
import type { FeatureCaches } from './feature-caches.ts';
import { shapeOf } from './recipe-options.ts';

/** A split that is embedded without augmentation: held-out images, or `train` images to fit the whitening. */
export interface HeldOut {
  readonly name: 'train' | 'validation' | 'test';
  readonly dataset: ImageDataset;
  /** The indices of the images to embed. They are a sample if `validation.maxImages` limits them. */
  readonly items: Int32Array;
  /** Returns the `items` that a run with another recipe takes of the same images. */
  itemsFor(recipe: Recipe): Int32Array;
  /** Returns what `Trainer.features` takes: the pixels, or the cached output of frozen layers. */
  load(items: Int32Array): Promise<TrainingBatch>;
  /** Finds duplicates, which must not be scored. The first call decodes these images and a sample of the training images. */
  distinct(options?: DecodingOptions): Promise<DistinctImages>;
  /** Returns the same images, prepared as the model of another recipe takes them. */
  preparedFor(recipe: Recipe): HeldOut;
}

/** The loaders of a run's evaluations, each of which starts at its first use. */
export interface EvaluationImages extends AsyncDisposable {
  readonly loaders: readonly ImageLoader[];
  loaderOf(images: ImageDataset): ImageLoader;
  /** Makes all splits search for copies again, and load their images with new loaders. */
  startOver(): void;
  /**
   * @param seenImages - Returns the images that the model has seen. Their duplicates in this split are not scored.
   * @param itemsToSampleFirst - Returns the images from which a sample is taken first, if they suffice.
   */
  split(
    name: HeldOut['name'],
    images: ImageDataset,
    seenImages: () => readonly Images[],
    itemsToSampleFirst?: () => Int32Array,
  ): HeldOut;
}

/** The `train` split is embedded to fit the whitening, whose covariance more images would hardly change. */
const MAX_WHITENING_IMAGES = 20_000;

/** All ranks wait while a run searches its training images for copies, so it decodes at most this many of them. */
export const MAX_SEARCHED_IMAGES = 10_000;

/** Returns a split's copies, from a search of `numImages` images or from an earlier one with the same `key`. */
type RememberCopies = (
  key: unknown,
  numImages: number,
  search: () => Promise<DistinctImages>,
) => Promise<DistinctImages>;

export function evaluationImages(
  recipe: Recipe,
  decoders: number,
  caches: FeatureCaches,
  remember: RememberCopies,
): EvaluationImages {
  const opened: { readonly images: ImageDataset; readonly inputRecipe: Recipe; readonly loader: ImageLoader }[] = [];
  let numRetired = 0;
  const copies = new Map<HeldOut['name'], DistinctImages>();
  const loaderOf = (images: ImageDataset, inputRecipe = recipe): ImageLoader => {
    const found = opened.slice(numRetired).find((each) => each.images === images && each.inputRecipe === inputRecipe);
    if (found !== undefined) return found.loader;
    const { resize, maxBroken } = inputRecipe.data;
    const options = {
      shape: shapeOf(inputRecipe),
      seed: inputRecipe.seed,
      resize,
      processes: decoders,
      prefetch: 0,
      maxBroken,
    };
    const loader = imageLoader(images, options);
    opened.push({ images, inputRecipe, loader });
    return loader;
  };
  return {
    get loaders() {
      return opened.map(({ loader }) => loader);
    },
    loaderOf,
    startOver() {
      numRetired = opened.length;
      copies.clear();
    },
    split(name, dataset, seenImages, itemsToSampleFirst) {
      // This is computed at its first use, and shared by all versions of the split that `preparedFor` makes.
      let sample: Int32Array | undefined;
      const itemsFor = ({ validation, seed: runSeed }: Recipe): Int32Array => {
        const seed = name === 'train' ? runSeed : (validation.sampleSeed ?? runSeed);
        const maxImages = validation.maxImages?.[name] ?? (name === 'train' ? MAX_WHITENING_IMAGES : Infinity);
        const preferredItems = itemsToSampleFirst?.().slice(0, maxImages);
        return preferredItems?.length === maxImages ? preferredItems.sort() : sampleClasses(dataset, maxImages, seed);
      };
      const itemsOf = (): Int32Array => (sample ??= itemsFor(recipe));
      const findCopies = (options?: DecodingOptions): Promise<DistinctImages> => {
        const [items, trained] = [itemsOf(), seenImages()];
        const sizes = trained.map((images) => images.items.length);
        const key = [dataset.fingerprint, createHash('sha256').update(items).digest('hex'), sizes];
        const search = { ...options, processes: decoders, items, trained, maxTrained: MAX_SEARCHED_IMAGES };
        const numImages = sizes.reduce((sum, size) => sum + size, items.length);
        return remember(key, numImages, () => distinctImages(dataset, search));
      };
      const preparedFor = (inputRecipe: Recipe): HeldOut => ({
        name,
        dataset,
        get items() {
          return itemsOf();
        },
        itemsFor,
        load(items) {
          // The cached features hold only for the run's own input size and crop.
          const cache = inputRecipe === recipe ? caches.get(dataset) : undefined;
          return cache?.load(items) ?? loaderOf(dataset, inputRecipe).load({ items, augment: null });
        },
        async distinct(options) {
          const distinct = copies.get(name) ?? (await findCopies(options));
          copies.set(name, distinct);
          return distinct;
        },
        preparedFor,
      });
      return preparedFor(recipe);
    },
    async [Symbol.asyncDispose]() {
      for (const { loader } of opened) await loader[Symbol.asyncDispose]();
    },
  };
}
