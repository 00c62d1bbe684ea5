import { failure, naming } from '@circlet/testing/matchers';
import * as tf from '@tensorflow/tfjs-core';
import '@tensorflow/tfjs';
import { describe, expect, it } from 'vitest';
import {
  circleLoss,
  classCircleLoss,
  classHead,
  type ClassShard,
  pairLossOfParts,
  type PairLevelLoss,
  shardedClassHead,
  softmaxLoss,
  subCenterArcFaceLoss,
  tripletLoss,
} from '../src/index.ts';
import { centralDifferences, circle, cosines, five, type Matrix } from './support/naive-circle.ts';
import { deviation, evaluate, float2D, gaussianRows } from './support/tensors.ts';
import { recordWarnings } from './support/warnings.ts';

const warnings = recordWarnings();

const C = 5;
const weights = gaussianRows(C, 4, 1);
const labels = [0, 4, 2, 2];
/** Each lies near its class's weights, so that some of its negatives are past the boundary. */
const embeddings = gaussianRows(labels.length, 4, 2).map((row, k) =>
  row.map((value, axis) => Math.fround(0.8 * value + weights[labels[k]!]![axis]!)),
);
const [OPTIONS, p] = [{ gamma: 8, margin: 0.4 }, five(8, 0.4)];

/** Returns s_p and the s_n of each sample, in plain doubles. */
function similaritiesOf(rows: Matrix) {
  return labels.map((label, k) => {
    const toClasses = cosines([rows[k]!, ...weights])[0]!.slice(1);
    return { sps: [toClasses[label]!], sns: toClasses.toSpliced(label, 1) };
  });
}

const mean = (values: readonly number[]): number => values.reduce((sum, value) => sum + value, 0) / values.length;

/** Eq. 6 over the classes, with the weights α frozen. */
function formula(rows: Matrix): number {
  const frozen = similaritiesOf(embeddings);
  return mean(similaritiesOf(rows).map(({ sps, sns }, k) => circle(p, sps, sns, frozen[k])));
}

/**
 * Evaluates a head whose ranks hold two and three classes, and which has only an all-reduce. The ranks take turns: each uses
 * what the other has sent in the round before, so the maxima are right from the second round on, and the sums in the third.
 */
function onTwoRanks(rows: Matrix, given: readonly number[]) {
  const sent: Record<string, number[]>[] = [{}, {}];
  const onRank = (rank: number) => {
    const allReduce: ClassShard['allReduce'] = (values, operation) => {
      sent[rank]![operation] = values.arraySync();
      const other = sent[1 - rank]![operation] ?? values;
      return { sum: tf.add, max: tf.maximum }[operation]<tf.Tensor1D>(values, other);
    };
    const shard = { firstClass: 2 * rank, numClasses: C, gather: expect.unreachable as never, allReduce };
    const own = rank === 0 ? weights.slice(0, 2) : weights.slice(2);
    return evaluate((x, y) => shardedClassHead(classCircleLoss(OPTIONS), shard)(x, float2D(own), y), rows, given);
  };
  return [0, 1, 0, 1, 0, 1].map(onRank).slice(-2);
}

describe.each([
  [
    'on one rank',
    (rows: Matrix, given: readonly number[]) => [
      evaluate((x, y) => classHead(classCircleLoss(OPTIONS))(x, float2D(weights), y), rows, given),
    ],
  ],
  ['on two ranks', onTwoRanks],
])('class-level Circle loss %s', (_where, run) => {
  it("has the paper's value, gradient and statistics, without the samples that have no class or no direction", () => {
    const ranks = run([...embeddings, [1, 2, 3, 4], [0, 0, 0, 0]], [...labels, C, 1]);
    const all = similaritiesOf(embeddings);
    const past = mean(all.flatMap(({ sps, sns }) => sns.map((sn) => Number(circle(p, sps, [sn]) < Math.LN2))));
    expect(past * (1 - past)).toBeGreaterThan(0);
    for (const { loss, valid, statistics } of ranks) {
      expect(loss).toBeCloseTo(formula(embeddings), 5);
      expect(valid).toEqual([1, 1, 1, 1, 0, 0]);
      expect(statistics).toEqual({
        meanPositive: expect.closeTo(mean(all.flatMap(({ sps }) => sps)), 5) as number,
        meanNegative: expect.closeTo(mean(all.flatMap(({ sns }) => sns)), 5) as number,
        pastBoundary: expect.closeTo(past, 5) as number,
        validAnchors: 4,
        zeroVectors: 1,
      });
    }
    const gradient = ranks[0]!.gradient.map((_, k) => ranks.reduce((sum, rank) => sum + rank.gradient[k]!, 0));
    const expected = [...centralDifferences(formula, embeddings), ...Array<number>(8).fill(0)];
    expect(deviation(gradient, expected)).toBeLessThan(1e-5);
  });
});

