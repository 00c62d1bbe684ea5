import { type ImageDataset, locatePathPairs, type PathPair } from '@circlet/data';
import { type ListedPairsScores, PairListError } from '@circlet/evaluation';
import { imagePairs } from './image-pairs.ts';
import type { Scoring } from './scoring.ts';

const MAX_FOLDS = 10;

/**
 * Sets up the verification of a `PATH PATH 0|1` list, in which 1 means that both images show the same class. It returns
 * the images to embed, the pairs on which to calibrate a threshold, and the scoring function.
 * @throws DataTableError for a missing image; PairListError if there are too few pairs or an image is corrupt
 */
export function pathPairs(
  path: string,
  listed: readonly PathPair[],
  dataset: ImageDataset,
): Scoring<ListedPairsScores> {
  const { pairs, numFolds, isReordered } = arrangeFolds(listed);
  const items = locatePathPairs(path, pairs, dataset);
  const same = Uint8Array.from(pairs, (pair) => Number(pair.same));
  // `items` holds two image indices for each pair, and `position` is an index into it.
  const unreadableError = (position: number): PairListError => {
    const id = dataset.items.at(items[position] as number)?.id;
    const line = pairs[Math.floor(position / 2)]?.line ?? 0;
    return new PairListError(line, `the image ${id} cannot be read; repair it or remove its pairs`);
  };
  const scoring = imagePairs({ items, same }, numFolds, unreadableError);
  if (!isReordered) return scoring;
  // The `conventions` are printed with the scores, and must say that the folds were assigned round-robin.
  const folds = `${numFolds} stratified folds, to which the same and then the different pairs are dealt in turn`;
  return {
    ...scoring,
    score: (input) =>
      scoring.score(input).then((scores) => ({ ...scores, conventions: { ...scores.conventions, folds } })),
  };
}

/**
 * Orders the pairs for cross-validation over contiguous folds, each of which needs same-class and different-class
 * pairs. A list that already mixes them keeps its order, so that its score equals InsightFace's. The pairs of any other
 * list are assigned to the folds round-robin.
 *
 * @throws PairListError if there are fewer than two pairs of either kind
 */
export function arrangeFolds(listed: readonly PathPair[]): {
  readonly pairs: readonly PathPair[];
  readonly numFolds: number;
  readonly isReordered: boolean;
} {
  const [same, different] = [listed.filter((pair) => pair.same), listed.filter((pair) => !pair.same)];
  const numFolds = Math.min(MAX_FOLDS, same.length, different.length);
  if (numFolds < 2) {
    const counts = `${same.length} same and ${different.length} different pairs`;
    throw new PairListError(listed.at(-1)?.line ?? 1, `the list has ${counts}; verification needs at least 2 of each`);
  }
  const sorted = [...same, ...different];
  const roundRobinFolds = Array.from({ length: numFolds }, (_, fold) =>
    sorted.filter((_pair, at) => at % numFolds === fold),
  );
  // The list keeps its order only if cutting it into folds of the same sizes gives each fold both kinds of pair.
  let begin = 0;
  for (const { length } of roundRobinFolds) {
    const fold = listed.slice(begin, begin + length);
    const hasBothKinds = fold.some((pair) => pair.same) && fold.some((pair) => !pair.same);
    if (!hasBothKinds) return { pairs: roundRobinFolds.flat(), numFolds, isReordered: true };
    begin += length;
  }
  return { pairs: listed, numFolds, isReordered: false };
}
