import { forEachMatchedQuery, type RetrievalSearch } from './retrieval-search.ts';

export interface RetrievalExtremesOptions extends RetrievalSearch {
  /** The number of best queries to return, and of worst queries. */
  readonly numQueries: number;
  readonly numNeighbours: number;
}

/** A query with its neighbors in the gallery, nearest first. */
export interface FoundNeighbours {
  readonly query: number;
  /** The cosine of the nearest match minus that of the nearest non-match. It is negative for a wrong result. */
  readonly margin: number;
  readonly neighbours: readonly { readonly index: number; readonly cosine: number }[];
}

export interface RetrievalExtremes {
  /** The queries with the largest margin, at most one per class. */
  readonly best: readonly FoundNeighbours[];
  /** The queries with the smallest margin, at most one per class. */
  readonly worst: readonly FoundNeighbours[];
}

/**
 * Finds the best and worst retrieval queries with their neighbors, for error analysis. It ranks as {@link evaluateRetrieval}
 * does, and skips queries without a match.
 *
 * @example
 * const { best, worst } = await retrievalExtremes({ embeddings, dimension, labels, numQueries: 1, numNeighbours: 2 });
 */
export async function retrievalExtremes(options: RetrievalExtremesOptions): Promise<RetrievalExtremes> {
  const { labels, numQueries, numNeighbours } = options;
  const galleryLabels = (options.gallery ?? options).labels;
  const bestByClass = new Map<number, FoundNeighbours>();
  const worstByClass = new Map<number, FoundNeighbours>();
  await forEachMatchedQuery(options, (query, cosines, positives, ignored) => {
    const label = labels[query] ?? NaN;
    const margin = marginOf(cosines, positives, (index) => galleryLabels[index] !== label);
    const found = (): FoundNeighbours => ({ query, margin, neighbours: nearest(cosines, ignored, numNeighbours) });
    if (margin > 0 && isCandidate(bestByClass, label, numQueries, (other) => margin > other)) {
      keep(bestByClass, label, found(), numQueries, 1);
    }
    if (margin < 0 && isCandidate(worstByClass, label, numQueries, (other) => margin < other)) {
      keep(worstByClass, label, found(), numQueries, -1);
    }
  });
  const sorted = (found: Map<number, FoundNeighbours>, sign: 1 | -1): FoundNeighbours[] =>
    [...found.values()].sort((a, b) => sign * (b.margin - a.margin) || a.query - b.query);
  return { best: sorted(bestByClass, 1), worst: sorted(worstByClass, -1) };
}

/** Returns the cosine of the nearest match minus that of the nearest non-match, or 0 if there is only one class. */
function marginOf(cosines: Float32Array, positives: readonly number[], isNegative: (index: number) => boolean): number {
  const nearestMatch = positives.reduce((max, index) => Math.max(max, cosines[index] as number), -Infinity);
  let nearestNonMatch = -Infinity;
  for (let index = 0; index < cosines.length; index += 1) {
    if (isNegative(index)) nearestNonMatch = Math.max(nearestNonMatch, cosines[index] as number);
  }
  return nearestNonMatch === -Infinity ? 0 : nearestMatch - nearestNonMatch;
}

/** Tells whether a query belongs in `kept`, which holds the most extreme query of at most `limit` classes. */
function isCandidate(
  kept: ReadonlyMap<number, FoundNeighbours>,
  label: number,
  limit: number,
  isMoreExtremeThan: (margin: number) => boolean,
): boolean {
  const ofClass = kept.get(label);
  if (ofClass !== undefined) return isMoreExtremeThan(ofClass.margin);
  return kept.size < limit || [...kept.values()].some(({ margin }) => isMoreExtremeThan(margin));
}

/** Stores a class's query, and drops the least extreme one if over `limit`. `sign` is 1 for best, −1 for worst. */
function keep(
  kept: Map<number, FoundNeighbours>,
  label: number,
  found: FoundNeighbours,
  limit: number,
  sign: 1 | -1,
): void {
  kept.set(label, found);
  if (kept.size <= limit) return;
  const [weakest] = [...kept].sort(([, a], [, b]) => sign * (a.margin - b.margin));
  if (weakest !== undefined) kept.delete(weakest[0]);
}

function nearest(cosines: Float32Array, ignored: readonly number[], limit: number): FoundNeighbours['neighbours'] {
  let kept: { readonly index: number; readonly cosine: number }[] = [];
  for (let index = 0; index < cosines.length; index += 1) {
    const cosine = cosines[index] as number;
    if ((kept.length === limit && cosine <= (kept.at(-1)?.cosine ?? -Infinity)) || ignored.includes(index)) continue;
    kept = [...kept, { index, cosine }].sort((a, b) => b.cosine - a.cosine || a.index - b.index).slice(0, limit);
  }
  return kept;
}
