import { type LabelledEmbeddings, assertOnePerEmbedding, positionsByLabel, unitEmbeddings } from './embeddings.ts';
import { type BlockOptions, forEachQuery } from './similarity.ts';

export interface RetrievalExtremesOptions extends LabelledEmbeddings, BlockOptions {
  /** The number of best queries to return, and of worst queries. */
  readonly numQueries: number;
  readonly numNeighbours: number;
}

/** A query with its neighbors, nearest first. */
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
 * Finds the best and worst retrieval queries with their neighbors, for error analysis. It skips queries whose class has no other
 * sample.
 *
 * @example
 * const { best, worst } = await retrievalExtremes({ embeddings, dimension, labels, numQueries: 1, numNeighbours: 2 });
 */
export async function retrievalExtremes(options: RetrievalExtremesOptions): Promise<RetrievalExtremes> {
  const { labels, numQueries, numNeighbours } = options;
  const unit = unitEmbeddings(options.embeddings, options.dimension);
  assertOnePerEmbedding(labels, unit.count, 'labels');
  const positions = positionsByLabel(labels);
  const bestByClass = new Map<number, FoundNeighbours>();
  const worstByClass = new Map<number, FoundNeighbours>();
  await forEachQuery(unit, unit, options, (query, cosines) => {
    const label = labels[query] ?? NaN;
    if ((positions.get(label)?.length ?? 0) < 2) return;
    const margin = marginOf(query, cosines, labels);
    if (margin > 0 && isCandidate(bestByClass, label, numQueries, (other) => margin > other)) {
      keep(bestByClass, label, { query, margin, neighbours: nearest(query, cosines, numNeighbours) }, numQueries, 1);
    }
    if (margin < 0 && isCandidate(worstByClass, label, numQueries, (other) => margin < other)) {
      keep(worstByClass, label, { query, margin, neighbours: nearest(query, cosines, numNeighbours) }, numQueries, -1);
    }
  });
  const sorted = (found: Map<number, FoundNeighbours>, sign: 1 | -1): FoundNeighbours[] =>
    [...found.values()].sort((a, b) => sign * (b.margin - a.margin) || a.query - b.query);
  return { best: sorted(bestByClass, 1), worst: sorted(worstByClass, -1) };
}

/** Returns the cosine of the nearest match minus that of the nearest non-match, or 0 if there is only one class. */
function marginOf(query: number, cosines: Float32Array, labels: ArrayLike<number>): number {
  let [nearestMatch, nearestNonMatch] = [-Infinity, -Infinity];
  const label = labels[query];
  for (let index = 0; index < cosines.length; index += 1) {
    if (index === query) continue;
    const value = cosines[index] as number;
    if (labels[index] === label) nearestMatch = Math.max(nearestMatch, value);
    else nearestNonMatch = Math.max(nearestNonMatch, value);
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

function nearest(query: number, cosines: Float32Array, limit: number): FoundNeighbours['neighbours'] {
  let kept: { readonly index: number; readonly cosine: number }[] = [];
  for (let index = 0; index < cosines.length; index += 1) {
    const cosine = cosines[index] as number;
    if (index === query || (kept.length === limit && cosine <= (kept.at(-1)?.cosine ?? -Infinity))) continue;
    kept = [...kept, { index, cosine }].sort((a, b) => b.cosine - a.cosine || a.index - b.index).slice(0, limit);
  }
  return kept;
}
