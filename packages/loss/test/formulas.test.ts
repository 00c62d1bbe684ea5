// These tests reach the branches and options that a random batch with default options does not. Each formula is written
// out in float64 for one small case, and its gradient comes from central differences.
import * as tf from '@tensorflow/tfjs';
import { describe, expect, it } from 'vitest';
import * as losses from '../src/index.ts';
import { atDegrees } from './golden/case.ts';
import { deviation, evaluate, float2D, gaussianRows, type Loss } from './support/tensors.ts';

type Rows = number[][];

const sum = (values: readonly number[]): number => values.reduce((total, value) => total + value, 0);
const dot = (a: number[], b: number[]): number => sum(a.map((value, d) => value * b[d]!));
const cosine = (a: number[], b: number[]): number => dot(a, b) / Math.hypot(...a) / Math.hypot(...b);
const distance = (a: number[], b: number[]): number => Math.sqrt(2 - 2 * cosine(a, b));
const log1pSumExp = (...values: number[]): number => Math.log1p(sum(values.map(Math.exp)));
const relu = (value: number): number => Math.max(0, value);

interface Case {
  readonly loss: Loss;
  readonly rows: Rows;
  readonly labels: number[];
  /** Its arguments are the rows. */
  readonly formula: (...rows: never[]) => number;
}

/** The logits of one sample, whose class is the first. */
const ofLogits = (loss: Loss, logits: number[], formula: (...logits: number[]) => number): Case => ({
  loss,
  rows: [logits],
  labels: [0],
  formula: (row: number[]) => formula(...row),
});

/** Samples a and b are of one class, and n is of another. Only a and b have a positive. */
const ofTriple = (loss: Loss, degrees: number[], formula: (a: number[], b: number[], n: number[]) => number): Case => ({
  loss,
  rows: atDegrees(degrees),
  labels: [0, 0, 1],
  formula,
});

const CASES: Record<string, Case> = {
  // InsightFace's ArcFace uses cos θ − m sin m where θ + m exceeds π.
  'ArcFace beyond π': ofLogits(losses.arcFaceLoss({ gamma: 2 }), [-0.9, 0.1], (own, other) =>
    log1pSumExp(2 * (other - (own - 0.5 * Math.sin(0.5)))),
  ),
  'ArcFace just before π': ofLogits(losses.arcFaceLoss({ gamma: 2 }), [-0.85, 0.1], (own, other) =>
    log1pSumExp(2 * (other - Math.cos(Math.acos(own) + 0.5))),
  ),
  'AM-Softmax with a margin of 1': ofLogits(losses.amSoftmaxLoss({ gamma: 2, margin: 1 }), [0.7, 0.1], (own, other) =>
    log1pSumExp(2 * (other - own + 1)),
  ),
  'Circle loss with a scale below 1': ofLogits(
    losses.classCircleLoss({ gamma: 0.5, margin: 0.25, detach: false }),
    [0.3, 0.6],
    (own, other) => log1pSumExp(0.5 * ((other + 0.25) * (other - 0.25) - (1.25 - own) * (own - 0.75))),
  ),
  'Proxy-NCA with a scale': ofLogits(losses.proxyNcaLoss({ scale: 3 }), [0.7, 0.1], (own, other) => 6 * (other - own)),
  'Proxy Anchor with one class in the batch': ofLogits(
    losses.proxyAnchorLoss({ alpha: 2 }),
    [0.3, 0.6],
    (own, other) => log1pSumExp(-2 * (own - 0.1)) + log1pSumExp(2 * (other + 0.1)) / 2,
  ),
  'sub-centers that tie, and share the gradient': ofLogits(
    losses.subCenterArcFaceLoss({ gamma: 2, margin: 0, centers: 2 }),
    [0.5, 0.5, 0.25, 0],
    (first, second, other) => log1pSumExp(2 * (other - (first + second) / 2)),
  ),
  'softmax of a zero embedding, which counts': {
    loss: (x, y) => losses.classHead(losses.softmaxLoss())(x, tf.eye(2), y),
    rows: [[0, 0]],
    labels: [0],
    formula: ([own, other]: number[]) => log1pSumExp(other! - own!),
  },
  'contrastive loss with one negative': ofTriple(losses.contrastiveLoss(), [0, 50, 20], (a, b, n) => {
    const pushes = sum([a, b].map((x) => relu(1 - distance(x, n)) ** 2));
    return (2 * distance(a, b) ** 2 + pushes + pushes / 2) / 2 / 3;
  }),
  'HDC with one hard pair': ofTriple(
    losses.hdcLoss({ hardShares: [1] }),
    [0, 50, 180],
    (a, b) => distance(a, b) ** 2 / 2,
  ),
  'semi-hard triplets with one positive': ofTriple(
    losses.tripletLoss({ mining: 'semi-hard', margin: 1 }),
    [0, 50, 20],
    (a, b, n) => sum([a, b].map((x) => distance(a, b) - distance(x, n) + 1)) / 2,
  ),
  'lifted structure with one pair beyond the margin': {
    loss: losses.liftedStructureLoss({ margin: 0.1 }),
    rows: atDegrees([0, 5, 130, 230]),
    labels: [0, 0, 1, 1],
    formula: (a: number[], b: number[], c: number[], d: number[]) => {
      const across = Math.log(sum([a, b].flatMap((x) => [c, d].map((y) => Math.exp(0.1 - distance(x, y))))));
      return (relu(across + distance(a, b)) ** 2 + relu(across + distance(c, d)) ** 2) / 2 / 2;
    },
  },
  // For a, the negative lies more than ε below the positive, so the miner drops both of its pairs.
  "multi-similarity loss's miner": ofTriple(
    losses.multiSimilarityLoss({ beta: 4 }),
    [0, 40, 52],
    (a, b, n) => (log1pSumExp(-2 * (cosine(a, b) - 0.5)) / 2 + log1pSumExp(4 * (cosine(b, n) - 0.5)) / 4) / 2,
  ),
};

