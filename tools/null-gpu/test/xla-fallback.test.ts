import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it } from 'vitest';
import type { RunOptions } from '../src/index.ts';
import { circlet, ONE_STEP, trainingFolder } from './support/circlet.ts';
import { kernelsOf } from './support/this-process.ts';

const TINY = ['--recipe=tiny.yaml', ...ONE_STEP];

/** Only XLA instantiates CUDA graphs. Its autotuning is off, which saves time. */
function failingXla(status: number): RunOptions {
  return { failingCall: { name: 'cuGraphInstantiate', status }, env: { XLA_FLAGS: '--xla_gpu_autotune_level=0' } };
}
const NOT_SUPPORTED = failingXla(801);
const ILLEGAL_ADDRESS = failingXla(700);

/** These two flags exclude each other, so XLA's compiler fails one of its own checks, as it would for a bug. */
const ABORT: RunOptions = { env: { XLA_FLAGS: '--xla_disable_hlo_passes=a --xla_enable_hlo_passes_only=b' } };
const FATAL_LINE = 'Check failed: disable_filter.empty()';

it('continues on all ranks without XLA, and a resumed run does so at once only on the same platform', async () => {
  const cwd = trainingFolder();
  const read = (file: string): string => readFileSync(join(cwd, file), 'utf8');
  const first = await circlet('coordinator', ['launch', ...TINY], { ...NOT_SUPPORTED, gpus: 2, cwd });
  expect(first.exitCode, first.stderr).toBe(0);
  expect((first.stdout + first.stderr).match(/warning: .*xla=false.*CUDA_ERROR_NOT_SUPPORTED/g)).toHaveLength(1);
  expect(first.logs).toHaveLength(2);
  expect(JSON.parse(read('run/run.json'))).toMatchObject({
    withoutXla: true,
    xlaFailure: { platform: expect.stringMatching(/Null GPU, driver 580\.65\.06.*cuDNN 9\.10/) as string },
  });
  for (const file of ['run/recipe.yaml', 'run/model.safetensors']) expect(read(file)).not.toMatch(/\bxla\b/);

  const resume = async (folder: string, machine: RunOptions) => {
    const flags = [...ONE_STEP, '--resume=run', '--steps=2', `--run-dir=${folder}`];
    const { exitCode, stdout, stderr, logs } = await circlet('coordinator', ['launch', ...flags], {
      ...machine,
      env: NOT_SUPPORTED.env ?? {},
      gpus: 2,
      cwd,
    });
    expect(exitCode, stderr).toBe(0);
    const usesXla = logs.some(({ events }) => kernelsOf(events).some((kernel) => kernel.includes('_fusion')));
    return { usesXla, quotesError: (stdout + stderr).includes('CUDA_ERROR_NOT_SUPPORTED') };
  };
  expect(await resume('same', {})).toEqual({ usesXla: false, quotesError: true });
  expect(await resume('updated', { driverVersion: '580.95.05' })).toEqual({ usesXla: true, quotesError: false });
});

it("survives an abort of XLA's compiler in launch, and in train's trial and run", async () => {
  const cwd = trainingFolder(16);
  const train = ['train', '--pretrained=run', '--mode=fine-tune', '--minutes=30', ...ONE_STEP, '--run-dir=tuned'];
  for (const { folder, args, gpus, minProcesses } of [
    { folder: 'run', args: ['launch', ...TINY], gpus: 2, minProcesses: 3 },
    // The trial and the worker each start twice.
    { folder: 'tuned', args: train, gpus: 1, minProcesses: 4 },
  ]) {
    const { exitCode, stdout, stderr, logs } = await circlet('coordinator', args, { ...ABORT, gpus, cwd });
    expect(exitCode, stderr).toBe(0);
    expect(logs.length).toBeGreaterThanOrEqual(minProcesses);
    expect(stdout + stderr).not.toMatch(/@ +0x/);
    expect(JSON.parse(readFileSync(join(cwd, folder, 'run.json'), 'utf8'))).toMatchObject({
      withoutXla: true,
      xlaFailure: { error: expect.stringContaining(FATAL_LINE) as string },
    });
  }
});

it('quotes the fatal line if XLA aborts and the user has asked for it', async () => {
  const args = ['launch', ...TINY, '--set=xla=true'];
  const { exitCode, stderr } = await circlet('coordinator', args, { ...ABORT, cwd: trainingFolder() });
  expect(exitCode).toBe(1);
  expect(stderr.slice(stderr.lastIndexOf('CIRCLET_COORDINATOR_RUN_FAILED'))).toContain(FATAL_LINE);
});

it.each([
  { cause: 'the user has asked for XLA', flags: ['--set=xla=true'], machine: NOT_SUPPORTED, text: '--set=xla=false' },
  { cause: 'the device has a fault', flags: [], machine: ILLEGAL_ADDRESS, text: 'CUDA_ERROR_ILLEGAL_ADDRESS' },
])('fails if $cause', async ({ flags, machine, text }) => {
  const cwd = trainingFolder();
  const { exitCode, stderr } = await circlet('coordinator', ['launch', ...TINY, ...flags], { ...machine, cwd });
  expect(exitCode).toBe(1);
  expect(stderr).toContain(text);
  expect(readFileSync(join(cwd, 'run/run.json'), 'utf8')).not.toContain('withoutXla');
});
