import { failure } from '@circlet/testing/matchers';
import * as tf from '@tensorflow/tfjs-core';
import { beforeAll, describe, expect, it } from 'vitest';
import { conv2d, registerMissingGradients } from '../src/index.ts';
import { useBackend } from './support/backends.ts';
import { expectClose, expectGradient, numbers } from './support/numbers.ts';

describe('gradients that tfjs-core lacks', () => {
  beforeAll(async () => {
    await useBackend('cpu');
    registerMissingGradients();
    registerMissingGradients();
  });

  it.each<[string, (x: tf.Tensor, y: tf.Tensor) => tf.Tensor]>([
    ['topk', (x) => tf.topk(x, 2).values],
    ['gatherND, rows picked twice', (x) => tf.gatherND(x, tf.tensor2d([[0], [2], [0]], [3, 1], 'int32'))],
    ['scatterND', (x) => tf.scatterND(tf.tensor2d([[1], [0], [1], [4]], [4, 1], 'int32'), x, [5, 3])],
    ['flipLeftRight', (x) => tf.image.flipLeftRight(tf.reshape(x, [1, 4, 3, 1]))],
    ['einsum of two', (x, y) => tf.einsum('ij,kj->ik', x, y)],
    ['einsum with a batch label', (x, y) => tf.einsum('ij,ij->i', x, y)],
    ['einsum of one', (x) => tf.einsum('ij->ji', x)],
    ['where, with logic on comparisons', (x, y) => tf.where(tf.logicalOr(tf.greater(x, y), tf.less(x, -0.5)), x, y)],
    ['where, with broadcasting', (x, y) => tf.where(tf.lessEqual(tf.mean(x, 0), 0), x, tf.mean(y))],
    ['a float mask', (x) => tf.mul(x, tf.cast(tf.notEqual(x, tf.max(x, 1, true)), 'float32'))],
    ['computed indices', (x) => tf.gather(x, tf.add(tf.argMax(x, 1), tf.scalar(1, 'int32')))],
    ['matMul with broadcasting', (x, y) => tf.matMul(tf.reshape(x, [2, 2, 3]), y, false, true)],
    ['tile of rank 5', (x) => tf.tile(tf.reshape(x, [2, 1, 2, 1, 3]), [2, 3, 1, 1, 2])],
    ['stridedSlice', (x) => tf.stridedSlice(x, [1, 0], [4, 3], [2, 2])],
    ['stridedSlice, backwards', (x) => tf.stridedSlice(x, [-1, 2], [0, 0], [-3, -1], 0, 1)],
    ['stridedSlice, [..., None, 1]', (x) => tf.stridedSlice(x, [0, 0, 1], [0, 0, 2], [1, 1, 1], 0, 0, 1, 2, 4)],
    ['depthToSpace', (x, y) => tf.depthToSpace(tf.reshape<tf.Rank.R4>(tf.concat([x, y, y, x]), [1, 2, 3, 8]), 2)],
  ])('%s', (_name, f) => {
    const [x, y] = [numbers([4, 3], 1), numbers([4, 3], 2)];
    if (f.length === 2) {
      expectGradient((a, b) => f(a, b), [x, y]);
    } else {
      expectGradient((a) => f(a, y), [x]);
    }
  });

  it.each<[string, (x: tf.Tensor4D, filter: tf.Tensor4D) => tf.Tensor]>([
    ['conv2d', (x, filter) => tf.conv2d(x, filter, 1, 'same', 'NHWC', [2, 3])],
    ['depthwiseConv2d', (x, filter) => tf.depthwiseConv2d(x, filter, 1, 1, 'NHWC', 2)],
  ])('dilated %s', (_name, f) => {
    const inputs = [numbers([1, 5, 4, 2], 1), numbers([2, 2, 2, 2], 2)];
    expectGradient((x, filter) => f(x as tf.Tensor4D, filter as tf.Tensor4D), inputs);
  });

  it.each([1, 2, 'same', 'valid'] as const)('dilates like a filter with zeros in it, with padding %s', (padding) => {
    const [x, filter] = [numbers([2, 7, 6, 4], 1), numbers([2, 2, 2, 6], 2)] as [tf.Tensor4D, tf.Tensor4D];
    const spaced = tf.pad(tf.reshape(filter, [2, 1, 2, 1, 12]), [[0, 0], [0, 2], [0, 0], [0, 1], [0, 0]]); // prettier-ignore
    const withZeros = tf.slice4d(tf.reshape<tf.Rank.R4>(spaced, [6, 4, 2, 6]), [0, 0, 0, 0], [4, 3, 2, 6]);
    const options = { stride: 2, padding, groups: 2 };
    expectClose(conv2d(x, filter, { ...options, dilation: [3, 2] }), conv2d(x, withZeros, options), 1e-6);
  });

  it('keeps the infinite slope of a square root at 0 out of masks and of the branch that is not taken', () => {
    const safeRoot = (x: tf.Tensor) => tf.sqrt(tf.where(tf.greaterEqual(tf.sqrt(x), 1), x, tf.zerosLike(x)));
    expectClose(tf.grad(safeRoot)(tf.tensor1d([0, 0.25, 4])), [0, 0, 0.25], 0);
  });

  it('refuses an einsum it cannot differentiate', () => {
    expect(() => tf.grad((x) => tf.sum(tf.einsum('ij->i', x)))(numbers([3, 3], 1))).toThrow(
      failure({ name: 'Error' }, 'Einsum', 'ij->i'),
    );
  });
});
