import { expect, it } from 'vitest';
import { calibrate, type CalibrationDependencies } from '../src/plan/calibrate.ts';
import { scalarReducer } from '../src/reducer.ts';
import { hostsOf, type Hosts } from '../src/topology.ts';

/** The all-reduce lasts long enough at once, so its segments keep their first size. */
const SEGMENT_BYTES = 524_288;

type StubGroup = CalibrationDependencies['group'];

function calibrateStub(group: StubGroup, hosts: Hosts, nowMs: () => number) {
  const ignore = () => undefined;
  return calibrate({ group, hosts, reducer: scalarReducer, usePlan: ignore, useStreams: ignore, streams: [1], nowMs });
}

/** Calibrates two hosts on a clock that only their ops advance. Each of the ring's two steps takes 40 ms. */
function calibrateWith(barrierMs: number) {
  let nowMs = 0;
  const group: StubGroup = {
    size: 2,
    barrier: () => Promise.resolve(void (nowMs += barrierMs)),
    allReduce: () => Promise.resolve(void (nowMs += 80)),
    allGather: (own) => Promise.resolve(own),
  };
  return calibrateStub(group, [[0], [1]], () => nowMs);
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

it.each([3, 100, 512, 1_024])('calibration allocates at most 32 MiB on each of %i ranks', async (size) => {
  const sizes: number[] = [];
  const group: StubGroup = {
    size,
    barrier: () => Promise.resolve(),
    allReduce: (buffer) => Promise.resolve(void sizes.push((buffer as Float32Array).byteLength)),
    allGather(local) {
      sizes.push(local.byteLength * size);
      return Promise.resolve(local);
    },
  };
  const hosts = hostsOf(Array.from({ length: size }, (_, rank) => `tcp://${rank >> 1}:1`));
  await calibrateStub(group, hosts, () => 0);
  expect(Math.max(...sizes)).toBeGreaterThan(2 ** 24);
  expect(Math.max(...sizes)).toBeLessThanOrEqual(2 ** 25);
});
