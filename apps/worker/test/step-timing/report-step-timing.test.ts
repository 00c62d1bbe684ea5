import { availableParallelism, loadavg } from 'node:os';
import type { ControlBodies } from '@circlet/protocol';
import { expect, it } from 'vitest';
import { hostLoad } from '../../src/telemetry/step-timing/host-load.ts';
import { reportStepTiming } from '../../src/telemetry/step-timing/report-step-timing.ts';

const load = { load: 3, cores: 4, cpuPressure: 0.1, cpuSteal: -1 };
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
    queues: { take: () => [{ to: 1, share: 0.5 }] },
    nowMs: () => now,
    intervalMs: 1_000,
  });
  const seconds = { 'waiting for data': 0.1, gradients: 1.7, apply: 0.25, validation: 60 };
  now = 900;
  pace.step(7, seconds, pending);
  expect(sent).toEqual([]);
  now = 1_100;
  pace.step(8, seconds, pending);
  now = 1_200;
  pace.step(9, seconds, pending);
  now = 2_200;
  pace.step(10, seconds, pending);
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
  }
});

it("reads the host's load", () => {
  const [before] = loadavg();
  const { load: runnable, cores, cpuPressure, cpuSteal } = hostLoad()();
  expect(cores).toBe(availableParallelism());
  // The kernel may update the average between two readings.
  expect([before, loadavg()[0]]).toContain(runnable);
  for (const share of [cpuPressure, cpuSteal]) expect(share === -1 || (share >= 0 && share <= 1)).toBe(true);
});
