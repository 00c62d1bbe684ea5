import { formatCount, type ProgressStream } from '@circlet/common';
import type { ImageDataset } from '@circlet/data';
import { embedDataset, type EmbedDatasetOptions, skippedImages } from '../embed/embed-images.ts';
import type { EmbeddedItem } from '../embed/layout.ts';
import { withProgress } from '../embed/progress-line.ts';
import { type EmbeddingTensors, type FoundModel, modelHash } from '../open-model.ts';
import type { EmbeddingRows } from './embedding-index.ts';

export interface IndexOptions {
  /** The model's file and its recipe. `tensors` are its weights, which are hashed to identify it. */
  readonly model: FoundModel;
  readonly tensors: EmbeddingTensors;
  readonly trainer: EmbedDatasetOptions['trainer'];
  readonly print: (line: string) => void;
  readonly stream: ProgressStream;
}

/** Embeds the images at `path` into an in-memory index for nearest-neighbor search. @throws as `embedDataset` */
export async function embedIndex(path: string, dataset: ImageDataset, options: IndexOptions): Promise<EmbeddingRows> {
  const { model, tensors, trainer, print, stream } = options;
  const { recipe } = model;
  const settings = { recipe, trainer, unitLength: true, mirrored: false, maxBroken: recipe.data.maxBroken };
  const items: EmbeddedItem[] = [];
  const blocks: Float32Array[] = [];
  const before = { numImages: dataset.items.length, numBefore: 0, numBroken: 0 };
  for await (const block of withProgress(embedDataset(dataset, { ...settings, print, stream }), stream, before)) {
    items.push(...block.items);
    blocks.push(block.rows_BD);
  }
  const numCorrupt = dataset.items.length - items.length;
  if (numCorrupt > 0) print(`${formatCount(numCorrupt)} ${skippedImages(recipe)} of ${path} were skipped`);
  return {
    path,
    about: {
      rows: items.length,
      dimension: recipe.model.embeddingDimension,
      mirrored: false,
      model: { sha256: modelHash(recipe, tensors) },
      data: { name: dataset.name },
    },
    blocks: () => blocks,
    itemsOf: (rows) => Promise.resolve(new Map([...rows].map((row) => [row, items[row] as EmbeddedItem]))),
  };
}
