// Computes margins of error, such as the 0.01 in "AUC 0.95 ± 0.01". Pairs that share a class are not independent, so a
// jackknife leaves out whole groups of classes, and measures how much the metrics vary.
import { MIN_FALSE_ACCEPTS } from '@circlet/common/threshold';
import { equalErrorRate } from './curve-points.ts';
import { rocAuc, rocOfCounts } from './roc.ts';
import { type FarRule, tarAtFar } from './tar-at-far.ts';
import { forEachSampledPair } from './threshold/sample-pairs.ts';
import { marginOf, sum } from './uncertainty.ts';

/** The jackknife assigns the classes round-robin to this many groups, each of which costs one ROC curve. */
const MAX_GROUPS = 20;

export interface SampledPair {
  /** The row of the pair's second embedding. */
  readonly second: number;
  readonly isSame: boolean;
  /** A bit mask of the groups of its two classes. */
  readonly groups: number;
  /** The caller fills in the similarity. */
  score: number;
}

/** Samples at most 300,000 pairs, and returns those that begin with each row. */
export function pairsByRow(labels: ArrayLike<number>): SampledPair[][] {
  const groupBitByClass = new Map<number, number>();
  // Same pairs come first, so their classes spread evenly over the groups.
  const groupBitOf = (row: number): number => {
    const label = labels[row] as number;
    if (!groupBitByClass.has(label)) groupBitByClass.set(label, 1 << (groupBitByClass.size % MAX_GROUPS));
    return groupBitByClass.get(label) as number;
  };
  const byRow = Array.from(labels, (): SampledPair[] => []);
  forEachSampledPair(labels, (first, second) => {
    const isSame = labels[first] === labels[second];
    byRow[first]?.push({ second, isSame, groups: groupBitOf(first) | groupBitOf(second), score: NaN });
  });
  return byRow;
}

/**
 * Returns the half-widths of the 95% confidence intervals of the verification metrics, by a jackknife that leaves out
 * one group of classes at a time. A false accept rate that the sampled pairs cannot resolve gets no margin.
 */
export function verificationMargins(
  sampled: readonly SampledPair[],
  fars: readonly number[],
  rule: FarRule,
): Record<string, number> {
  const pairs = sampled.toSorted((a, b) => b.score - a.score);
  const thresholds = Float64Array.from(new Set(pairs.map(({ score }) => score)));
  const numSame = pairs.filter(({ isSame }) => isSame).length;
  const measurable = fars.filter((far) => far * (pairs.length - numSame) >= MIN_FALSE_ACCEPTS);
  const usedGroups = pairs.reduce((mask, { groups }) => mask | groups, 0);
  const numGroups = 32 - Math.clz32(usedGroups); // This is the mask's bit length.
  // Each replicate holds the metrics of the pairs that remain without one group.
  const replicates: number[][] = [];
  for (let group = 0; group < numGroups; group++) {
    const [genuine, impostor] = [new Float64Array(thresholds.length), new Float64Array(thresholds.length)];
    let at = 0;
    for (const { score, isSame, groups } of pairs) {
      if (score !== thresholds[at]) at++;
      const counts = isSame ? genuine : impostor;
      if ((groups & (1 << group)) === 0) counts[at] = (counts[at] as number) + 1;
    }
    if ([genuine, impostor].some((counts) => counts.every((count) => count === 0))) return {};
    const curve = rocOfCounts({ thresholds, genuine, impostor });
    const tars = measurable.map((far) => tarAtFar(curve, far, rule).tar);
    replicates.push([rocAuc(curve), equalErrorRate(curve).rate, ...tars]);
  }
  const margins = ['rocAuc', 'equalErrorRate', ...measurable.map((far) => `tarAtFar${far}`)].map((name, at) => {
    const values = replicates.map((metrics) => metrics[at] as number);
    const mean = sum(values) / numGroups;
    const error = Math.sqrt((sum(values.map((value) => (value - mean) ** 2)) * (numGroups - 1)) / numGroups);
    return [name, marginOf(error, numGroups, numSame)] as const;
  });
  return Object.fromEntries(margins);
}
