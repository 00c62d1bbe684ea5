import { locateTensorflow, Nccl } from '@circlet/tensorflow';
import { expect, it, vi } from 'vitest';
import { runsOnDevice } from '../../../packages/runtime/tensorflow/src/nccl/calls.ts';
import { copies, type LogEvent, type ProcessLog, type RunOptions } from '../src/index.ts';
import { circlet, ONE_STEP, trainingFolder } from './support/circlet.ts';
import { gpuEngine } from './support/this-process.ts';

const LAUNCH = ['launch', '--recipe=tiny.yaml', ...ONE_STEP, '--epochs=99', '--log-format=json'];
const NCCL = ['--set=collective.nccl=true', '--set=model.width=0.0625'];

async function launch(flags: readonly string[], options: RunOptions = {}) {
  const cwd = trainingFolder(3);
  const result = await circlet('coordinator', [...LAUNCH, ...NCCL, ...flags], { gpus: 2, cwd, ...options });
  expect(result.exitCode, result.stdout + result.stderr).toBe(0);
  expect(await circlet('coordinator', ['audit', 'run'], { cwd })).toMatchObject({ exitCode: 0 });
  return result;
}

const namesOf = (events: readonly LogEvent[]): string[] =>
  events.flatMap((event) => (event.kind === 'collective' ? event.name : []));

const callsOf = ({ events }: Pick<ProcessLog, 'events'>): string[] =>
  events.flatMap((event) => (event.kind === 'collective' ? `${event.name} ${event.bytes}` : []));

it('keeps the tensors of SyncBatchNorm, a sharded head and the buckets on the GPUs, in one order on all ranks', async () => {
  const numSteps = 8;
  const flags = ['--set=model.batchNorm=synchronised', '--set=head.sharded=true', '--workers=2'];
  const buckets = ['--set=collective.firstBucketMegabytes=0.001', '--set=collective.bf16Buckets={megabytes: 0.01}'];
  const { stdout, logs } = await launch([...flags, ...buckets, `--steps=${numSteps}`]);
  expect(stdout).toContain('The 2 GPUs exchange directly, through NCCL.');
  const [first, second] = logs as [ProcessLog, ProcessLog];
  expect(callsOf(first)).toEqual(callsOf(second));

  // Each step has one reduce-scatter, which is the head's.
  const marks = first.events.flatMap((event, at) => (namesOf([event])[0] === 'reduceScatter' ? at : []));
  expect(marks).toHaveLength(numSteps);
  const step = first.events.slice(marks[4], marks[5]);
  expect(namesOf(step).length).toBeGreaterThan(30);
  expect(copies(step, 'deviceToHost').length).toBeLessThanOrEqual(4);
  // A bucket starts before the backward pass has reached the first convolution.
  const firstBucket = step.findIndex((event) => event.kind === 'collective' && event.bytes > 4_096);
  expect(
    step.slice(firstBucket).filter((event) => event.kind === 'launch' && /cudnn/.test(event.kernel)).length,
  ).toBeGreaterThan(firstBucket < 0 ? Infinity : 0);
});

it('aborts after a death, forms a new group with unequal shares, and loses no step', async () => {
  let isKilled = false;
  const onStdout = (soFar: string): void => {
    if (isKilled || soFar.split('"event":"step"').length < 3) return;
    isKilled = process.kill(Number(/"pid":(\d+)/.exec(soFar)?.[1]), 'SIGKILL');
  };
  const flags = [
    '--steps=60',
    '--batch-size=9',
    '--max-failures=1',
    '--set=losses=[{ kind: pair-circle, gamma: 32, margin: 0.25 }]',
    '--set=data.sampler={ P: 3, K: 3 }',
  ];
  const { stdout, logs } = await launch(flags, { gpus: 3, onStdout });
  expect(stdout).toMatch(/3 GPUs exchange directly[^]*"worker lost"[^]*2 GPUs exchange directly/);
  expect(stdout).not.toContain('weights were lost');
  const survivors = logs.map(({ events }) => namesOf(events).join(' ')).filter((names) => /abort join/.test(names));
  expect(survivors).toHaveLength(2);
  for (const names of survivors) expect(names).toMatch(/^join .*allGather.* abort join .*broadcast.* abort$/);
});

