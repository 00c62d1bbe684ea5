import { score as formatScore } from '../numbers.ts';
import { endOf } from './balance-pictures.ts';
import type { BalancePanel, Sweep } from './figure-facts.ts';

/**
 * Checks the Circle loss paper's claims against trained runs, and returns a sentence for each claim that has runs. A
 * sweep has each loss's Recall@1 over the scale γ or the margin m, and a panel has the training curves of some losses.
 */
export function claims(sweeps: readonly Sweep[], panels: readonly BalancePanel[]): readonly string[] {
  return [...sweeps.flatMap(robustness), ...panels.flatMap(bestRecall), ...panels.flatMap(balance)];
}

const NAMES = { gamma: 'γ', margin: 'm' } as const;

/** The paper claims that Circle loss is more robust to γ and m than other losses. This compares Recall@1 ranges. */
function robustness({ parameter, lines }: Sweep): string[] {
  // A sweep's first line is Circle loss.
  const [circle] = lines;
  if (circle === undefined || circle.points.length < 2) return [];
  const others = lines.slice(1).filter(({ points }) => points.length > 0);
  const circleSpread = spread(circle);
  const numValues = circle.points.length;
  const intro = `Over ${numValues} values of ${NAMES[parameter]} the Recall@1 of ${circle.name} spans ${formatScore(circleSpread)}`;
  if (others.length === 0) return [`${intro}.`];
  return others.map((other) => {
    const otherBest = Math.max(...scoresOf(other));
    if (other.points.length === 1) {
      const numAbove = scoresOf(circle).filter((value) => value > otherBest).length;
      return `${intro}; at ${numAbove} of them it is above the ${formatScore(otherBest)} of ${other.name}.`;
    }
    const outcome =
      circleSpread < spread(other) ? 'it is the more robust one here' : 'it is not the more robust one here';
    return `${intro}, that of ${other.name} ${formatScore(spread(other))}: ${outcome}.`;
  });
}

function scoresOf({ points }: Sweep['lines'][number]): readonly number[] {
  return points.map(({ recallAt1 }) => recallAt1);
}

function spread(line: Sweep['lines'][number]): number {
  return Math.max(...scoresOf(line)) - Math.min(...scoresOf(line));
}

/** The paper claims that Circle loss beats the other losses. This compares the two highest Recall@1 values. */
function bestRecall({ runs }: BalancePanel): string[] {
  const scored = runs.filter(({ recallAt1 }) => Number.isFinite(recallAt1));
  if (scored.length < 2 || !scored.some(({ isCircle }) => isCircle)) return [];
  const [first, second] = scored.toSorted((a, b) => b.recallAt1 - a.recallAt1);
  const comparison = `${first?.name ?? ''} reaches ${formatScore(first?.recallAt1)}, ${second?.name ?? ''} ${formatScore(second?.recallAt1)}`;
  return [
    `Circle loss ${first?.isCircle === true ? 'has' : 'does not have'} the best Recall@1 of these: ${comparison}.`,
  ];
}

/** The paper claims that Circle loss ends with a higher positive (s_p) and a lower negative (s_n) cosine. */
function balance({ level, runs }: BalancePanel): string[] {
  const circle = runs.find(({ isCircle }) => isCircle);
  if (circle === undefined) return [];
  const circleResult = endOf(circle);
  const where = level === 'class' ? 'to class weights' : 'between images';
  return runs
    .filter((run) => run !== circle && Number.isFinite(endOf(run).meanPositive))
    .map((run) => {
      const theirs = endOf(run);
      const higher = circleResult.meanPositive > theirs.meanPositive ? 'a higher' : 'no higher';
      const lower = circleResult.meanNegative < theirs.meanNegative ? 'a lower' : 'no lower';
      return `Circle loss ends with ${higher} s_p than ${run.name} (${formatScore(circleResult.meanPositive)}, ${formatScore(theirs.meanPositive)}) and with ${lower} s_n (${formatScore(circleResult.meanNegative)}, ${formatScore(theirs.meanNegative)}), ${where}.`;
    });
}
