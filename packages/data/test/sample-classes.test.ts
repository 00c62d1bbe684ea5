import { expect, it } from 'vitest';
import { type ImageDataset, sampleClasses } from '../src/index.ts';

function sampledSizes(sizes: readonly number[], maxImages: number): number[] {
  const items = sizes.flatMap((size, classIndex) => Array.from({ length: size }, () => ({ classIndex })));
  const sample = sampleClasses({ classes: sizes.map(String), items } as unknown as ImageDataset, maxImages, 1);
  expect([...sample]).toEqual([...new Set(sample)].sort((a, b) => a - b));
  return sizes.map((_, index) => sample.filter((item) => items[item]?.classIndex === index).length);
}

it('takes all images if they fit, and otherwise fewer of the large classes', () => {
  expect(sampledSizes([3, 50, 20], 73)).toEqual([3, 50, 20]);
  expect(sampledSizes([3, 50, 20], 24)).toEqual([3, 10, 10]);
});

it('leaves out classes rather than their positive pairs', () => {
  const sizes = sampledSizes(new Array<number>(100).fill(10), 20);
  expect(sizes.filter((size) => size > 0)).toEqual([6, 6, 6]);
});
