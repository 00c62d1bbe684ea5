import { type LabelledEmbeddings, assertOnePerEmbedding, positionsByLabel, unitEmbeddings } from './embeddings.ts';
import { type BlockOptions, forEachQuery } from './similarity.ts';

/** Labelled embeddings, optionally with the camera of each image. */
interface EmbeddingsWithCameras extends LabelledEmbeddings {
  /**
   * The camera of each image, for both queries and gallery or for neither. A query then ignores the gallery entries that share its class
   * and its camera, as in re-identification.
   */
  readonly cameras?: ArrayLike<number>;
}

export interface RetrievalSearch extends EmbeddingsWithCameras, BlockOptions {
  /** The gallery to search, as in In-Shop. By default each query searches the other queries, as in CUB, Cars and SOP. */
  readonly gallery?: EmbeddingsWithCameras;
}

/**
 * Calls `onQuery` for each query that has a match, and returns the number of zero embeddings. `positives` are the gallery
 * indices of its matches, and `ignored` those of the other entries of its class, which take no rank.
 */
export async function forEachMatchedQuery(
  search: RetrievalSearch,
  onQuery: (query: number, similarities: Float32Array, positives: number[], ignored: number[]) => void,
): Promise<number> {
  const { labels, cameras } = search;
  const searched = search.gallery ?? search;
  const searchesItself = searched === search;
  const queries = unitEmbeddings(search.embeddings, search.dimension);
  const gallery = searchesItself
    ? queries
    : unitEmbeddings(searched.embeddings, searched.dimension, 'gallery embedding');
  assertOnePerEmbedding(labels, queries.count, 'labels');
  assertOnePerEmbedding(searched.labels, gallery.count, 'gallery labels');
  if (cameras !== undefined || searched.cameras !== undefined) {
    assertOnePerEmbedding(cameras ?? [], queries.count, 'cameras of queries');
    assertOnePerEmbedding(searched.cameras ?? [], gallery.count, 'cameras of the gallery');
  }
  const byLabel = positionsByLabel(searched.labels);
  await forEachQuery(queries, gallery, search, (query, similarities) => {
    const sameClass = byLabel.get(labels[query] ?? NaN) ?? [];
    const isIgnored = (index: number): boolean =>
      (searchesItself && index === query) || (cameras !== undefined && searched.cameras?.[index] === cameras[query]);
    const positives = sameClass.filter((index) => !isIgnored(index));
    if (positives.length > 0) onQuery(query, similarities, positives, sameClass.filter(isIgnored));
  });
  return queries.numZero + (searchesItself ? 0 : gallery.numZero);
}
