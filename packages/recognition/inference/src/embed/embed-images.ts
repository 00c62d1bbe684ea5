import { type ImageDataset, type ImageLoader, imageLoader, type ImageShape, type Item } from '@circlet/data';
import { unitEmbeddings } from '@circlet/evaluation';
import type { Recipe } from '@circlet/recipe';
import { decodersThatFit, usableCores, usableMemoryBytes } from '@circlet/tensorflow/hardware';
import type { Trainer } from '@circlet/training';
import { shapeOf } from '@circlet/training/loader';
import { asModelInput, type ModelInputOptions } from '../faces.ts';
import type { LoadedNetwork } from '../open-model.ts';
import { withMirrorImages } from './mirror-images.ts';
import { rowsAt } from './rows-at.ts';
import type { EmbeddedItem } from './layout.ts';

// A block is a range of images that are decoded and returned together. Shapes: B = its images, D = dimension.

/** This many blocks are decoded ahead while one is embedded. */
const PREFETCH_BLOCKS = 2;

const MAX_BLOCK_IMAGES = 256;
/** The largest batch size of one forward pass. */
const FORWARD_BATCH = 32;
/** A block has at most 64 MiB of pixels, unless one forward pass needs more. */
const MAX_BLOCK_BYTES = 2 ** 26;

/** The embeddings of some images of a data set, in its order. */
export interface EmbeddedBlock {
  /** The index of the first image after this block. */
  readonly next: number;
  readonly items: readonly EmbeddedItem[];
  readonly rows_BD: Float32Array;
  /** The corrupt images, which have no row. */
  readonly broken: readonly CorruptImage[];
  /** The number of all-zero embeddings, which cannot be normalized. */
  readonly numZero: number;
}

export interface CorruptImage {
  readonly item: number;
  readonly id: string;
  readonly reason: string;
}

export interface EmbedImagesOptions {
  readonly dataset: ImageDataset;
  readonly loader: Pick<ImageLoader, 'load' | 'prefetch' | 'skipped'>;
  readonly trainer: Pick<Trainer, 'embed'>;
  readonly dimension: number;
  /** The number of images in a block. */
  readonly blockImages: number;
  /** The indices of the images to embed, in ascending order. The default is all. */
  readonly items?: Int32Array | undefined;
  readonly unitLength: boolean;
}

export interface EmbedDatasetOptions extends Pick<ModelInputOptions, 'print' | 'stream'> {
  readonly recipe: Recipe;
  readonly trainer: Pick<LoadedNetwork, 'embed' | 'detector'>;
  /** The indices of the images to embed, in ascending order. The default is all. */
  readonly items?: Int32Array;
  readonly unitLength: boolean;
  /** Whether the embedding of an image's mirror image is added. */
  readonly mirrored: boolean;
  /** The most corrupt images to skip before failing. */
  readonly maxBroken: number;
}

/** Decodes and embeds a data set, preprocessed as in the model's training recipe. @throws as `embeddedBlocks` */
export async function* embedDataset(images: ImageDataset, options: EmbedDatasetOptions): AsyncGenerator<EmbeddedBlock> {
  const { recipe, trainer, items, unitLength, mirrored, maxBroken } = options;
  // For a face model, this replaces each photo with its aligned main face.
  const dataset = await asModelInput(images, { ...options, detector: trainer.detector });
  const shape = shapeOf(recipe);
  const processes = decodersThatFit({ cores: usableCores(), memoryBytes: usableMemoryBytes() });
  await using loader = imageLoader(dataset, {
    shape,
    seed: recipe.seed,
    resize: recipe.data.resize,
    prefetch: PREFETCH_BLOCKS,
    processes,
    maxBroken,
  });
  yield* embeddedBlocks({
    dataset,
    loader,
    trainer: mirrored ? withMirrorImages(trainer, shape) : trainer,
    dimension: recipe.model.embeddingDimension,
    blockImages: blockImagesOf(shape),
    items,
    unitLength,
  });
}

/** Returns the noun phrase for a message such as "3 unreadable images were skipped". */
export function skippedImages({ data }: Recipe): string {
  return data.faces === true ? 'unreadable or faceless images' : 'unreadable images';
}

/** Returns the images per block. It depends only on the shape, so a resumed run keeps the same block boundaries. */
export function blockImagesOf({ height, width, channels }: ImageShape): number {
  const numBatchesThatFit = Math.floor(MAX_BLOCK_BYTES / (height * width * channels * FORWARD_BATCH));
  return FORWARD_BATCH * Math.max(1, Math.min(MAX_BLOCK_IMAGES / FORWARD_BATCH, numBatchesThatFit));
}

/**
 * Embeds the images of a data set in order, holding only a few blocks in memory.
 * @throws EmbeddingNotFiniteError for NaN or ±Infinity, and the errors of the data and the trainer
 */
export async function* embeddedBlocks(options: EmbedImagesOptions): AsyncGenerator<EmbeddedBlock> {
  const { dataset, loader, trainer, dimension, blockImages, unitLength } = options;
  const { items = Int32Array.from(dataset.items.keys()) } = options;
  const numImages = items.length;
  const request = (begin: number) => ({ items: items.slice(begin, begin + blockImages), augment: null });
  let prefetchedEnd = 0;
  for (let begin = 0; begin < numImages; begin += blockImages) {
    const prefetchLimit = Math.min(numImages, begin + (1 + PREFETCH_BLOCKS) * blockImages);
    for (; prefetchedEnd < prefetchLimit; prefetchedEnd += blockImages) {
      loader.prefetch(request(prefetchedEnd));
    }
    const wanted = request(begin);
    const batch = await loader.load(wanted);
    const count = wanted.items.length;
    const withSubstitutes_BD = await trainer.embed(batch.images, count, Math.min(count, FORWARD_BATCH));
    // The loader replaces a corrupt image with another one, whose embedding is dropped.
    const isIntact = (index: number): boolean => batch.items[index] === wanted.items[index];
    const kept = [...wanted.items.keys()].filter(isIntact);
    const rows_BD = rowsAt(withSubstitutes_BD, dimension, kept);
    // This also runs for raw output, because it counts zero rows and rejects NaN. The last arguments label errors.
    const unit = unitEmbeddings(rows_BD, dimension, 'embedding of image', wanted.items[0]);
    const corruptImage = (item: number): CorruptImage => {
      const { id } = embeddedItem(dataset, item);
      return { item, id, reason: loader.skipped.find((skipped) => skipped.id === id)?.reason ?? 'broken' };
    };
    yield {
      next: (wanted.items.at(-1) as number) + 1,
      items: kept.map((index) => embeddedItem(dataset, wanted.items[index] as number)),
      rows_BD: unitLength ? unit.values : rows_BD,
      numZero: unit.numZero,
      broken: [...wanted.items].filter((_, index) => !isIntact(index)).map(corruptImage),
    };
  }
}

export function embeddedItem({ items, classes }: ImageDataset, index: number): EmbeddedItem {
  const { id, classIndex } = items.at(index) as Item;
  return { item: index, id, class: classes[classIndex] ?? '' };
}
