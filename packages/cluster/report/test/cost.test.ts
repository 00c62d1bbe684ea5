import { describe, expect, it } from 'vitest';
import { costPerThousand, speedOf } from '../src/cost.ts';
import { runOf } from './support/run.ts';

const { work } = runOf('a');

describe('the cost of 1,000 images', () => {
  it('has worker seconds, CPU seconds and money', () => {
    // 5,000 images by two workers in 50 s.
    expect(costPerThousand(work, null)).toEqual({ workerSeconds: 20, processorSeconds: 18, money: null });
    expect(costPerThousand(work, 1.8).money).toBeCloseTo(0.01);
  });

  it('is unknown for a run without images', () => {
    expect(costPerThousand({ ...work, images: 0 }, 1)).toEqual({
      ...{ workerSeconds: null, processorSeconds: null, money: null },
    });
  });
});

describe('speed', () => {
  it("has a worker's FLOP/s as a fraction of its peak", () => {
    expect(speedOf(work)).toEqual({ imagesPerSecond: 100, flopsPerWorker: 4e10, shareOfLimit: 0.5 });
  });

  it('is unknown if the workers reported nothing', () => {
    const unknown = { ...work, flops: null, limitPerWorker: null };
    expect(speedOf(unknown)).toEqual({ imagesPerSecond: 100, flopsPerWorker: null, shareOfLimit: null });
    expect(speedOf({ ...work, limitPerWorker: null }).shareOfLimit).toBeNull();
  });
});