it.each(Object.entries(CASES))('has the value and the gradient of its formula: %s', (_name, one) => {
  const { loss, rows, labels } = one;
  const formula = (at: Rows): number => (one.formula as (...rows: Rows) => number)(...at);
  const moved = (i: number, d: number, step: number) => formula(rows.with(i, rows[i]!.with(d, rows[i]![d]! + step)));
  const gradient = rows.flatMap((row, i) => row.map((_, d) => (moved(i, d, 1e-6) - moved(i, d, -1e-6)) / 2e-6));
  const got = evaluate(loss, rows, labels);
  expect(deviation([got.loss], [formula(rows)])).toBeLessThan(1e-5);
  expect(deviation(got.gradient, gradient)).toBeLessThan(1e-4);
});

it('counts an anchor of a loss of parts if any of its parts is valid', () => {
  const [whole, broken] = [atDegrees([0, 50, 20, 90]), [[0, 0], ...atDegrees([10, 70, 30])]];
  const [loss, labels] = [losses.contrastiveLoss(), [0, 0, 1, 1]];
  const rows = whole.map((row, index) => [...row, ...broken[index]!]);
  const got = evaluate(losses.pairLossOfParts(loss, { of: 2 }), rows, labels);
  expect(got.loss).toBeCloseTo(sum([whole, broken].flatMap((part) => evaluate(loss, part, labels).losses)) / 2 / 4, 6);
  expect(got.statistics).toMatchObject({ validAnchors: 4, zeroVectors: 1 });
});

/** These are the defaults that the README and the docstrings state. */
const DEFAULTS = {
  abeLoss: { learners: 8, margin: 1, divergenceMargin: 1, divergenceWeight: 1 },
  bierLoss: { learners: [3, 5, 8], scale: 2, threshold: 0.5, negativeCost: 25, shrinkage: 0.06 },
  circleLoss: { gamma: 80, margin: 0.4 },
  contrastiveLoss: { margin: 1, normalize: true, squared: false },
  hdcLoss: { hardShares: [1, 0.5, 0.2], margin: 1, negativeWeight: 10 },
  liftedStructureLoss: { margin: 1, normalize: true },
  multiSimilarityLoss: { alpha: 2, beta: 50, base: 0.5, epsilon: 0.1 },
  nPairLoss: { normWeight: 0.002, normalize: false },
  tripletLoss: { mining: 'hard', margin: 0.3, normalize: true },
  unifiedLoss: { gamma: 80, margin: 0.35, reduction: 'anchor-mean' },
} as const;

describe.each(Object.entries(DEFAULTS))('%s', (name, defaults) => {
  const create = losses[name as keyof typeof DEFAULTS] as (options?: object) => losses.PairLevelLoss;
  const labels = [0, 0, 0, 1, 1, 1, 2, 2, 2];
  /** Every slice of these 48 dimensions shows the same points, so that losses of parts see them too. */
  const inAllParts = (degrees: number[]): Rows => atDegrees(degrees).map((row) => Array<number[]>(24).fill(row).flat());

  it('has the documented defaults', () => {
    const noise = gaussianRows(9, 48, 1);
    const rows = inAllParts([0, 15, 40, 30, 55, 70, 85, 100, 125]).map((row, i) =>
      row.map((value, d) => value + 0.2 * noise[i]![d]!),
    );
    const lossOf = (options?: object) => tf.tidy(() => create(options)(float2D(rows), labels).losses_B.arraySync());
    expect(lossOf()).toEqual(lossOf(defaults));
  });

  it('reports all negatives as past the boundary if the classes are far apart, and none if they coincide', () => {
    const pastBoundary = (degrees: number[]) =>
      tf.tidy(() => create()(float2D(inAllParts(degrees)), labels).statistics.pastBoundary.arraySync());
    expect(pastBoundary([0, 1, 2, 120, 121, 122, 240, 241, 242])).toBe(1);
    expect(pastBoundary([0, 8, 8, 0, 8, 8, 0, 8, 8])).toBe(0);
  });
});

it.each([
  ['pair-level', losses.circleLoss()],
  ['softmax', losses.arcFaceLoss()],
  ['Proxy Anchor', losses.proxyAnchorLoss()],
] as const)('gives the statistics of a %s loss no gradient', (_name, loss) => {
  const withStatistics: Loss = (x, y) => {
    const result = loss(x, y);
    const { meanPositive, meanNegative } = result.statistics;
    return {
      ...result,
      loss: tf.addN([result.loss, meanPositive, meanNegative, tf.sum<tf.Scalar>(result.sample_2RK)]),
    };
  };
  const [rows, labels] = [atDegrees([10, 50, 20, 80]), [0, 0, 1, 1]];
  expect(evaluate(withStatistics, rows, labels).gradient).toEqual(evaluate(loss, rows, labels).gradient);
});

it("has Proxy Anchor's statistics", () => {
  const logits = [
    [0.8, -0.3, 0],
    [-0.2, 0.4, -0.4],
  ];
  const { meanPositive, meanNegative, pastBoundary } = evaluate(losses.proxyAnchorLoss(), logits, [0, 1]).statistics;
  expect(deviation([meanPositive!, meanNegative!, pastBoundary!], [0.6, -0.225, 0.75])).toBeLessThan(1e-6);
});
