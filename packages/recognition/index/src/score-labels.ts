// Scores a query against labels, each by its photos together.
//
// A label's mean withstands a wrong photo, but blurs a product's front into its back. Its nearest photo keeps the views
// apart, but lets a wrong one decide. So the score is the cosine to a weighted mean of the photos, with
//   weight = (cosine distance to the query) ^ (−POWER × support),
// where a photo's support is its similarity to the nearest other photo of the label. At distance 0.1, a photo with
// support 1 weighs 100, and an outlier with support 0 weighs 1.
import type { Match } from './contract.ts';
import { isTinyFace } from './regions.ts';
import type { LabelledVector, Store, StoredModel } from './store.ts';

/** The labels that are scored are the first `MAX_LABELS` among this many nearest items. */
export const NEIGHBOURS = 16;
const MAX_LABELS = 5;
/** A label is represented by this many of its newest items, and by those among the neighbours. */
const MAX_ITEMS = 12;
const POWER = 2;
/** Vectors this close are the same, apart from rounding. */
export const MIN_DISTANCE = 1e-6;

export interface LabelScore {
  readonly label: string;
  readonly similarity: number;
}

export interface LabelQuery {
  readonly vector: Float32Array;
  /** The query's nearest items, nearest first. */
  readonly neighbours: readonly Match[];
  /** This label is scored too, wherever its items are. */
  readonly label?: string;
  /** The ids of the items that do not count. */
  readonly except?: readonly number[];
}

/** Returns the scores of each query's likeliest labels, highest first. */
export async function scoreLabels(
  store: Store,
  model: StoredModel,
  queries: readonly LabelQuery[],
): Promise<LabelScore[][]> {
  const candidates = queries.map(({ neighbours, label: queryLabel }) => {
    // Faces of very few pixels are ignored, because they resemble each other more than their owners.
    const usable = neighbours.filter((near) => !isTinyFace(near));
    const others = [...new Set(usable.map(({ label }) => label))].filter((label) => label !== queryLabel);
    return [...others.slice(0, MAX_LABELS), ...(queryLabel === undefined ? [] : [queryLabel])];
  });
  const nearIds = queries.flatMap(({ neighbours }) => neighbours.map(({ id }) => id));
  const labels = [...new Set(candidates.flat())];
  const itemsOf = new Map(labels.map((label) => [label, [] as LabelledVector[]]));
  for (const item of await store.ofLabels(model, labels, MAX_ITEMS, nearIds)) {
    if (!isTinyFace(item)) itemsOf.get(item.label)?.push(item);
  }

  return queries.map(({ vector, neighbours, except = [] }, at) => {
    // The store lists each label's items newest first.
    const isIncluded = ({ id }: LabelledVector, rank: number): boolean =>
      (rank < MAX_ITEMS || neighbours.some((near) => near.id === id)) && !except.includes(id);
    const scores = (candidates[at] as string[]).flatMap((label) => {
      const photos = (itemsOf.get(label) as LabelledVector[]).filter(isIncluded).map((item) => item.vector);
      return photos.length === 0 ? [] : { label, similarity: similarityTo(photos, vector) };
    });
    return scores.sort((a, b) => b.similarity - a.similarity);
  });
}

/** Returns the score of a query against the photos of one label. */
export function similarityTo(photos: readonly Float32Array[], query: Float32Array): number {
  const supports = photos.map(() => 0);
  for (const [one, photo] of photos.entries()) {
    for (let other = 0; other < one; other++) {
      const similarity = dot(photo, photos[other] as Float32Array);
      for (const at of [one, other]) supports[at] = Math.max(supports[at] as number, similarity);
    }
  }
  const mean = new Float64Array(query.length);
  for (const [at, photo] of photos.entries()) {
    const weight = Math.max(MIN_DISTANCE, 1 - dot(photo, query)) ** (-POWER * (supports[at] as number));
    for (let axis = 0; axis < mean.length; axis++) (mean[axis] as number) += weight * (photo[axis] as number);
  }
  const length = Math.hypot(...mean);
  const similarity = length === 0 ? 0 : dot(Float32Array.from(mean), query) / length;
  return similarity > 1 - MIN_DISTANCE ? 1 : Math.max(-1, similarity);
}

/** `b` may be longer than `a`. */
export function dot(a: Float32Array, b: Float32Array): number {
  let sum = 0;
  for (let axis = 0; axis < a.length; axis++) sum += (a[axis] as number) * (b[axis] as number);
  return sum;
}
