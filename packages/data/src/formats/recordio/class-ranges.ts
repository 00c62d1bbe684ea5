/** One of InsightFace's class records says that a class has the keys from `first` up to, but excluding, `end`. */
export interface ClassRange {
  readonly first: number;
  readonly end: number;
}

/** The ranges are stored as float32 labels, which hold integers exactly up to this value. */
const MAX_EXACT_FLOAT32 = 2 ** 24;

/**
 * Counts the ranges that do not hold exactly the images of one class. Ranges beyond 2^24 are inexact and are skipped.
 * @param keys The key of each image. Unless they ascend, nothing is compared and the result is 0.
 */
export function countWrongRanges(ranges: readonly ClassRange[], keys: Float64Array, labels: Int32Array): number {
  for (let i = 1; i < keys.length; i++) if ((keys[i - 1] as number) >= (keys[i] as number)) return 0;
  return ranges.filter(({ first, end }) => {
    if (!(end <= MAX_EXACT_FLOAT32)) return false;
    const [from, to] = [lowerBound(keys, first), lowerBound(keys, end)];
    const isComplete = to - from === end - first;
    return (
      !isComplete ||
      labels.subarray(from, to).some((label) => label !== labels[from]) ||
      labels[from - 1] === labels[from] ||
      labels[to] === labels[from]
    );
  }).length;
}

/** Returns the index of the first key that is at least `key`. */
function lowerBound(keys: Float64Array, key: number): number {
  let [low, high] = [0, keys.length];
  while (low < high) {
    const middle = (low + high) >>> 1;
    if ((keys[middle] as number) < key) low = middle + 1;
    else high = middle;
  }
  return low;
}