describe('a class head', () => {
  it('keeps a zero embedding if its logits are inner products, as CrossEntropyLoss does', () => {
    const { loss } = evaluate((x, y) => classHead(softmaxLoss())(x, float2D(weights), y), [[0, 0, 0, 0]], [1]);
    expect(loss).toBeCloseTo(Math.log(C), 5);
  });

  it('warns of logits beyond ±1 only if its loss needs cosines', () => {
    evaluate(softmaxLoss(), [[3, -2]], [0]);
    expect(warnings).toEqual([]);
    evaluate(classCircleLoss(), [[3, -2]], [0]);
    expect(warnings).toEqual([naming('class-circle', 'not cosines')]);
  });

  it('refuses logits that do not have all sub-centers of each class', () => {
    expect(() => evaluate(subCenterArcFaceLoss({ centers: 2 }), [[0.1, 0.2, 0.3]], [0])).toThrow(
      failure({ code: 'CIRCLET_LOSS_INPUT', argument: 'logits' }, 2, 3),
    );
  });

  it.each([
    [-1, 4],
    [0.5, 4],
    [0, 4.5],
    [5, 4],
  ])('refuses a shard that begins at class %d of %d', (firstClass, numClasses) => {
    expect(() => shardedClassHead(classCircleLoss(), { firstClass, numClasses, gather: (row) => row })).toThrow(
      failure('CIRCLET_LOSS_OPTIONS', firstClass, numClasses),
    );
  });

  it('warns of a misspelt all-reduce, without which it would gather', () => {
    const shard = { firstClass: 0, numClasses: 2, gather: (row: tf.Tensor2D) => row, allreduce: () => undefined };
    shardedClassHead(classCircleLoss(), shard);
    expect(warnings).toEqual([naming('shardedClassHead', '"allreduce"', '"allReduce"')]);
  });
});

it.each([
  [classCircleLoss(), { kind: 'class', name: 'class-circle', logits: 'cosine', weightsPerClass: 1 }],
  [circleLoss(), { kind: 'pair', name: 'circle', acceptsMemory: true, isPooled: false }],
  [circleLoss({ reduction: 'pooled' }), { isPooled: true }],
  [circleLoss({ reduction: 'pooled-triangle' }), { isPooled: true }],
])('Circle loss tells a trainer what it needs, and whether batches can be combined: %$', (loss, properties) => {
  expect({ ...loss, name: loss.name }).toMatchObject(properties);
});

it.each([
  ['pooled Circle loss', circleLoss({ reduction: 'pooled' }), { acceptsMemory: true, isPooled: true }],
  ['the triplet loss', tripletLoss(), { acceptsMemory: true, isPooled: false }],
  ["a user's loss of two arguments", (_x: 0, _y: 0) => 0, { acceptsMemory: false, isPooled: false }],
  ["a user's loss of three", (_x: 0, _y: 0, _memory: 0) => 0, { acceptsMemory: true, isPooled: false }],
])('a loss of parts takes a memory, and is pooled, like the loss that it wraps: %s', (_what, loss, properties) => {
  expect({ ...pairLossOfParts(loss as PairLevelLoss, { of: 2 }) }).toMatchObject(properties);
});
