import { MIN_FALSE_ACCEPTS } from '@circlet/common/threshold';
import { equalErrorRate } from './curve-points.ts';
import { rowProduct, type UnitEmbeddings } from './embeddings.ts';
import { rocAuc, rocOfScores } from './roc.ts';
import { type FarRule, tarAtFar } from './tar-at-far.ts';
import { forEachSampledPair } from './threshold/sample-pairs.ts';
import { marginOf, sum } from './uncertainty.ts';

/** The classes are dealt into this many groups, each of which costs one ROC curve. */
const MAX_GROUPS = 20;

/**
 * Returns the half-widths of the 95% confidence intervals of the verification metrics, by a jackknife that leaves out
 * one group of classes at a time. It uses at most 300,000 pairs, so the lowest false accept rates get no margin.
 */
export function verificationMargins(
  unit: UnitEmbeddings,
  labels: ArrayLike<number>,
  fars: readonly number[],
  rule: FarRule,
): Record<string, number> {
  const groupByClass = new Map<number, number>();
  // Same pairs come first, so their classes spread evenly over the groups. A group is one bit of a mask.
  const groupOf = (row: number): number => {
    const label = labels[row] as number;
    if (!groupByClass.has(label)) groupByClass.set(label, 1 << (groupByClass.size % MAX_GROUPS));
    return groupByClass.get(label) as number;
  };
  const pairs: { score: number; isSame: boolean; groups: number }[] = [];
  forEachSampledPair(labels, (a, b) => {
    pairs.push({ score: rowProduct(unit, a, b), isSame: labels[a] === labels[b], groups: groupOf(a) | groupOf(b) });
  });
  const numSame = pairs.findIndex(({ isSame }) => !isSame);
  const measurable = fars.filter((far) => far * (pairs.length - numSame) >= MIN_FALSE_ACCEPTS);
  const numGroups = Math.min(MAX_GROUPS, groupByClass.size);
  const replicates: number[][] = [];
  for (let group = 0; group < numGroups; group++) {
    const kept = pairs.filter(({ groups }) => (groups & (1 << group)) === 0);
    if (kept[0]?.isSame !== true || kept.at(-1)?.isSame !== false) return {};
    const [scores, same] = [kept.map(({ score }) => score), kept.map(({ isSame }) => isSame)];
    const curve = rocOfScores(scores, same);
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
