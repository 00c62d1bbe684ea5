import { expect, it } from 'vitest';
import { countEvents } from '../src/index.ts';
import { circlet, ONE_STEP, trainingFolder } from './support/circlet.ts';

it("launches with autotuning and CUDA graphs, as on a user's GPU", async () => {
  const args = ['launch', '--recipe=tiny.yaml', ...ONE_STEP, '--steps=3'];
  const machine = { gpus: 2, xlaDefaults: true, cwd: trainingFolder() };
  const { exitCode, stdout, stderr, logs } = await circlet('coordinator', args, machine);
  expect(exitCode, stderr).toBe(0);
  expect(stdout + stderr).not.toContain('xla=false');
  expect(logs).toHaveLength(2);
  for (const { events } of logs) {
    const { launches, kernels, graphUpdates } = countEvents(events);
    expect(kernels).toBeGreaterThan(launches);
    expect(graphUpdates).toBeGreaterThan(0);
  }
});
