import type { ImageDataset } from '@circlet/data';
import { embedDataset, type EmbedDatasetOptions } from '../embed/embed-images.ts';
import type { EmbeddedItem } from '../embed/layout.ts';
import { type ProgressStream, withProgress } from '../embed/progress-line.ts';
import type { EmbeddingIndex } from './embedding-index.ts';

/**
 * Embeds images into an index that is not written to disk. It keeps their names and float32 embeddings in memory.
 * @throws as `embedDataset`
 */
export async function embedIndex(
  { path, dataset, model }: { readonly path: string; readonly dataset: ImageDataset; readonly model: string },
  options: EmbedDatasetOptions,
  stream: ProgressStream,
): Promise<EmbeddingIndex> {
  const items: EmbeddedItem[] = [];
  const blocks: Float32Array[] = [];
  const before = { numImages: dataset.items.length, numBefore: 0, numBroken: 0 };
  for await (const block of withProgress(embedDataset(dataset, options), stream, before)) {
    items.push(...block.items);
    blocks.push(block.rows_BD);
  }
  const { mirrored, recipe } = options;
  return {
    path,
    about: {
      rows: items.length,
      dimension: recipe.model.embeddingDimension,
      mirrored,
      model: { sha256: model },
      data: { name: dataset.name },
    },
    blocks: () => blocks,
    itemsOf: (rows) => Promise.resolve(new Map([...rows].map((row) => [row, items[row] as EmbeddedItem]))),
  };
}
