import { expect, it } from 'vitest';
import { calibrate, type CalibrationDependencies } from '../src/plan/calibrate.ts';

/** The all-reduce lasts long enough at once, so its segments keep their first size. */
const SEGMENT_BYTES = 524_288;

/** Calibrates two hosts on a clock that only their ops advance. Each of the ring's two steps takes 40 ms. */
function calibrateWith(barrierMs: number) {
  let nowMs = 0;
  const group = {
    size: 2,
    barrier: () => Promise.resolve(void (nowMs += barrierMs)),
    allReduce: () => Promise.resolve(void (nowMs += 80)),
    allGather: (own: Uint8Array) => Promise.resolve(new Uint8Array(Buffer.concat([own, own]))),
  };
  const ignore = () => undefined;
  return calibrate({
    ...{ group, hosts: [[0], [1]], reducer: { add: ignore }, streams: [1] },
    ...{ usePlan: ignore, useStreams: ignore, nowMs: () => nowMs },
  } as unknown as CalibrationDependencies);
}

it("counts a ring step's time beyond the latency as that of its bytes", async () => {
  const { latencySeconds, secondsPerByte } = await calibrateWith(5);
  expect(latencySeconds).toBeCloseTo(0.005, 9);
  expect(secondsPerByte * SEGMENT_BYTES).toBeCloseTo(0.035, 9);
});

it.each([45, 300])('finds a finite bandwidth if a busy CPU delays every barrier to %d ms', async (barrierMs) => {
  const { latencySeconds, secondsPerByte } = await calibrateWith(barrierMs);
  expect(secondsPerByte).toBeGreaterThan(0);
  expect(latencySeconds + secondsPerByte * SEGMENT_BYTES).toBeCloseTo(0.04, 9);
});
