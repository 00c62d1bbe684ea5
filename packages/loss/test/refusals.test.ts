import { failure, naming, type Named } from '@circlet/testing/matchers';
import * as tf from '@tensorflow/tfjs-core';
import '@tensorflow/tfjs';
import { describe, expect, it } from 'vitest';
import {
  amSoftmaxLoss,
  arcFaceLoss,
  assertLabels,
  circleLoss,
  classCircleLoss,
  classLogits,
  contrastiveLoss,
  normFaceLoss,
  shardedClassHead,
  softmaxLoss,
  tripletLoss,
  unifiedLoss,
} from '../src/index.ts';

const five = { gamma: 1, optimumPositive: 1, optimumNegative: 0, deltaPositive: 1, deltaNegative: 0 };

describe('options', () => {
  it.each<[string, () => unknown, string]>([
    ['γ of 0', () => circleLoss({ gamma: 0, margin: 0.4 }), naming('circle', 'gamma', 0)],
    [
      'all problems at once',
      () => classCircleLoss({ gamma: -1, margin: Number.NaN }),
      naming('gamma', -1, 'margin', 'NaN'),
    ],
    ['both forms', () => circleLoss({ ...five, margin: 0.4 }), naming('margin', 'five-parameter')],
    [
      'an optimum that is no number',
      () => circleLoss({ optimumNegative: Number.NaN }),
      naming('optimumNegative', 'NaN'),
    ],
    [
      'unknown reduction',
      () => circleLoss({ gamma: 1, margin: 0, reduction: 'sum' as never }),
      naming('anchor-mean', 'pooled-triangle', 'sum'),
    ],
    ['unified γ', () => unifiedLoss({ gamma: Infinity }), naming('unified', 'gamma', 'Infinity')],
    ['label smoothing of 1', () => softmaxLoss({ labelSmoothing: 1 }), naming('labelSmoothing', 1)],
    ['NormFace γ', () => normFaceLoss({ gamma: '64' as never }), naming('norm-face', 'gamma', 64)],
    ['AM-Softmax margin', () => amSoftmaxLoss({ margin: Number.NaN }), naming('am-softmax', 'margin', 'NaN')],
    ['ArcFace margin past π/2', () => arcFaceLoss({ margin: 2 }), naming('margin', 2)],
    ['unknown mining', () => tripletLoss({ mining: 'easy' as never }), naming('mining', 'semi-hard', 'easy')],
    ['contrastive margin of 0', () => contrastiveLoss({ margin: 0 }), naming('contrastive', 'margin', 0)],
    [
      'a shard past the classes',
      () => shardedClassHead(softmaxLoss(), { firstClass: 4, numClasses: 4, gather: (row) => row }),
      naming('firstClass', 4),
    ],
  ])('refuses %s', (_name, make, message) => {
    expect(make).toThrow(failure({ code: 'CIRCLET_LOSS_OPTIONS', message }));
  });
});

describe('inputs', () => {
  const embeddings = tf.zeros<tf.Rank.R2>([4, 2]);
  const labels = tf.zeros<tf.Rank.R1>([4], 'int32');
  const cases: [string, tf.Tensor, tf.Tensor, 'labels' | 'matrix', Named[]][] = [
    [
      'labels [B, 1], which would broadcast to a loss of 0',
      embeddings,
      tf.zeros([4, 1], 'int32'),
      'labels',
      ['[4, 1]'],
    ],
    ['float labels', embeddings, tf.zeros([4]), 'labels', ['int32', 'float32']],
    ['a label too few', embeddings, tf.zeros([3], 'int32'), 'labels', [3, '[4, 2]']],
    ['a vector', tf.zeros([4]), labels, 'matrix', ['[4]']],
    ['an empty batch', tf.zeros([0, 2]), tf.zeros([0], 'int32'), 'matrix', ['[0, 2]']],
    ['integer embeddings', tf.zeros([4, 2], 'int32'), labels, 'matrix', ['float32', 'int32']],
  ];
  it.each(cases)('refuses %s', (_name, x, y, wrong, values) => {
    for (const loss of [circleLoss(), unifiedLoss(), tripletLoss(), contrastiveLoss()]) {
      const run = () => loss(x as tf.Tensor2D, y as tf.Tensor1D);
      const argument = wrong === 'matrix' ? 'embeddings' : wrong;
      expect(run).toThrow(failure({ code: 'CIRCLET_LOSS_INPUT', argument }, ...values));
    }
    for (const loss of [classCircleLoss(), softmaxLoss()]) {
      const run = () => loss(x as tf.Tensor2D, y as tf.Tensor1D);
      const argument = wrong === 'matrix' ? 'logits' : wrong;
      expect(run).toThrow(failure({ code: 'CIRCLET_LOSS_INPUT', argument }, ...values));
    }
  });

  it('rejects a nonzero mask that would broadcast over the batch', () => {
    const run = (shape: number[]) => () =>
      classCircleLoss()(embeddings, labels, tf.ones<tf.Rank.R1>(shape as [number]));
    expect(run([1])).toThrow(
      failure({ code: 'CIRCLET_LOSS_INPUT', argument: 'directed' }, 'class-circle', '[4]', '[1]'),
    );
    expect(run([4, 1])).toThrow(expect.objectContaining({ code: 'CIRCLET_LOSS_INPUT' }));
    expect(run([4])).not.toThrow();
  });

  it.each(['cosine', 'inner'] as const)('refuses class weights of another dimension: %s', (logits) => {
    expect(() => classLogits[logits](embeddings, tf.zeros([3, 5]))).toThrow(
      failure({ code: 'CIRCLET_LOSS_INPUT', argument: 'weights' }, 2, '[3, 5]'),
    );
  });
});

describe('assertLabels', () => {
  it('names the first label out of range and where it is', () => {
    expect(() => assertLabels(Int32Array.of(0, 4, 5, -1), 5)).toThrow(failure('CIRCLET_LOSS_INPUT', 4, 5, 2));
    expect(() => assertLabels([0.5], 5)).toThrow(failure('CIRCLET_LOSS_INPUT', 0.5, 0));
    expect(() => assertLabels([0, 4], 5)).not.toThrow();
  });
});
