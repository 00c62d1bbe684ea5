import * as fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import { planBuckets } from '../src/plan/buckets.ts';

const parameter = (name: string, length: number) => ({ name, shape: [length] });

describe('buckets', () => {
  it('are in backward order, with a small first one', () => {
    const parameters = [100, 100, 100, 100, 100].map((length, i) => parameter(`p${i}`, length));
    expect(planBuckets(parameters, 400, 800)).toEqual([[4], [3, 2], [1, 0]]);
  });

  it('hold a parameter larger than a bucket, and a last one that is not full', () => {
    expect(planBuckets([parameter('a', 1), parameter('b', 1000), parameter('c', 1)], 4, 8)).toEqual([[2], [1], [0]]);
  });

  it('shrink towards the first layers, whose last bucket has one parameter or fits the smallest tail', async () => {
    const sizeOf = (lengths: number[], bucket: number[]) => 4 * bucket.reduce((sum, i) => sum + lengths[i]!, 0);
    await fc.assert(
      fc.property(fc.array(fc.nat(1000), { minLength: 1 }), fc.nat(4000), (lengths, tail) => {
        const parameters = lengths.map((length, i) => parameter(`p${i}`, length));
        const buckets = planBuckets(parameters, 10_000, 50_000, [8 * tail, tail]);
        expect(buckets.flat()).toEqual(lengths.map((_, i) => i).reverse());
        if (buckets.at(-1)!.length > 1) expect(sizeOf(lengths, buckets.at(-1)!)).toBeLessThanOrEqual(tail);
      }),
    );
    const equal = Array.from({ length: 7 }, (_, i) => parameter(`p${i}`, 100));
    expect(planBuckets(equal, 400, 4000, [1200, 400])).toEqual([[6], [5, 4, 3], [2, 1], [0]]);
  });

  it('are empty without parameters', () => {
    expect(planBuckets([], 4, 8)).toEqual([]);
  });

  it('hold every parameter once, in backward order', async () => {
    await fc.assert(
      fc.property(fc.array(fc.nat(1000)), fc.nat(1000), fc.nat(1000), (lengths, first, rest) => {
        const buckets = planBuckets(
          lengths.map((length, i) => parameter(`p${i}`, length)),
          first,
          rest,
        );
        expect(buckets.flat()).toEqual(lengths.map((_, i) => i).reverse());
        buckets.forEach((bucket) => expect(bucket.length).toBeGreaterThan(0));
      }),
    );
  });
});
