import { failure } from '@circlet/testing/matchers';
import * as fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import { evaluateFoldVerification, pairDistances } from '../src/index.ts';
import { flat } from './support/naive.ts';

/** The pairs of a golden check made with numpy and scikit-learn's KFold: LFW's order, distances from the golden ratio. */
const distances = Array.from({ length: 6000 }, (_, i) => {
  const u = (i * 0.6180339887498949) % 1;
  return Math.floor(i / 300) % 2 === 0 ? 1.9 * u : 0.9 + 3 * u;
});
const same = distances.map((_, i) => Math.floor(i / 300) % 2 === 0);

describe('evaluateFoldVerification', () => {
  it('matches NumPy and scikit-learn', () => {
    const scores = evaluateFoldVerification({ distances, same });
    const rounded = (values: readonly number[]): number[] => values.map((value) => Number(value.toFixed(6)));
    expect(rounded(scores.foldAccuracies)).toEqual([
      0.833333, 0.833333, 0.833333, 0.835, 0.831667, 0.833333, 0.831667, 0.831667, 0.835, 0.833333,
    ]);
    expect(rounded(scores.foldThresholds)).toEqual([1.9, 1.9, 1.9, 1.9, 1.89, 1.89, 1.9, 1.9, 1.9, 1.89]);
    expect(rounded([scores.accuracy, scores.accuracyDeviation])).toEqual([0.833167, 0.001167]);
    expect(rounded([scores.validationRate, scores.validationRateDeviation, scores.falseAcceptRate])).toEqual([
      0.475, 0.002236, 0.001,
    ]);
  });

  it('equals the scan of every threshold on every fold', async () => {
    const pair = fc.record({ distance: fc.integer({ min: 0, max: 40 }).map((d) => d / 10), same: fc.boolean() });
    await fc.assert(
      fc.property(
        fc.array(pair, { minLength: 12, maxLength: 40 }),
        fc.integer({ min: 2, max: 4 }),
        (pairs, numFolds) => {
          const folds = split(pairs, numFolds);
          fc.pre(folds.every((fold) => fold.some((p) => p.same) && fold.some((p) => !p.same)));
          const naive = folds.map((fold) => {
            const others = pairs.filter((p) => !fold.includes(p));
            const right = (list: typeof pairs, t: number): number =>
              list.filter((p) => p.distance < t === p.same).length / list.length;
            const thresholds = Array.from({ length: 400 }, (_, k) => k * 0.01);
            const best = Math.max(...thresholds.map((t) => right(others, t)));
            return right(fold, thresholds.find((t) => right(others, t) === best) ?? NaN);
          });
          const scores = evaluateFoldVerification({
            distances: pairs.map((p) => p.distance),
            same: pairs.map((p) => p.same),
            numFolds,
          });
          scores.foldAccuracies.forEach((accuracy, fold) => expect(accuracy).toBeCloseTo(naive[fold] ?? NaN, 12));
        },
      ),
      { numRuns: 60 },
    );
  });

  it('interpolates the threshold between the two nearest false accept rates of the other folds', async () => {
    // Within six steps of the thresholds, and never at one or at a share of a step that few pairs can give.
    const pair = fc.record({ distance: fc.nat(59).map((d) => (d + 0.37) / 10_000), same: fc.boolean() });
    await fc.assert(
      fc.property(
        fc.array(pair, { minLength: 8, maxLength: 40 }),
        fc.integer({ min: 2, max: 4 }),
        fc.integer({ min: 1, max: 19 }),
        (pairs, numFolds, twentieths) => {
          const folds = split(pairs, numFolds);
          fc.pre(folds.every((fold) => fold.some((p) => p.same) && fold.some((p) => !p.same)));
          const far = twentieths / 20;
          const accepted = (list: typeof pairs, same: boolean, t: number): number => {
            const those = list.filter((p) => p.same === same);
            return those.filter((p) => p.distance < t).length / those.length;
          };
          const naive = folds.map((fold) => {
            const others = pairs.filter((p) => !fold.includes(p));
            const points = Array.from({ length: 8 }, (_, k) => ({
              t: k / 1000,
              far: accepted(others, false, k / 1000),
            }));
            const [before, behind] = [points.filter((p) => p.far <= far).at(-1), points.find((p) => p.far > far)];
            if (before === undefined || behind === undefined) return [NaN, NaN];
            const t =
              before.far === far ? before.t : before.t + (0.001 * (far - before.far)) / (behind.far - before.far);
            return [accepted(fold, true, t), accepted(fold, false, t)];
          });
          const mean = (of: 0 | 1): number => naive.reduce((sum, rates) => sum + (rates[of] ?? NaN), 0) / numFolds;
          const scores = evaluateFoldVerification({
            distances: pairs.map((p) => p.distance),
            same: pairs.map((p) => p.same),
            ...{ numFolds, far },
          });
          expect(scores.validationRate).toBeCloseTo(mean(0), 12);
          expect(scores.falseAcceptRate).toBeCloseTo(mean(1), 12);
        },
      ),
      { numRuns: 100 },
    );
  });

  it('accepts nothing where the false-accept rate is never reached', () => {
    const far = { distances: [0.1, 5, 0.1, 5], same: [true, false, true, false], numFolds: 2 };
    expect(evaluateFoldVerification(far)).toMatchObject({ accuracy: 1, validationRate: 0, falseAcceptRate: 0 });
  });

  it.each([
    [{ distances: [1], same: [] }, /1 distances, 0 answers/],
    [{ distances: [1, 2], same: [true, false] }, failure('CIRCLET_EVALUATION_INPUT', 10, 2)],
    [{ distances: [1, NaN], same: [true, false], numFolds: 2 }, failure('CIRCLET_EVALUATION_INPUT', 1, 'NaN')],
    [{ distances: [1, 2], same: [true, false], numFolds: 2 }, failure('CIRCLET_EVALUATION_INPUT', 'fold 0', 2, 1)],
    [{ distances: [1, 2], same: [true, false], numFolds: 2, far: 0 }, failure('CIRCLET_EVALUATION_INPUT', 'far', 0)],
  ])('refuses %j', (options, expected) => {
    expect(() => evaluateFoldVerification(options)).toThrow(expected);
  });
});

describe('pairDistances', () => {
  it('gives 2 − 2 cos of each pair', () => {
    const embeddings = flat([
      [3, 0],
      [0, 0.5],
      [-2, 0],
      [1, 1],
    ]);
    const result = pairDistances(embeddings, 2, [0, 0, 0, 1, 0, 2, 0, 3]);
    [0, 2, 4, 2 - Math.SQRT2].forEach((expected, pair) => expect(result[pair]).toBeCloseTo(expected, 6));
    expect(() => pairDistances(embeddings, 2, [0, 4])).toThrow(failure('CIRCLET_EVALUATION_INPUT', 'pair 0', 4));
  });
});

function split<T>(list: readonly T[], numFolds: number): T[][] {
  const folds: T[][] = [];
  let rest = [...list];
  for (let left = numFolds; left > 0; left -= 1) {
    const size = Math.ceil(rest.length / left);
    folds.push(rest.slice(0, size));
    rest = rest.slice(size);
  }
  return folds;
}
