import { existsSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { describe, expect, it } from 'vitest';
import { countEvents } from '../src/index.ts';
import { circlet, devicesOfRun, ONE_STEP, trainingFolder } from './support/circlet.ts';
import { listedUuids } from './support/run.ts';

const TINY = ['--recipe=tiny.yaml', ...ONE_STEP];

describe('each worker gets a GPU of its own', () => {
  it('under launch, and run.json names it', async () => {
    const cwd = trainingFolder();
    // CUDA's default order differs from nvidia-smi's here, and the user's indices are nvidia-smi's.
    const machine = { gpus: 4, fastestGpu: 2, env: { CUDA_VISIBLE_DEVICES: '3,1' }, cwd };
    // A launch loads XLA's kernels through their cache, which no test inside one process does.
    const flags = [...TINY, '--set=model.recompute=[1,2,3,4]'];
    const { exitCode, stderr, logs } = await circlet('coordinator', ['launch', ...flags], machine);
    expect(exitCode, stderr).toBe(0);
    expect(logs.map(({ gpus }) => gpus).sort()).toEqual([[1], [3]]);
    const uuids = await listedUuids(4);
    expect(devicesOfRun(cwd).toSorted((a, b) => Number(a.gpu?.id) - Number(b.gpu?.id))).toMatchObject(
      [1, 3].map((index) => ({ device: 'gpu', precision: 'bf16', gpu: { uuid: uuids[index], name: 'Null GPU' } })),
    );
  });

  it("when it joins, and the precision follows the workers' GPUs", async () => {
    const cwd = trainingFolder();
    const { promise: listening, resolve: onAddress } = Promise.withResolvers<string>();
    const flags = ['--bind=tcp://127.0.0.1:*', '--workers=2', '--min-workers=2'];
    const serving = circlet('coordinator', ['serve', ...flags, ...TINY], {
      cwd,
      gpus: 2,
      // The coordinator's own GPUs have bf16, and must not decide.
      computeCapability: '9.0',
      onStdout: (soFar) => soFar.match(/tcp:\/\/127\.0\.0\.1:\d+(?=\s)/)?.forEach(onAddress),
    });
    const address = await Promise.race([listening, serving.then(({ stderr }) => expect.fail(stderr))]);
    const worker = () =>
      circlet('worker', ['join', `--coordinator=${address}`], { cwd, gpus: 2, computeCapability: '7.0' });
    const [served, ...workers] = await Promise.all([serving, worker(), worker()]);
    for (const { exitCode, stderr } of [served, ...workers]) expect(exitCode, stderr).toBe(0);
    expect(served.logs).toEqual([]);
    expect(workers.flatMap(({ logs }) => logs.map(({ gpus }) => gpus)).sort()).toEqual([[0], [1]]);
    expect(devicesOfRun(cwd).map(({ precision }) => precision)).toEqual(['fp32', 'fp32']);
  });
});

it.each([
  { fault: 'cuInit fails', device: 'gpu', machine: { initError: 803 }, reason: 'CUDA_ERROR_SYSTEM_DRIVER_MISMATCH' },
  { fault: 'cuInit fails', device: 'auto', machine: { initError: 999 }, reason: 'CUDA_ERROR_UNKNOWN' },
  { fault: 'there is no GPU', device: 'gpu', machine: { gpus: 0 }, reason: '--device=cpu' },
])('--device=$device stops before step 1 when $fault, and says why', async ({ device, machine, reason }) => {
  const cwd = trainingFolder();
  const args = ['launch', `--device=${device}`, ...TINY];
  const { exitCode, stderr, logs } = await circlet('coordinator', args, { ...machine, cwd });
  expect(stderr).toContain(reason);
  // A reboot may cure a driver that does not start, so a scheduler should retry.
  expect(exitCode).toBe('initError' in machine ? 1 : 2);
  expect(countEvents(logs.flatMap(({ events }) => events)).launches).toBe(0);
  expect(existsSync(join(cwd, 'run/model.safetensors'))).toBe(false);
});

it('train sizes one recipe for the GPUs of all tasks of a job', async () => {
  const cwd = trainingFolder(16);
  await circlet('coordinator', ['launch', '--device=cpu', '--workers=1', ...TINY, '--run-dir=start'], { cwd });
  const job = { SLURM_JOB_ID: cwd, SLURM_STEP_ID: '0', SLURM_STEP_NUM_NODES: '1', SLURM_STEP_NUM_TASKS: '2' };
  const task = (host: number) =>
    circlet('coordinator', ['train', '--pretrained=start', ...ONE_STEP], {
      ...{ cwd, host, gpus: 1 },
      env: { ...job, SLURM_PROCID: String(host) },
    });
  for (const { exitCode, stderr } of await Promise.all([task(0), task(1)])) expect(exitCode, stderr).toBe(0);
  expect(devicesOfRun(cwd)).toMatchObject(Array(2).fill({ device: 'gpu', precision: 'bf16' }));
  const recipe = readFileSync(join(cwd, 'run/recipe.yaml'), 'utf8');
  expect([/^name: (.*)/m.exec(recipe)?.[1], /\bglobal: (\d+)/.exec(recipe)?.[1]]).toEqual(['fine-tune', '128']);
});

it('uses the timestamped allocator only on request', async () => {
  const isTimestamped = async (flags: readonly string[]): Promise<boolean> => {
    // TensorFlow's kernel tracker, which only this allocator needs, logs each of its events.
    const env = { TF_GPU_ALLOCATOR: '', TF_CPP_MIN_LOG_LEVEL: '0', TF_CPP_VMODULE: 'gpu_device=2' };
    const args = ['launch', ...TINY, '--set=xla=false', '--tensorflow-log', ...flags];
    const { exitCode, stdout, stderr } = await circlet('coordinator', args, { env, cwd: trainingFolder() });
    expect(exitCode, stderr).toBe(0);
    return /RecordQueued|RecordTerminated/.test(stdout + stderr);
  };
  expect([await isTimestamped([]), await isTimestamped(['--set=timestampedAllocator=true'])]).toEqual([false, true]);
});

it('--device=cpu leaves the GPUs alone', async () => {
  const cwd = trainingFolder();
  const args = ['launch', '--device=cpu', '--workers=1', ...TINY];
  const { exitCode, stderr, logs } = await circlet('coordinator', args, { gpus: 2, cwd });
  expect(exitCode, stderr).toBe(0);
  expect(logs).toEqual([]);
  expect(devicesOfRun(cwd)).toMatchObject([{ device: 'cpu', gpu: null }]);
});
