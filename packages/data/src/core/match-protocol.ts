// A data set's protocol says what a query is and which matches count. It follows from the labels of most images, and
// never from a sample or from the images that could be read.
import { formatCount } from '@circlet/common';
import type { Item } from '../contract.ts';
import type { ImageDataset } from './image-dataset.ts';
import { evaluatedParts } from './split.ts';

interface QueryCounts {
  /** Whether the data names its queries. Otherwise each image is a query, and the others are its gallery. */
  readonly isListed: boolean;
  readonly numQueries: number;
  readonly numWithCamera: number;
  /** The numbers of queries whose class is in their gallery: from any camera, from another one and from their own. */
  readonly numWithMatch: number;
  readonly numAcrossCameras: number;
  readonly numWithinCamera: number;
}

/** Cameras that rule out matches of a smaller share of the queries are only labels, such as the vendors of emoji. */
const MIN_AFFECTED_SHARE = 0.05;
/** Without a list of queries, an image that is alone in its class is a distractor, provided that this many queries remain. */
const ENOUGH_QUERIES = 20;

function countQueries(images: readonly Item[]): QueryCounts {
  const listed = images.filter(({ part }) => part === 'query');
  const isListed = listed.length > 0;
  const queries = isListed ? listed : images;
  const gallery = isListed ? images.filter(({ part }) => part === 'gallery') : images;
  const [sizeOfClass, sizeOfView] = [new Map<number, number>(), new Map<string, number>()];
  for (const image of gallery) {
    sizeOfClass.set(image.classIndex, (sizeOfClass.get(image.classIndex) ?? 0) + 1);
    sizeOfView.set(viewOf(image), (sizeOfView.get(viewOf(image)) ?? 0) + 1);
  }
  const numSelf = isListed ? 0 : 1;
  const numMatches = (query: Item): number => (sizeOfClass.get(query.classIndex) ?? 0) - numSelf;
  // An image without a camera shares it with no other.
  const numOwn = (query: Item): number =>
    query.sourceIndex === undefined ? 0 : (sizeOfView.get(viewOf(query)) ?? 0) - numSelf;
  const count = (test: (query: Item) => boolean): number => queries.filter(test).length;
  return {
    isListed,
    numQueries: queries.length,
    numWithCamera: count(({ sourceIndex }) => sourceIndex !== undefined),
    numWithMatch: count((query) => numMatches(query) > 0),
    numAcrossCameras: count((query) => numMatches(query) > numOwn(query)),
    numWithinCamera: count((query) => numOwn(query) > 0),
  };
}

function viewOf({ classIndex, sourceIndex }: Item): string {
  return `${classIndex} ${sourceIndex}`;
}

function evaluatedImages(dataset: ImageDataset): Item[] {
  const parts = evaluatedParts(dataset, 'test');
  const all = [...dataset.items];
  const evaluated = all.filter(({ part }) => part !== undefined && parts.includes(part));
  return evaluated.length > 0 ? evaluated : all;
}

/**
 * Tells whether a query ignores the matches from its own camera, as in re-identification. `openDataset` decides that,
 * and a split keeps the decision, unless it lists no queries and would lose most of them.
 */
export function ignoresOwnCamera(dataset: ImageDataset): boolean {
  if (dataset.usesCameras === false) return false;
  const counts = countQueries(evaluatedImages(dataset));
  if (counts.isListed) return dataset.usesCameras ?? counts.numWithCamera > counts.numQueries / 2;
  const usesCameras = dataset.usesCameras ?? counts.numWithinCamera > MIN_AFFECTED_SHARE * counts.numWithMatch;
  return usesCameras && counts.numAcrossCameras > counts.numWithMatch / 2;
}

/**
 * Counts the queries that a score covers.
 *
 * @param items - The indices of the scored images. Default: all that the data set evaluates.
 * @returns `problem` says why the score would leave out too many queries to stand for the data, or else is null.
 */
export function queryCoverage(
  dataset: ImageDataset,
  items?: Int32Array,
): { readonly numCovered: number; readonly problem: string | null } {
  const images = items ? Array.from(items, (item) => dataset.items.at(item) as Item) : evaluatedImages(dataset);
  const { isListed, numQueries, numWithMatch, numAcrossCameras } = countQueries(images);
  const numCovered = ignoresOwnCamera(dataset) ? numAcrossCameras : numWithMatch;
  if (numCovered >= numQueries / 2 || (!isListed && numCovered >= ENOUGH_QUERIES)) return { numCovered, problem: null };
  let cause = 'their classes have one image each. Add a second image to these classes';
  if (isListed) cause = 'their classes are not in the gallery. Give a class the same name in both';
  if (numWithMatch >= numQueries / 2) {
    cause =
      "the re-ID protocol ignores the matches from a query's own camera. Give the queries another camera number than the gallery, or drop a table's cameras with --columns=camera=";
  }
  const share = `${formatCount(numQueries - numCovered)} of the ${formatCount(numQueries)} queries`;
  return { numCovered, problem: `${share} of ${dataset.name} have no match, because ${cause}` };
}
