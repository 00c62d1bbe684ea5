import type { Gallery, GalleryRow, ImageMap, Sheet } from '@circlet/common/internal';
import { type ImageDataset, pictureSheet } from '@circlet/data';
import {
  type FoundNeighbours,
  neighbourMap,
  principalComponents,
  retrievalExtremes,
  type SimilarityBlock,
} from '@circlet/evaluation';
import type { TrainingData } from '@circlet/training/loader';
import type { Embedded } from '../embed/embed-items.ts';
import { matchRules, retrievalInput } from '../evaluate/match-rules.ts';
import { subset } from './kept-embeddings.ts';
import { itemsOfWholeClasses, withoutDistractors } from './sampled-items.ts';

// This file prepares the thumbnails of a training report: a 2-D map of the embeddings, and example retrievals.
// Shapes: N = embedded images, S = images of the map, D = dimension. An item is an image's index in the data set.

export interface PictureSource {
  readonly embedded: Embedded;
  readonly dimension: number;
  readonly dataset: ImageDataset;
  /** `evaluation` loads images by index, without augmentation. */
  readonly data: Pick<TrainingData, 'evaluation' | 'shape'>;
  readonly seed: number;
}

/** A plot of about 640 pixels has room for this many thumbnails. */
const MAP_IMAGES = 350;
const MAP_COLUMNS = 20;
const MAX_MAP_TILE_SIDE = 32;
const QUERIES = 8;
const NEIGHBOURS = 5;
const MAX_GALLERY_TILE_SIDE = 64;

export async function imageMap({ embedded, dimension, dataset, data, seed }: PictureSource): Promise<ImageMap> {
  const items = itemsOfWholeClasses(dataset, withoutDistractors(dataset, embedded.items_N), MAP_IMAGES);
  const points_SD = subset(embedded, items).embeddings_ND;
  const { points_N2: pca_S2, shares } = principalComponents(points_SD, dimension);
  const umap_S2 = await neighbourMap(points_SD, dimension, seed);
  return {
    classes: [...items].map((item) => classNameOf(dataset, item)),
    sheet: await sheetOf(data, [...items], MAP_COLUMNS, MAX_MAP_TILE_SIDE),
    pca: { ...coordinates(pca_S2), shares },
    umap: coordinates(umap_S2),
  };
}

/** Returns the best and worst queries with their neighbours, or null if there are too few images. */
export async function gallery(
  { embedded, dimension, dataset, data }: PictureSource,
  similarityBlock: SimilarityBlock,
): Promise<Gallery | null> {
  const rules = matchRules(dataset, embedded.items_N);
  if (rules.gallery.length <= NEIGHBOURS) return null;
  const { best, worst } = await retrievalExtremes({
    ...retrievalInput(dataset, embedded, dimension, rules),
    similarityBlock,
    numQueries: QUERIES,
    numNeighbours: NEIGHBOURS,
  });
  const queryItem = (query: number): number => embedded.items_N[rules.queries[query] as number] as number;
  const galleryItem = (index: number): number => embedded.items_N[rules.gallery[index] as number] as number;
  const shown = [...best, ...worst].map(({ query, neighbours }) => [
    queryItem(query),
    ...neighbours.map(({ index }) => galleryItem(index)),
  ]);
  if (shown.length === 0) return null;
  const toGalleryRow = ({ query, margin, neighbours }: FoundNeighbours): GalleryRow => {
    const queryName = classNameOf(dataset, queryItem(query));
    const named = neighbours.map(({ index, cosine }) => ({ name: classNameOf(dataset, galleryItem(index)), cosine }));
    return {
      name: queryName,
      margin,
      neighbours: named.map((each) => ({ ...each, isRight: each.name === queryName })),
    };
  };
  return {
    sheet: await sheetOf(data, shown.flat(), 1 + NEIGHBOURS, MAX_GALLERY_TILE_SIDE),
    best: best.map(toGalleryRow),
    worst: worst.map(toGalleryRow),
  };
}

function classNameOf({ classes, items }: ImageDataset, item: number): string {
  return classes[items.at(item)?.classIndex ?? -1] ?? '';
}

async function sheetOf(
  { evaluation, shape }: PictureSource['data'],
  items: readonly number[],
  columns: number,
  mostPixels: number,
): Promise<Sheet> {
  const distinctItems = [...new Set(items)];
  const { images } = await evaluation(Int32Array.from(distinctItems));
  const indexOf = new Map(distinctItems.map((item, index) => [item, index]));
  const imageIndices = items.map((item) => indexOf.get(item) as number);
  const { jpeg, tile } = await pictureSheet(images, shape, { pictures: imageIndices, columns, mostPixels });
  return { jpeg: jpeg.toString('base64'), tile, columns, aspect: shape.width / shape.height };
}

/** Rounds the points to four digits, which is more than a plot shows. */
function coordinates(points_N2: Float64Array): { readonly x: readonly number[]; readonly y: readonly number[] } {
  const column = (axis: 0 | 1): number[] =>
    Array.from({ length: points_N2.length / 2 }, (_, row) =>
      Number((points_N2[2 * row + axis] as number).toPrecision(4)),
    );
  return { x: column(0), y: column(1) };
}
