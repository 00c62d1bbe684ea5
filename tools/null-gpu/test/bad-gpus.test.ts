import { hostname } from 'node:os';
import { naming } from '@circlet/testing/matchers';
import { expect, it } from 'vitest';
import type { RunOptions } from '../src/index.ts';
import { circlet, devicesOfRun, ONE_STEP, trainingFolder } from './support/circlet.ts';
import { HOST } from './support/run.ts';

const TINY = ['--recipe=tiny.yaml', '--set=xla=false', ...ONE_STEP];
/** A null GPU's UUID begins with `GPU-a` and its index. */
const trainedOn = (cwd: string) =>
  devicesOfRun(cwd)
    .map(({ gpu }) => Number(gpu?.uuid[5]))
    .sort();

async function launch(flags: readonly string[], machine: RunOptions) {
  const { cwd = trainingFolder(8) } = machine;
  const { exitCode, stdout, stderr } = await circlet('coordinator', ['launch', ...TINY, ...flags], { ...machine, cwd });
  return { cwd, exitCode, output: stdout + stderr };
}

it('shards a head over the GPUs that are neither dead nor full, and resumes on as many as work', async () => {
  const { cwd, exitCode, output } = await launch(['--workers=4', '--set=head.sharded=true'], {
    gpus: 4,
    fullGpu: 0,
    lostGpu: 2,
  });
  expect(exitCode, output).toBe(0);
  expect(trainedOn(cwd)).toEqual([1, 3]);
  expect(output).toMatch(new RegExp(`GPU 2 of ${hostname()}.*GPU is lost.*CUDA_VISIBLE_DEVICES=0,1,3 `));
  expect(output).toMatch(new RegExp(`GPU 0 of ${hostname()}.*out of memory.*CUDA_VISIBLE_DEVICES=1,3`));

  const resumed = await launch(['--resume=run', '--steps=2'], {
    cwd,
    gpus: 4,
    lostGpu: 2,
    env: { CUDA_VISIBLE_DEVICES: '3' },
  });
  expect(resumed.exitCode, resumed.output).toBe(0);
  expect(trainedOn(cwd)).toEqual([3]);

  const repaired = await launch(['--resume=run', '--steps=3'], { cwd, gpus: 2 });
  expect(repaired.exitCode, repaired.output).toBe(0);
  expect(trainedOn(cwd)).toEqual([0, 1]);
});

it('fails in a way that a scheduler retries if fewer than --min-workers GPUs work', async () => {
  expect(await launch(['--min-workers=2'], { gpus: 2, lostGpu: 1 })).toMatchObject({
    exitCode: 1,
    output: naming('GPU 1', 'CUDA_VISIBLE_DEVICES=0'),
  });
});

it('trains on the other task if the only GPU of the first task is dead', async () => {
  const cwd = trainingFolder();
  const job = { SLURM_JOB_ID: cwd, SLURM_STEP_ID: '0', SLURM_STEP_NUM_NODES: '1', SLURM_STEP_NUM_TASKS: '2' };
  const task = (rank: number, machine: RunOptions) =>
    launch([], { ...machine, cwd, host: HOST + rank, env: { ...job, SLURM_PROCID: String(rank) } });
  for (const { exitCode, output } of await Promise.all([task(0, { lostGpu: 0 }), task(1, {})]))
    expect(exitCode, output).toBe(0);
  expect(devicesOfRun(cwd)).toMatchObject([{ device: 'gpu', precision: 'bf16' }]);
});

it('does not let serve wait for the dead GPU of a host that joins', async () => {
  const cwd = trainingFolder();
  let joining: Promise<unknown> | undefined;
  const onStdout = (soFar: string): void => {
    const [address] = /tcp:\/\/127\.0\.0\.1:\d+(?=\s)/.exec(soFar) ?? [];
    if (address) joining ??= circlet('coordinator', ['join', `--coordinator=${address}`], { cwd, gpus: 2, lostGpu: 0 });
  };
  const { exitCode, stderr } = await circlet(
    'coordinator',
    ['serve', '--bind=tcp://127.0.0.1:*', '--workers=2', ...TINY],
    { cwd, onStdout },
  );
  await joining;
  expect(exitCode, stderr).toBe(0);
  expect(trainedOn(cwd)).toEqual([1]);
});

it('trains on a much smaller GPU too, and says how to leave it out', async () => {
  const { cwd, exitCode, output } = await launch([], { gpus: 2, memoryGiB: [4, 24] });
  expect(exitCode, output).toBe(0);
  expect(trainedOn(cwd)).toEqual([0, 1]);
  expect(output).toMatch(new RegExp(`GPU 0 on ${hostname()} has only 4.0 GiB.*CUDA_VISIBLE_DEVICES=1 `));
});

it('names a cuDNN that TensorFlow would refuse, and trains with the oldest one that it accepts', async () => {
  const named = naming('cuDNN 9.9.0', 'LD_LIBRARY_PATH');
  expect(await launch([], { cudnnMinor: 9 })).toMatchObject({ exitCode: 2, output: named });
  expect(await launch([], { cudnnMinor: 10 })).toMatchObject({
    exitCode: 0,
    output: naming('libcudnn.so.9', 'LD_LIBRARY_PATH'),
  });
  const { stdout } = await circlet('coordinator', ['doctor'], {
    cwd: trainingFolder(),
    cudnnMinor: 9,
    gpus: 2,
    lostGpu: 1,
  });
  expect(stdout.replaceAll(/\s+/g, ' ')).toEqual(
    naming('cuDNN 9.9.0', 'LD_LIBRARY_PATH', 'GPU is lost', 'CUDA_VISIBLE_DEVICES=0'),
  );
});

it('names a driver that is too old for an H100, in a run and in doctor', async () => {
  const named = naming('CUDA 12.2', 'driver to 555');
  const machine = { driverVersion: '535.129.03' };
  expect(await launch([], machine)).toMatchObject({ exitCode: 2, output: named });
  const { stdout } = await circlet('coordinator', ['doctor'], { cwd: trainingFolder(), ...machine });
  expect(stdout.replaceAll(/\s+/g, ' ')).toEqual(named);
});
