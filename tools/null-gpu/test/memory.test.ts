import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { describe, expect, it } from 'vitest';
import { peakBytes, type RunOptions } from '../src/index.ts';
import { circlet, ONE_STEP, trainingFolder } from './support/circlet.ts';
import { run } from './support/run.ts';

/** Without XLA, the first step compiles in seconds. */
const FACE = ['--recipe=face-r100', '--set=xla=false'];
/** This network is quick to trace, and its 512 images need several GB. */
const WIDE = [
  '--recipe=tiny.yaml',
  '--set=xla=false',
  '--batch-size=512',
  '--image-size=192',
  '--set=model.width=0.25',
];

/** Returns the plan that a run's folder records, and the reasons for each change of plan. */
function planOf(folder: string) {
  const read = (name: string): string => readFileSync(join(folder, name), 'utf8');
  const { shards, activationCheckpointing = false } = JSON.parse(read('run.json')) as Record<string, unknown>;
  const events = read('events.jsonl')
    .trim()
    .split('\n')
    .map((line) => JSON.parse(line) as { event: string; reason: string });
  const reasons = events.filter(({ event }) => event === 'memory plan chosen').map(({ reason }) => reason);
  return { shards: shards as number, activationCheckpointing, reasons, events: events.map(({ event }) => event) };
}

async function launch(flags: readonly string[], machine: RunOptions) {
  const cwd = trainingFolder(8);
  const { exitCode, stderr, logs } = await circlet('coordinator', ['launch', ...ONE_STEP, ...flags], {
    ...machine,
    cwd,
  });
  expect(exitCode, stderr).toBe(0);
  return { cwd, logs, ...planOf(join(cwd, 'run')) };
}

it('reports the memory of each GPU in nvidia-smi', async () => {
  const query = ['--query-gpu=memory.total,memory.free', '--format=csv,noheader,nounits'];
  const { stdout } = await run(['nvidia-smi', ...query], { gpus: 3, memoryGiB: [8, 24], usedMiB: 1192 });
  expect(stdout).toBe('8192, 7000\n24576, 23384\n24576, 23384\n');
});

it.each([
  { gib: 8, activationCheckpointing: true, accumulates: true },
  { gib: 16, activationCheckpointing: true, accumulates: false },
  { gib: 24, activationCheckpointing: true, accumulates: false },
  { gib: 80, activationCheckpointing: false, accumulates: false },
])("fits face-r100's batch of 512 into $gib GB at the first attempt", async ({ gib, ...expected }) => {
  const { shards, activationCheckpointing, reasons, logs } = await launch(FACE, { memoryGiB: [gib] });
  expect({ activationCheckpointing, accumulates: shards > 1 }).toEqual(expected);
  expect(reasons.filter((reason) => reason.includes('ran out'))).toEqual([]);
  // On a real GPU, TensorFlow leaves 1.5 GiB to CUDA.
  expect(peakBytes(logs.flatMap(({ events }) => events))).toBeLessThan((gib - 1.5) * 2 ** 30);
});

describe('after an out-of-memory error in the first step', () => {
  const crowded = { memoryGiB: [80], hiddenMiB: 79 * 1024 };

  it('retries with checkpointing, then with smaller micro-batches, and resumes with as many', async () => {
    const { cwd, shards, activationCheckpointing, reasons } = await launch([...WIDE, '--epochs=2'], crowded);
    expect(activationCheckpointing).toBe(true);
    expect(shards).toBeGreaterThan(1);
    expect(reasons).toEqual(Array(1 + Math.log2(shards)).fill(expect.stringContaining('ran out of memory')));

    const resume = ['launch', ...ONE_STEP, '--resume=run', '--run-dir=resumed', '--steps=2'];
    const { exitCode, stderr } = await circlet('coordinator', resume, { cwd });
    expect(exitCode, stderr).toBe(0);
    expect(planOf(join(cwd, 'resumed'))).toMatchObject({ shards, reasons: [] });
  });

  it('retries on all workers if one of them has run out', async () => {
    const { reasons, events } = await launch(WIDE, { gpus: 2, memoryGiB: [80, 40], hiddenMiB: 39.5 * 1024 });
    expect(reasons[0]).toContain('ran out of memory');
    expect(events).not.toContain('worker lost');
  });

  it('keeps what the user has set, and says what to change', async () => {
    const flags = ['launch', ...ONE_STEP, ...WIDE, '--set=batch.shardSize=512', '--set=model.recompute=[]'];
    const { exitCode, stderr } = await circlet('coordinator', flags, { ...crowded, cwd: trainingFolder(8) });
    expect(exitCode).toBe(1);
    expect(stderr).toMatch(/ran out of memory.*batch\.microBatchSize.*model\.recompute/s);
  });
});

it('lets the smallest GPU decide for workers that join, and keeps a large head sharded', async () => {
  const cwd = trainingFolder(8);
  const { promise: listening, resolve: onAddress } = Promise.withResolvers<string>();
  // 64 classes with 512 centers of 512 dimensions make a large head.
  const largeHead = ['--embedding-dim=512', '--set=losses=[{kind: subcenter-arcface, centers: 512}]'];
  const flags = ['serve', '--bind=tcp://127.0.0.1:*', '--workers=2', ...ONE_STEP, ...WIDE, ...largeHead];
  const serving = circlet('coordinator', flags, {
    cwd,
    onStdout: (soFar) => soFar.match(/tcp:\/\/127\.0\.0\.1:\d+(?=\s)/)?.forEach(onAddress),
  });
  const address = await Promise.race([listening, serving.then(({ stderr }) => expect.fail(stderr))]);
  const worker = () => circlet('worker', ['join', `--coordinator=${address}`], { cwd, gpus: 2, memoryGiB: [80, 3] });
  for (const { exitCode, stderr } of await Promise.all([serving, worker(), worker()])) expect(exitCode, stderr).toBe(0);
  const { shards, events } = planOf(join(cwd, 'run'));
  expect(shards).toBeGreaterThan(2);
  expect(events).toContain('head sharded');
});
