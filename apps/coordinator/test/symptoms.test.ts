import { readFileSync } from 'node:fs';
import { describe, expect, it } from 'vitest';
import { collapseDetector, noGradientDetector, type SymptomDetector } from '../src/cluster/health/symptoms.ts';
import { watchLearning } from '../src/cluster/job/watch-learning.ts';
import { emptyProgress } from './support/membership-events.ts';

function verdicts(detect: SymptomDetector, phases: readonly (readonly [number, object])[], firstStep = 0): boolean[] {
  return phases
    .flatMap(([length, fields]) => Array.from({ length }, () => fields))
    .flatMap((fields, index) => detect({ ...emptyProgress, ...fields, step: firstStep + index })?.isPresent ?? []);
}

describe('collapse', () => {
  type Phase = readonly [steps: number, meanPositive: number, meanNegative: number, meanBatchCosine?: number];

  it.each<[string, Phase[], boolean[]]>([
    ['a healthy run', [[50, 0, 0], [50, 0.8, 0.1]], []],
    ['an untrained network that soon spreads out', [[10, 0.999, 0.999], [50, 0.8, 0.5]], []],
    ['a narrow cone in which classes are apart', [[50, 0.995, 0.96]], []],
    ['a collapse', [[30, 0.8, 0.1], [100, 1, 1]], [true]],
    ['class weights opposite all embeddings', [[50, -0.99, -0.99, 0.98]], [true]],
    ['class weights unrelated to the one embedding', [[50, 0.15, 0.1, 0.9998]], [true]],
    ['ArcFace, whose positives stay level with its negatives', [[40, 0.01, 0, 0], [100, -0.03, -0.03, 0.93]], [true]],
    ['a cone that forms in the first steps', [[2, 0, 0, 0], [100, 0.02, 0, 0.9]], [true]],
    ['a pair-level loss that learns in a cone', [[40, 0.4, 0.3], [100, 0.93, 0.9]], []],
    ['a cone that is soon left', [[40, 0, 0, 0], [50, 0, 0, 0.9], [50, 0.4, 0.1, 0.5]], []],
    ['a pretrained cone beside random class weights', [[500, 0, 0, 0.9]], []],
    ['a recovery from a cone', [[40, 0, 0, 0], [100, 0, 0, 0.9], [30, 0.2, 0, 0.9]], [true, false]],
    ['noise around the limit', [[30, 0.96, 0.96], [30, 0.94, 0.94], [30, 0.96, 0.96]], [true]],
    ['a recovery', [[30, 1, 1], [30, 0.8, 0.3]], [true, false]],
  ])('%s', (_, phases, expected) => {
    const steps = phases.map(([length, meanPositive, meanNegative, meanBatchCosine = meanNegative]) =>
      [length, { meanPositive, meanNegative, meanBatchCosine }] as const);
    expect(verdicts(collapseDetector(), steps)).toEqual(expected);
  }); // prettier-ignore
});

// tools/bench/README.md#the-collapse-warning describes these runs.
describe('collapse in recorded runs on Omniglot', () => {
  interface RecordedRun {
    readonly seed: number;
    readonly loss: string;
    readonly fails: boolean;
    /** Each step's mean cosines, in thousandths. */
    readonly cosines: readonly [positive: number, negative: number, batch: number][];
  }
  const lines = readFileSync(new URL('support/recorded-cosines.jsonl', import.meta.url), 'utf8')
    .trim()
    .split('\n');

  it.each(lines.map((line) => JSON.parse(line) as RecordedRun))(
    'is $fails for $loss with seed $seed',
    ({ fails, cosines }) => {
      const steps = cosines.map(
        ([positive, negative, batch]) =>
          [1, { meanPositive: positive / 1000, meanNegative: negative / 1000, meanBatchCosine: batch / 1000 }] as const,
      );
      expect(verdicts(collapseDetector(), steps)).toEqual(fails ? [true] : []);
    },
  );
});

describe('no gradient', () => {
  it.each<[string, number, [steps: number, gradientNorm: number][], boolean[]]>([
    ['from the start', 0, [[200, 0]], [true]],
    ['but for a saturated softplus', 0, [[5, 1e-12]], [true]],
    ['in a few batches without a positive pair', 0, [[4, 0], [1, 2], [200, 0]], []],
    ['until a batch has a positive pair', 0, [[9, 0], [3, 2]], [true, false]],
    ['in the easy batches of a resumed run', 500, [[99, 0], [1, 2]], []],
    ['ever after a resume', 500, [[100, 0]], [true]],
  ])('%s', (_, firstStep, phases, expected) => {
    const steps = phases.map(([length, gradientNorm]) => [length, { gradientNorm }] as const);
    expect(verdicts(noGradientDetector(), steps, firstStep)).toEqual(expected);
  }); // prettier-ignore
});

it('keeps a warning after a failover, until the symptom is gone', () => {
  const silent = { note: () => undefined, warn: () => undefined, collapsed: () => undefined, log: () => undefined };
  const watch = watchLearning(silent, silent, silent, { collapse: 'collapsed', noGradient: 'no gradient' });
  watch.step({ ...emptyProgress, step: 50, gradientNorm: 0 });
  expect(Object.keys(watch.warnings)).toEqual(['collapse', 'noGradient']);
  for (let step = 51; step < 70; step++) watch.step({ ...emptyProgress, step, gradientNorm: 1 });
  expect(watch.warnings).toEqual({});
});
