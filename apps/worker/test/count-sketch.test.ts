import { expect, it } from 'vitest';
import { countSketch } from '../src/probe/count-sketch.ts';

it.each<[string, (index: number) => number]>([
  ['a constant', () => 1],
  ['a wave', Math.sin],
  ['one channel of 128', (index) => Number(index % 128 === 5)],
  ['only the last value', (index) => Number(index === 49_999)],
])('keeps the norm of %s, and adds up over shards', async (_what, valueAt) => {
  const values = Float32Array.from({ length: 50_000 }, (_, index) => valueAt(index));
  const sums = await countSketch(values);
  expect(Math.abs(Math.hypot(...sums) / Math.hypot(...values) - 1)).toBeLessThan(0.2);
  const [first, second] = [await countSketch(values.subarray(0, 777)), await countSketch(values.subarray(777), 777)];
  sums.forEach((sum, at) => expect((first[at] as number) + (second[at] as number)).toBeCloseTo(sum, 6));
});
