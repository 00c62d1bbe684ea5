import { expect, it } from 'vitest';
import { copies, countEvents, formatTimeline, idleShare, type LogEvent } from '../src/index.ts';
import { circlet, ONE_STEP, trainingFolder } from './support/circlet.ts';

it("launches with autotuning and CUDA graphs, as on a user's GPU, and the streams keep the stated times", async () => {
  const deviceTimes = { productUs: 3_000, kernelUs: 100, copiedMegabyteUs: 1_000 };
  const args = ['launch', '--recipe=tiny.yaml', ...ONE_STEP, '--steps=3'];
  const machine = { gpus: 2, xlaDefaults: true, deviceTimes, cwd: trainingFolder() };
  const { exitCode, stdout, stderr, logs } = await circlet('coordinator', args, machine);
  expect(exitCode, stderr).toBe(0);
  expect(stdout + stderr).not.toContain('xla=false');
  expect(logs).toHaveLength(2);
  for (const { events } of logs) {
    const { launches, kernels, graphUpdates } = countEvents(events);
    expect(kernels).toBeGreaterThan(launches);
    expect(graphUpdates).toBeGreaterThan(0);

    const convolutions = events.flatMap((event) =>
      event.kind === 'launch' && event.kernel === 'cudnnBackendExecute' ? [event] : [],
    );
    for (const { beginUs, endUs } of convolutions) expect(endUs - beginUs).toBeCloseTo(deviceTimes.productUs, -1);
    for (const { beginUs, endUs, bytes } of copies(events, 'deviceToHost'))
      expect(endUs - beginUs).toBeCloseTo(bytes / 1_000, -1);
    // The host runs ahead of the device, and TensorFlow's events keep a result from being read before it is computed.
    expect(convolutions.some(({ us, beginUs }) => beginUs > us + deviceTimes.productUs)).toBe(true);
    expect(copies(events, 'deviceToHost').at(-1)?.beginUs).toBeGreaterThanOrEqual(convolutions.at(-1)?.endUs ?? NaN);
  }
});

it('counts the time without a kernel as idle, although a copy to the host runs in it', () => {
  const launch = (us: number, beginUs: number, endUs: number): LogEvent => ({
    kind: 'launch',
    gpu: 0,
    kernel: 'k',
    numKernels: 1,
    us,
    beginUs,
    endUs,
  });
  const step: LogEvent[] = [
    { kind: 'mark', label: 'begin', us: 0 },
    launch(500, 500, 3_000),
    launch(600, 3_000, 4_000),
    { kind: 'deviceToHost', gpu: 0, bytes: 8, pageable: false, firstWord: 0, us: 700, beginUs: 4_000, endUs: 6_000 },
    launch(7_000, 7_000, 12_000),
    { kind: 'mark', label: 'end', us: 10_000 },
  ];
  expect(idleShare(step)).toBeCloseTo((500 + 3_000) / 10_000);
  expect(formatTimeline(step)).toMatch(/^ +4\.0 +2 +THE DEVICE IDLES for 3\.0 ms$/m);
});
