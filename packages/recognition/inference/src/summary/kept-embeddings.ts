import { existsSync } from 'node:fs';
import { join } from 'node:path';
import { EMBEDDINGS_FILE } from '@circlet/checkpoint';
import type { ImageDataset } from '@circlet/data';
import { readSafetensors, writeSafetensors } from '@circlet/training';
import type { Embedded } from '../embed/embed-items.ts';
import { rowsAt } from '../embed/rows-at.ts';
import { itemsOfWholeClasses } from './sampled-items.ts';

// A run's final evaluation passes its embeddings to the process that draws the report's plots, in a file that the
// coordinator deletes afterwards. `items_N` has the index in the data set of each of the N embedded images.

/** All pairs of this many images are compared in seconds. A larger set is sampled by classes. */
export const MAX_PLOTTED_IMAGES = 12_000;

export interface KeptEmbeddings {
  readonly final: Embedded;
  /** The embeddings before fine-tuning, if the run started from pretrained weights. */
  readonly pretrained: Embedded | undefined;
}

/** Stores embeddings of held-out images in a run's folder. If that fails, as on another host, the report computes them. */
export async function keepForSummary(
  folder: string,
  dataset: ImageDataset,
  { final, pretrained }: KeptEmbeddings,
): Promise<void> {
  const items = itemsOfWholeClasses(dataset, final.items_N, MAX_PLOTTED_IMAGES);
  const tensors = Object.entries({ final, pretrained }).flatMap(([name, embedded]) => {
    if (embedded === undefined) return [];
    const values = subset(embedded, items).embeddings_ND;
    return [[name, { shape: [values.length], values }] as const];
  });
  const metadata = { items: items.join() };
  await writeSafetensors(join(folder, EMBEDDINGS_FILE), new Map(tensors), metadata).catch(() => undefined);
}

/** Returns the embeddings that the run in this folder has just kept, or null if there are none. */
export async function readKeptEmbeddings(folder: string): Promise<KeptEmbeddings | null> {
  const path = join(folder, EMBEDDINGS_FILE);
  if (!existsSync(path)) return null;
  const { tensors, metadata } = await readSafetensors(path);
  const items_N = Int32Array.from((metadata['items'] ?? '').split(','), Number);
  const [final, pretrained] = ['final', 'pretrained'].map((name) => {
    const embeddings_ND = tensors.get(name)?.values;
    return embeddings_ND && { embeddings_ND, items_N };
  });
  return final === undefined ? null : { final, pretrained };
}

/** Returns the rows of these images, which must all be there. */
export function subset({ embeddings_ND, items_N }: Embedded, items: Int32Array): Embedded {
  const rowOf = new Map(Array.from(items_N, (item, row) => [item, row]));
  const rows = Array.from(items, (item) => rowOf.get(item) as number);
  return { embeddings_ND: rowsAt(embeddings_ND, embeddings_ND.length / items_N.length, rows), items_N: items };
}
