import type { ImageDataset, Item } from '@circlet/data';
import type { LabelledEmbeddings } from '@circlet/evaluation';
import type { Trainer, TrainingBatch } from '@circlet/training';

// Shapes: N = images that could be decoded, B = images of one block, D = embedding dimension.

/** This many images are decoded and embedded at a time. */
export const BLOCK = 256;

/** The embeddings of some images, without the corrupt ones. */
export interface Embedded {
  readonly embeddings_ND: Float32Array;
  /** The index of each image in the data set. */
  readonly items_N: Int32Array;
}

export interface EmbeddingOptions {
  readonly signal?: AbortSignal;
  /** Reports progress after each block, as the fraction of the images that are done. */
  readonly onShare?: (share: number) => void;
}

/** Embeds the data set's images with the indices `items`, in blocks. `load` decodes one block into a batch. */
export async function embedItems(
  trainer: Pick<Trainer, 'embed'>,
  load: (items: Int32Array) => Promise<TrainingBatch>,
  items: Int32Array,
  dimension: number,
  { signal, onShare = () => undefined }: EmbeddingOptions = {},
): Promise<Embedded> {
  const embeddings_ND = new Float32Array(items.length * dimension);
  const items_N = new Int32Array(items.length);
  let numKept = 0;
  const blockAt = (begin: number): Int32Array => items.subarray(begin, begin + BLOCK);
  let loading: Promise<TrainingBatch> | undefined;
  try {
    for (let begin = 0; begin < items.length; begin += BLOCK) {
      signal?.throwIfAborted();
      const wanted = blockAt(begin);
      const batch = await (loading ?? load(wanted));
      // The next block is decoded while the network runs. Its error is thrown when it is awaited.
      loading = begin + BLOCK < items.length ? load(blockAt(begin + BLOCK)) : undefined;
      loading?.catch(() => undefined);
      const rows_BD = await trainer.embed(batch.images, wanted.length);
      wanted.forEach((item, index) => {
        // The loader replaces a corrupt image with another one, whose embedding is dropped.
        if (batch.items[index] !== item) return;
        embeddings_ND.set(rows_BD.subarray(index * dimension, (index + 1) * dimension), numKept * dimension);
        items_N[numKept++] = item;
      });
      onShare(Math.min(1, (begin + BLOCK) / items.length));
    }
  } finally {
    // A pending `load` may itself run the backbone (for a linear probe), which must be idle when the caller goes on.
    await loading?.catch(() => undefined);
  }
  return { embeddings_ND: embeddings_ND.subarray(0, numKept * dimension), items_N: items_N.subarray(0, numKept) };
}

export function labelsOf(dataset: ImageDataset, items: Int32Array): Int32Array {
  return items.map((item) => (dataset.items.at(item) as Item).classIndex);
}

/** Pairs the embeddings with their class labels, as the metrics take them. */
export function labelled(dataset: ImageDataset, embedded: Embedded, dimension: number): LabelledEmbeddings {
  return { embeddings: embedded.embeddings_ND, dimension, labels: labelsOf(dataset, embedded.items_N) };
}
