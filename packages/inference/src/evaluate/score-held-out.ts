import type { ImageDataset } from '@circlet/data';
import { evaluateRetrieval, type RetrievalScores } from '@circlet/evaluation';
import { type Embedded, labelled } from '../embed/embed-items.ts';
import { maybeCamerasOf, queriesAndGallery } from './measured-items.ts';
import { engineSimilarity } from './similarity.ts';

/**
 * Computes the retrieval metrics of held-out images. If the data set has queries and a gallery, as Market-1501 and
 * MSMT17 do, matches from a query's own camera are excluded. Otherwise, as in CUB-200-2011, every image is a query
 * against all others, whatever their camera.
 * @param ks - Further values of K for Recall@K.
 */
export async function scoreUnseen(
  dataset: ImageDataset,
  embedded: Embedded,
  dimension: number,
  ks: readonly number[] = [],
): Promise<RetrievalScores> {
  using similarityBlock = engineSimilarity();
  const parts = queriesAndGallery(dataset, embedded, dimension);
  if (parts === null) {
    return await evaluateRetrieval({ ...labelled(dataset, embedded, dimension), similarityBlock, ks });
  }
  const queries = labelled(dataset, parts.queries, dimension);
  const gallery = labelled(dataset, parts.gallery, dimension);
  const cameras = maybeCamerasOf(dataset, parts.queries.items_N);
  const galleryCameras = maybeCamerasOf(dataset, parts.gallery.items_N);
  return await evaluateRetrieval(
    cameras === null || galleryCameras === null
      ? { ...queries, gallery, similarityBlock, ks }
      : { ...queries, cameras, gallery: { ...gallery, cameras: galleryCameras }, similarityBlock, ks },
  );
}
