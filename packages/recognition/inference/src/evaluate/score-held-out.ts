import { setImmediate as nextTurn } from 'node:timers/promises';
import type { ImageDataset } from '@circlet/data';
import type { DistinctImages } from '@circlet/data/copies';
import { evaluateRetrieval, type RetrievalOptions, type RetrievalScores } from '@circlet/evaluation';
import { type Embedded, labelled } from '../embed/embed-items.ts';
import { rowsAt } from '../embed/rows-at.ts';
import { maybeCamerasOf, queriesAndGallery } from './measured-items.ts';
import { engineSimilarity } from './similarity.ts';

/** Drops the rows of the copies, which must not be scored. */
export function withoutCopies(embedded: Embedded, { leftOut }: DistinctImages): Embedded {
  const { embeddings_ND, items_N } = embedded;
  const rows = [...items_N.keys()].filter((row) => !leftOut.has(items_N[row] as number));
  if (rows.length === items_N.length) return embedded;
  return {
    embeddings_ND: rowsAt(embeddings_ND, embeddings_ND.length / items_N.length, rows),
    items_N: items_N.filter((item) => !leftOut.has(item)),
  };
}

/**
 * Computes the retrieval metrics of held-out images. If the data set has queries and a gallery, as Market-1501 and
 * MSMT17 do, matches from a query's own camera are excluded. Otherwise, as in CUB-200-2011, every image is a query
 * against all others, whatever their camera.
 */
export async function scoreUnseen(
  dataset: ImageDataset,
  embedded: Embedded,
  dimension: number,
  options: Pick<RetrievalOptions, 'ks' | 'onShare'> = {},
): Promise<RetrievalScores> {
  using onEngine = engineSimilarity();
  // The turn of the event loop lets heartbeats and a request to stop through.
  const similarityBlock: NonNullable<RetrievalOptions['similarityBlock']> = async (...block) => {
    await nextTurn();
    return await onEngine(...block);
  };
  const parts = queriesAndGallery(dataset, embedded, dimension);
  if (parts === null) {
    return await evaluateRetrieval({ ...labelled(dataset, embedded, dimension), similarityBlock, ...options });
  }
  const queries = labelled(dataset, parts.queries, dimension);
  const gallery = labelled(dataset, parts.gallery, dimension);
  const cameras = maybeCamerasOf(dataset, parts.queries.items_N);
  const galleryCameras = maybeCamerasOf(dataset, parts.gallery.items_N);
  return await evaluateRetrieval(
    cameras === null || galleryCameras === null
      ? { ...queries, gallery, similarityBlock, ...options }
      : { ...queries, cameras, gallery: { ...gallery, cameras: galleryCameras }, similarityBlock, ...options },
  );
}
