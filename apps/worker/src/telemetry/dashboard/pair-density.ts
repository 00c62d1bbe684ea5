import type { ControlBodies } from '@circlet/protocol';
import type { AnchorSimilarities } from '@circlet/training';

/** The histogram has this many bins along each axis, for similarities from `MIN_SIMILARITY` to 1. */
const BINS = 48;
const MIN_SIMILARITY = -0.5;

type Density = Omit<ControlBodies['density'], 'step' | 'betweenImages'>;

/**
 * Returns a 2D histogram of the similarities (s_n, s_p) of every negative and positive of the same anchor, the pairs
 * that Circle loss weighs. An anchor adds the outer product of two 1D histograms, so the pairs are never listed.
 *
 * @returns Cells from 0 to 255 on a square-root scale, or null if no anchor has both a positive and a negative.
 */
export function pairDensity(anchors: readonly AnchorSimilarities[]): Density | null {
  const counts = new Float64Array(BINS * BINS);
  let pairs = 0;
  for (const { positive, negative } of anchors) {
    pairs += positive.length * negative.length;
    const negatives = histogram(negative);
    histogram(positive).forEach((rowCount, row) => {
      if (rowCount === 0) return;
      negatives.forEach((columnCount, column) => {
        counts[row * BINS + column] = (counts[row * BINS + column] as number) + rowCount * columnCount;
      });
    });
  }
  if (pairs === 0) return null;
  const largest = counts.reduce((a, b) => Math.max(a, b), 0);
  const cells = Array.from(counts, (count) => Math.round(255 * Math.sqrt(count / largest)));
  return { pairs, cells, bins: BINS, least: MIN_SIMILARITY };
}

function histogram(similarities: readonly number[]): Float64Array {
  const counts = new Float64Array(BINS);
  for (const similarity of similarities) {
    const bin = Math.floor(((similarity - MIN_SIMILARITY) / (1 - MIN_SIMILARITY)) * BINS);
    const clamped = Math.min(BINS - 1, Math.max(0, bin));
    counts[clamped] = (counts[clamped] as number) + 1;
  }
  return counts;
}
