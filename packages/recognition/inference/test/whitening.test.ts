import type { SimilarityBlock } from '@circlet/evaluation';
import { expect, it } from 'vitest';
import { classScatter, whitening } from '../src/whitening.ts';

const D = 4;
const LABELS = ['a', 'b', 'a', 'c', 'b', 'a', 'c', 'b', 'd'];
const FEATURES = Float32Array.from({ length: LABELS.length * D }, (_, at) => 1 + Math.sin(at * at));

const rowsOf = (values: Float32Array, length: number): number[][] =>
  Array.from({ length: values.length / length }, (_, row) => [...values.subarray(row * length, (row + 1) * length)]);
const dot = (a: readonly number[], b: readonly number[]): number =>
  a.reduce((sum, value, at) => sum + value * b[at]!, 0);
const unit = (row: readonly number[]): number[] => row.map((value) => value / Math.hypot(...row));
const multiply: SimilarityBlock = (first, second, length) =>
  Promise.resolve(
    Float32Array.from(rowsOf(first, length).flatMap((a) => rowsOf(second, length).map((b) => dot(a, b)))),
  );

// These are the cosines of the first row with the next three, from whitening by numpy.linalg.eigh.
it.each([
  [0.9, [0.573286, 0.243631, -0.908257]],
  [0.15, [0.316904, 0.320073, -0.845923]],
])('gives the cosines of whitening by eigenvectors, with the shrinkage %d', async (shrinkage, expected) => {
  const { matrix_DD, bias_D } = (await whitening(await classScatter(FEATURES, LABELS, multiply), shrinkage))!;
  const [first, ...others] = rowsOf(FEATURES, D).map((row) =>
    unit(
      [...bias_D].map(
        (bias, column) =>
          bias +
          dot(
            unit(row),
            rowsOf(matrix_DD, D).map((line) => line[column]!),
          ),
      ),
    ),
  );
  expect(others.slice(0, 3).map((row) => dot(first!, row))).toEqual(
    expected.map((value): unknown => expect.closeTo(value, 4)),
  );
});

it.each([
  ['no class has two images', FEATURES, LABELS.map((_, at) => String(at))],
  ['a feature is not finite', FEATURES.with(5, NaN), LABELS],
])('gives no whitening if %s', async (_, features, labels) => {
  expect(await whitening(await classScatter(features, labels, multiply), 0.5)).toBeNull();
});
