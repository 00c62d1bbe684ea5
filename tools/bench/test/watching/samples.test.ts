import { describe, expect, it } from 'vitest';
import { type Sample, usageIn } from '../../src/watching/samples.ts';

/** A process that uses so many milliseconds a second, told each second. */
function process(program: string, processorMs: number, threadMs: number, workMs = 1): Sample[] {
  return Array.from({ length: 21 }, (_, second) => ({
    ...{ program, atMs: 1_000 * second, processorMs: processorMs * second, threadMs: threadMs * second },
    ...{ workMs: workMs * second, delayMs: second },
  }));
}

describe('usageIn', () => {
  const processes = [process('coordinator', 10, 8), process('worker', 900, 60), process('worker', 800, 40)];
  const stepsMs = Array.from({ length: 40 }, (_, step) => 500 * step + 1);

  it('counts the coordinator per second and the workers per step', () => {
    const windows = [
      { beginMs: 0, endMs: 4_000 },
      { beginMs: 10_000, endMs: 14_000 },
    ];
    const { coordinator, workerThreads, all } = usageIn(processes, stepsMs, windows);
    expect(coordinator).toBeCloseTo(0.01);
    // Two steps a second.
    expect(workerThreads).toBeCloseTo(0.05);
    expect(all).toBeCloseTo(1.71 / 2);
  });

  it('ignores event loop iterations from before a window', () => {
    const { works, delays } = usageIn(processes, stepsMs, [{ beginMs: 5_000, endMs: 8_000 }]);
    expect([works, delays]).toEqual([
      [6, 7, 8],
      [6, 7, 8],
    ]);
  });
});
