import { readable } from '@circlet/common';
import type { SearchResult } from './search-queries.ts';

const MAX_NAME_CHARACTERS = 200;

/** Formats each query with its neighbours below it, each as rank, cosine and image. */
export function resultLines(results: readonly SearchResult[]): string[] {
  return results.flatMap(({ query, neighbours }) => [
    readable(query.id, MAX_NAME_CHARACTERS),
    ...(neighbours.length === 0 ? ['     no match'] : []),
    ...neighbours.map(({ similarity, id }, index) => {
      const [rank, cosine] = [String(index + 1).padStart(4), similarity.toFixed(4).padStart(7)];
      return `  ${rank}  ${cosine}  ${readable(id, MAX_NAME_CHARACTERS)}`;
    }),
  ]);
}
