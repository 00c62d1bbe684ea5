import type { DatasetPairs } from '@circlet/data';
import { evaluateListedPairs, type ListedPairsScores } from '@circlet/evaluation';
import { skipOf } from '@circlet/data/internal';
import type { Scoring } from './scoring.ts';

const FACELESS_RULE = 'a pair with a photo in which no face is found is judged to show different people';

/**
 * Returns the verification of pairs of a data set's images. No pair is skipped, because the folds would shift and the
 * score would not be comparable.
 *
 * @param unreadableError - Describes a corrupt image, given its position in `pairs.items`, which has two for each pair.
 */
export function imagePairs(
  pairs: DatasetPairs,
  numFolds: number,
  unreadableError: (position: number) => Error,
): Scoring<ListedPairsScores> {
  const { items, same } = pairs;
  return {
    items: Int32Array.from(new Set(items)).sort(),
    calibration: pairs,
    score({ embeddings_ND: embeddings, items_N, dimension, dataset, sphereface }) {
      const rowOf = new Map(Array.from(items_N, (item, row) => [item, row]));
      const rejected = new Set<number>();
      const rows = items.map((item, position) => {
        const row = rowOf.get(item);
        if (row !== undefined) return row;
        const hasNoFace = dataset.locate(item).face === null;
        if (!hasNoFace) throw skipOf(dataset, item) ?? unreadableError(position);
        rejected.add(Math.floor(position / 2));
        return 0; // Any row will do, because a rejected pair gets the lowest similarity.
      });
      const scores = evaluateListedPairs({
        embeddings,
        dimension,
        pairs: rows,
        same,
        numFolds,
        rejected,
        sphereface,
      });
      const conventions = { ...scores.conventions, ...(rejected.size > 0 && { faces: FACELESS_RULE }) };
      return Promise.resolve({ ...scores, conventions });
    },
  };
}
