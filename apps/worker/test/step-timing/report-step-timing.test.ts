import { availableParallelism, loadavg } from 'node:os';
import type { ControlBodies } from '@circlet/protocol';
import { expect, it } from 'vitest';
import { hostLoad } from '../../src/telemetry/step-timing/host-load.ts';
import { interfacesOf } from '../../src/telemetry/step-timing/interfaces.ts';
import { reportStepTiming, secondsInCollectives } from '../../src/telemetry/step-timing/report-step-timing.ts';

const load = { load: 3, cores: 4, cpuPressure: 0.1, cpuSteal: -1 };
const work = { images: 4, hasCompiled: false };
const exchange = { name: 'b', kind: 'allReduce', readySeconds: 0.2, endSeconds: 0.3, bytes: 100 } as const;
const pending = {
  seconds: { forwardBackward: 1, gatherWait: 0.3, allReduceWait: 0.5, allReduce: 0.6, allReduceHidden: 0.1 },
  exchanges: [
    { ...exchange, lane: 'bulk' },
    { ...exchange, lane: 'urgent' },
  ],
} as const;

it('sends the summed step timings after each interval and resets them', () => {
  const sent: ControlBodies['pace'][] = [];
  let now = 0;
  const pace = reportStepTiming({
    send: (said) => sent.push(said),
    load: () => load,
    queues: { take: () => ({ edges: [{ to: 1, share: 0.5 }], backlogShare: 0.25 }) },
    nowMs: () => now,
    intervalMs: 1_000,
  });
  const seconds = { 'waiting for data': 0.1, gradients: 1.7, apply: 0.25, validation: 60 };
  now = 900;
  pace.step(7, seconds, pending, work);
  expect(sent).toEqual([]);
  now = 1_100;
  pace.step(8, seconds, pending, work);
  now = 1_200;
  pace.step(9, seconds, pending, work);
  now = 2_200;
  pace.step(10, seconds, pending, work);
  expect(sent).toHaveLength(2);
  for (const [index, said] of sent.entries()) {
    expect(said).toMatchObject({
      steps: 2,
      lastStep: 8 + 2 * index,
      exchangedBytes: 200,
      edges: [{ to: 1, share: 0.5 }],
      ...load,
    });
    // Validation is no part of a step; waits for others in the middle of forward and backward are nobody's own work.
    expect(said.seconds).toBeCloseTo(2 * 2.05);
    expect(said.dataSeconds).toBeCloseTo(0.2);
    expect(said.computeSeconds).toBeCloseTo(2 * (1 - 0.3 - 0.1 + 0.25));
    const both = (value: number): unknown[] => [expect.closeTo(value), expect.closeTo(value)];
    expect(said).toMatchObject({ dataByStep: both(0.1), waitByStep: both(0.9), restByStep: both(1.05) });
  }
  pace.flush();
  pace.step(11, seconds, pending, work);
  pace.flush();
  expect(sent.slice(2)).toMatchObject([{ steps: 1, lastStep: 11 }]);
});

it('accounts for all the time on the clock, and marks the steps that compile', () => {
  const sent: ControlBodies['pace'][] = [];
  let now = 0;
  const pace = reportStepTiming({
    send: (said) => sent.push(said),
    load: () => load,
    queues: { take: () => ({ edges: [], backlogShare: 0 }) },
    nowMs: () => now,
    intervalMs: 20_000,
  });
  now = 2_000;
  pace.step(0, { gradients: 2 }, pending, { ...work, hasCompiled: true });
  now = 20_000;
  pace.step(1, { validation: 10, 'replica audit': 1, checkpoint: 4, gradients: 2 }, pending, work);
  pace.flush({ validation: 7 });
  expect(sent).toMatchObject([
    { seconds: 5, validationSeconds: 10, checkpointSeconds: 5, compilingSteps: [0], imagesPerStep: 4 },
    { steps: 0, validationSeconds: 7, checkpointSeconds: 0 },
  ]);
});

it('counts a blocking op that outlasts the backward pass only once', () => {
  const late = { ...exchange, lane: 'urgent', readySeconds: 0.9, endSeconds: 1.4 } as const;
  expect(secondsInCollectives({ seconds: pending.seconds, exchanges: [late] })).toBeCloseTo(0.3 + 0.1 + 0.5);
});

it('names the interface in use before the others that could replace it, and none within a host', () => {
  const one = (address: string, internal = false) => [{ address, internal }] as never;
  const all = { lo: one('127.0.0.1', true), docker0: one('172.17.0.1'), ib0: one('10.1.0.2'), eth0: one('10.0.0.2') };
  const endpoints = [['tcp://10.0.0.1:5'], ['tcp://10.0.0.2:5'], ['tcp://10.0.0.2:6']];
  const withOtherAt = (speed: number) => interfacesOf(endpoints, 1, all, (name) => (name === 'eth0' ? 25_000 : speed));
  for (const speed of [100_000, 25_000, -1]) expect(withOtherAt(speed)).toEqual(['eth0 (10.0.0.2)', 'ib0 (10.1.0.2)']);
  expect(withOtherAt(1_000)).toEqual(['eth0 (10.0.0.2)']);
  expect(interfacesOf(endpoints.slice(1), 1, all)).toEqual([]);
});

it("reads the host's load", () => {
  const [before] = loadavg();
  const { load: runnable, cores, cpuPressure, cpuSteal } = hostLoad()();
  expect(cores).toBe(availableParallelism());
  // The kernel may update the average between two readings.
  expect([before, loadavg()[0]]).toContain(runnable);
  for (const share of [cpuPressure, cpuSteal]) expect(share === -1 || (share >= 0 && share <= 1)).toBe(true);
});
