import type { ImageDataset } from '@circlet/data';
import { evaluateRetrieval, type RetrievalScores } from '@circlet/evaluation';
import { type Embedded, labelled } from '../embed/embed-items.ts';
import { maybeCamerasOf, queriesAndGallery } from './measured-items.ts';
import { engineSimilarity } from './similarity.ts';

/**
 * Retrieval as the data set has it: queries in its gallery where it tells them apart, without what the query's own camera took where
 * cameras are known (Market-1501, MSMT17); else every image in all others (CUB-200-2011), whatever its source, such as a vendor.
 * @param ks K of further Recall@K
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
