import { expect, it } from 'vitest';
import { collapseDetector } from '../src/cluster/health/collapse.ts';

type Phase = readonly [steps: number, meanPositive: number, meanNegative: number];

function verdicts(phases: readonly Phase[]): boolean[] {
  const detect = collapseDetector();
  return phases
    .flatMap(([length, meanPositive, meanNegative]) =>
      Array.from({ length }, () => detect({ meanPositive, meanNegative })),
    )
    .flatMap((change) => (change === null ? [] : [change.isCollapsed]));
}

it.each<[string, Phase[], boolean[]]>([
  ['a healthy run', [[50, 0, 0], [50, 0.8, 0.1]], []],
  ['an untrained network that soon spreads out', [[10, 0.999, 0.999], [50, 0.8, 0.5]], []],
  ['a narrow cone in which classes are apart', [[50, 0.995, 0.96]], []],
  ['a collapse', [[30, 0.8, 0.1], [100, 1, 1]], [true]],
  ['class weights opposite all embeddings', [[50, -0.99, -0.99]], [true]],
  ['noise around the limit', [[30, 0.96, 0.96], [30, 0.94, 0.94], [30, 0.96, 0.96]], [true]],
  ['a recovery', [[30, 1, 1], [30, 0.8, 0.3]], [true, false]],
])('%s', (_, phases, expected) => {
  expect(verdicts(phases)).toEqual(expected);
}); // prettier-ignore
