import { describe, expect, it } from 'vitest';
import { calibrateThreshold, calibrateThresholdOnPairs, type LabelledEmbeddings } from '../src/index.ts';
import { chooseThreshold, type ScoredPair } from '../src/threshold/choose-threshold.ts';
import { forEachSampledPair } from '../src/threshold/sample-pairs.ts';

/** Noisy copies of one random centre for each class. */
function clusters(numClasses: number, perClass: number, noise: number, seed = 1): LabelledEmbeddings {
  const dimension = 8;
  let state = seed;
  const random = (): number => (state = (state * 48_271) % 2_147_483_647) / 2_147_483_647 - 0.5;
  const centres = Array.from({ length: numClasses * dimension }, random);
  const labels = Array.from({ length: numClasses * perClass }, (_, row) => row % numClasses);
  const values = labels.flatMap((label) =>
    centres.slice(label * dimension, (label + 1) * dimension).map((value) => value + noise * random()),
  );
  return { embeddings: Float32Array.from(values), dimension, labels };
}

function errorRates({ embeddings, dimension, labels }: LabelledEmbeddings, threshold: number): [number, number] {
  const rows = Array.from(labels, (_, row) => [...embeddings.subarray(row * dimension, (row + 1) * dimension)]);
  const units = rows.map((row) => row.map((value) => value / Math.hypot(...row)));
  const [wrong, all] = [
    { true: 0, false: 0 },
    { true: 0, false: 0 },
  ];
  units.forEach((a, i) =>
    units.slice(0, i).forEach((b, j) => {
      const isSame = labels[i] === labels[j];
      all[`${isSame}`]++;
      if (a.reduce((sum, value, d) => sum + value * (b[d] as number), 0) >= threshold !== isSame) wrong[`${isSame}`]++;
    }),
  );
  return [wrong.false / all.false, wrong.true / all.true];
}

describe('calibrateThreshold', () => {
  it('balances both errors, and predicts them on other classes', () => {
    const set = clusters(40, 6, 0.7);
    const threshold = calibrateThreshold(set)!;
    expect(threshold).toMatchObject({ samePairs: 600, differentPairs: 28_080, crossValidated: true, warnings: [] });
    const [far, frr] = errorRates(set, threshold.value);
    expect(Math.abs(far - frr)).toBeLessThan(0.002);
    const [newFar, newFrr] = errorRates(clusters(40, 6, 0.7, 99), threshold.value);
    expect(Math.abs(threshold.falseAcceptRate - newFar)).toBeLessThan(0.03);
    expect(Math.abs(threshold.falseRejectRate - newFrr)).toBeLessThan(0.05);
    expect(threshold.stricter.map((point) => point.targetFalseAcceptRate)).toEqual([1e-2, 1e-3]);
    for (const { value, targetFalseAcceptRate: target } of threshold.stricter) {
      expect(errorRates(set, value)[0]).toBe(Math.floor(target * 28_080) / 28_080);
    }
  });

  it('warns when there are too few pairs and classes to cross-validate', () => {
    const threshold = calibrateThreshold(clusters(3, 3, 0.1));
    expect(threshold).toMatchObject({ samePairs: 9, differentPairs: 27, crossValidated: false, stricter: [] });
    expect(threshold?.warnings).toHaveLength(3);
  });

  it('has no result without same pairs or without different pairs', () => {
    expect(calibrateThreshold(clusters(5, 1, 0.1))).toBeNull();
    expect(calibrateThreshold(clusters(1, 5, 0.1))).toBeNull();
  });

  it('leaves out the same pairs that a protocol forbids', () => {
    const isSamePairValid = (first: number, second: number): boolean => first < 5 !== second < 5;
    expect(calibrateThreshold({ ...clusters(5, 3, 0.1), isSamePairValid })?.samePairs).toBe(10);
  });

  it('admits that it cannot separate collapsed embeddings', () => {
    const threshold = calibrateThreshold({ ...clusters(6, 3, 0), embeddings: new Float32Array(18 * 8).fill(1) })!;
    expect(threshold.falseAcceptRate + threshold.falseRejectRate).toBe(1);
  });
});

it('does not let a pair choose the threshold that judges it', () => {
  const fold = (folds: number, same: number, different: number): ScoredPair[] => [
    { similarity: same, isSame: true, folds },
    { similarity: different, isSame: false, folds },
  ];
  // 0.5 separates all pairs, but the first fold alone would choose 0.3 and the second 0.7.
  expect(chooseThreshold([...fold(1, 0.6, 0), ...fold(2, 1, 0.4)])).toMatchObject({
    value: 0.5,
    falseAcceptRate: 0.5,
    falseRejectRate: 0.5,
  });
});

it('calibrates on the listed pairs only', () => {
  const same = Array.from({ length: 20 }, (_, at) => at % 2);
  const pairs = same.flatMap((isSame, at) => [at, isSame === 1 ? at + 20 : (at + 1) % 20]);
  expect(calibrateThresholdOnPairs({ ...clusters(20, 2, 0.01), pairs, same })).toMatchObject({
    samePairs: 10,
    differentPairs: 10,
    falseRejectRate: 0,
    crossValidated: true,
  });
});

it('samples a bounded number of distinct pairs from all over a large set', () => {
  const labels = Int32Array.from({ length: 20_000 }, (_, row) => row % 1_000);
  const [seen, sameClasses] = [new Set<number>(), new Set<number | undefined>()];
  forEachSampledPair(labels, (first, second) => {
    seen.add(Math.min(first, second) * labels.length + Math.max(first, second));
    if (labels[first] === labels[second]) sameClasses.add(labels[first]);
  });
  expect([seen.size, sameClasses.size]).toEqual([300_000, 1_000]);
});