it('says so and uses the host if NCCL fails its test on known values', async () => {
  const { stdout, logs } = await launch([], { env: { NULL_GPU_NCCL_FACTOR: '2' } });
  expect(stdout).toContain('not through NCCL, because worker 0 failed its test (a wrong all-reduce)');
  for (const { events } of logs) expect(namesOf(events).at(-1)).toBe('abort');
});

it('uses the host after NCCL has failed twice in one step', async () => {
  // The test on known values has shorter buffers than a step's gradients.
  const { stdout } = await launch(['--set=model.width=0.125'], { env: { NULL_GPU_NCCL_MAX_LENGTH: '16800' } });
  expect(stdout.match(/GPUs exchange directly|because worker 1 failed twice in one step \(NCCL.* error 2\)/g)).toEqual([
    'GPUs exchange directly',
    'GPUs exchange directly',
    'because worker 1 failed twice in one step (NCCL has returned the error 2)',
  ]);
});

it.each([
  { flags: [], capability: '9.0', numWorkers: 1 },
  { flags: ['--set=collective.nccl=true'], capability: '9.0', numWorkers: 1 },
  { flags: ['--workers=2'], capability: '9.0', numWorkers: 2 },
  { flags: ['--min-workers=2'], capability: '9.0', numWorkers: 2 },
  { flags: ['--set=model.batchNorm=per-shard'], capability: '9.0', numWorkers: 2 },
  { flags: ['--set=head.sharded=true'], capability: '9.0', numWorkers: 2 },
  { flags: [], capability: '7.5', numWorkers: 2 },
])(
  'starts $numWorkers for SyncBatchNorm through the host, with $flags at $capability',
  async ({ flags, capability, numWorkers }) => {
    const host = ['--set=collective.nccl=false', '--set=xla=false', '--set=model.batchNorm=synchronised'];
    const { stdout, logs } = await launch([...host, ...flags], { computeCapability: capability });
    expect(logs).toHaveLength(numWorkers);
    expect(stdout.includes('uses one of the 2 GPUs, because SyncBatchNorm')).toBe(numWorkers === 1);
  },
);

it('says so and uses the host without XLA', async () => {
  const { stdout, logs } = await launch(['--set=xla=false']);
  expect(stdout).toContain('not through NCCL, because worker 0 has no GPU, or trains without XLA');
  expect(logs.flatMap(callsOf)).toEqual([]);
});

it("keeps NCCL on the loopback and behind random numbers, whatever the user's variables say", async () => {
  for (const name of ['NCCL_SOCKET_IFNAME', 'NCCL_SOCKET_MAGIC', 'NCCL_COMM_ID']) vi.stubEnv(name, '1');
  await new Nccl(locateTensorflow().directory).newId();
  expect(process.env['NCCL_SOCKET_IFNAME']).toBe('=lo');
  expect(process.env['NCCL_SOCKET_MAGIC']).toMatch(/^0x[\da-f]{16}$/);
  expect(process.env).not.toHaveProperty('NCCL_COMM_ID');
});

it('ends a worker whose aborted step is stuck, unless that step still compiles', async () => {
  gpuEngine();
  const nccl = new Nccl(locateTensorflow().directory);
  await nccl.prepare();
  async function killsAfterDeadline(isFirst: boolean): Promise<unknown[]> {
    using kill = vi.spyOn(process, 'kill').mockReturnValue(true);
    using timers = vi.spyOn(globalThis, 'setTimeout');
    const step = Promise.withResolvers<undefined>();
    runsOnDevice.set(step.promise, { isFirst });
    const preparing = nccl.prepare();
    for (const [expire] of timers.mock.calls) expire();
    runsOnDevice.clear();
    step.resolve(undefined);
    await preparing;
    return [...kill.mock.calls];
  }
  expect([await killsAfterDeadline(true), await killsAfterDeadline(false)]).toEqual([[], [[process.pid, 'SIGKILL']]]);
});
