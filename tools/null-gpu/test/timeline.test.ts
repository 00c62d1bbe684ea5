import { expect, it } from 'vitest';
import { copies, countEvents } from '../src/index.ts';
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
