import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it } from 'vitest';
import { copies, type LogEvent, type RunResult } from '../src/index.ts';
import { circlet, ONE_STEP, trainingFolder } from './support/circlet.ts';
import { HOST } from './support/run.ts';

const RECIPE = `
name: nodes
model: { backbone: three-layers, inputShape: [16, 16, 1], embeddingDimension: 8, batchNorm: synchronised }
losses: [{ kind: class-circle, gamma: 16, margin: 0.25 }]
data: { unseenEvery: 0 }
batch: { global: 40 }
optimizer: { kind: sgd, learningRate: 0.05, momentum: 0.9 }
collective: { nccl: true, firstBucketMegabytes: 0.001, bf16Buckets: { megabytes: 0.01 } }
precision: bf16
epochs: 9000
`;
const PLUGIN = `--plugin=${join(import.meta.dirname, 'support/three-layers.mjs')}`;
const SERVE = ['serve', '--bind=tcp://127.0.0.1:*', '--recipe=nodes.yaml', PLUGIN, ...ONE_STEP, '--log-format=json'];

/** Trains on a node of two GPUs and one of three, kills a worker of the first, and stops after the next step. */
async function trainAndKill(cwd: string) {
  const listening = Promise.withResolvers<string>();
  const firstNode = Promise.withResolvers<void>();
  const metrics = Promise.withResolvers<string>();
  const read = (file: string): string => readFileSync(join(cwd, 'run', file), 'utf8');
  let isStopped = false;
  let isEnding = false;
  const serving = circlet('coordinator', [...SERVE, '--workers=5', '--steps=9000', '--max-failures=1'], {
    cwd,
    onStdout(soFar) {
      soFar.match(/tcp:\/\/127\.0\.0\.1:\d+(?=\D)/)?.forEach(listening.resolve);
      if (soFar.includes('"joined":2')) firstNode.resolve();
      if (!isEnding && /"worker lost"[^]*"event":"step"/.test(soFar)) {
        const { coordinator } = JSON.parse(read('status.json')) as { coordinator: { pid: number } };
        isEnding = process.kill(coordinator.pid, 'SIGTERM');
      }
      if (isStopped || soFar.split('"event":"step"').length < 4) return;
      // The other ranks then wait for this one, in NCCL or in ZeroMQ.
      const victim = Number(/"pid":(\d+)/.exec(soFar)?.[1]);
      isStopped = process.kill(victim, 'SIGSTOP');
      const [, url = ''] = /"rank":2,"metrics":"([^"]+)"/.exec(read('events.jsonl')) ?? [];
      const page = fetch(url).then((reply) => reply.text());
      metrics.resolve(page.finally(() => process.kill(victim, 'SIGKILL')));
    },
  });
  const unlessEnded = <T>(promise: Promise<T>): Promise<T> =>
    Promise.race([promise, serving.then(({ stdout, stderr }) => expect.fail(stdout + stderr))]);
  const joinFlags = ['join', `--coordinator=${await unlessEnded(listening.promise)}`, PLUGIN];
  const worker = (node: number): Promise<RunResult> =>
    circlet('worker', [...joinFlags, `--host=127.0.0.${node}`], { cwd, gpus: 3, host: HOST + node });
  const small = Promise.all([1, 1].map(worker));
  await unlessEnded(firstNode.promise);
  const large = Promise.all([2, 2, 2].map(worker));
  return { metrics: await unlessEnded(metrics.promise), served: await serving, small: await small, large: await large };
}

/** These are the padded bytes of the two layers' gradients in bf16, and of the small ones in float32. */
const BUCKETS = { bucket0: 40_320, bucket1: 53_760, totals: 13_440 };

const callsOf = (events: readonly LogEvent[]): string[] =>
  events.flatMap((event) => (event.kind === 'collective' ? `${event.name} ${event.bytes}` : []));

/** Returns a worker's events in each of its groups, from the call that joins it to the one that aborts it. */
function byGroup({ logs }: RunResult): LogEvent[][] {
  const events = logs.flatMap((log) => log.events);
  const where = (call: string) => events.flatMap((event, at) => (callsOf([event])[0] === call ? at : []));
  expect(where('abort 0')).toHaveLength(where('join 0').length);
  return where('join 0').map((begin, index) => events.slice(begin, where('abort 0')[index]));
}

/** Checks that a group's ranks make equal calls, that a step cuts each bucket with them, and that only its share leaves the GPU. */
function expectShares(ranks: readonly LogEvent[][], numShares: number, [scatter, gather]: [string, string]): void {
  const callsEach = scatter === 'reduce' ? numShares : 1;
  const shares = Object.values(BUCKETS).map((bytes) => bytes / numShares);
  const callsTo = (name: string) => shares.flatMap((bytes) => new Array<string>(callsEach).fill(`${name} ${bytes}`));
  // The test on known values and its rehearsal come before the first step.
  const begin = 1 + 4 * callsEach;
  const steps = ranks.map((events) => callsOf(events).slice(begin, begin + 6 * callsEach));
  for (const [rank, step] of steps.entries()) {
    expect(step).toEqual(steps[0]);
    expect(step.slice(0, 3 * callsEach).sort()).toEqual(callsTo(scatter).sort());
    expect(step.slice(3 * callsEach)).toEqual(callsTo(gather));
    const events = ranks[rank]!;
    const calls = events.flatMap((event, at) => (event.kind === 'collective' ? at : []));
    const downloads = copies(events.slice(calls[begin], calls[begin + step.length - 1]), 'deviceToHost');
    // The smaller ones are the statistics of the batch norm and the hash of the weights.
    expect(downloads.flatMap(({ bytes }) => (bytes > 1_000 ? bytes : [])).sort()).toEqual(shares.toSorted());
  }
}

// Five workers compile twice.
const timeout = 1_800_000;

it(
  'sends only shares between nodes of two and three GPUs, and goes on when the smaller node loses one',
  { timeout },
  async () => {
    const cwd = trainingFolder(3);
    writeFileSync(join(cwd, 'nodes.yaml'), RECIPE);
    const { metrics, served, small, large } = await trainAndKill(cwd);
    expect(served.exitCode, served.stdout + served.stderr).toBe(0);
    // Each of these lines follows a test on known values, which passes through NCCL and ZeroMQ.
    expect(served.stdout).toMatch(/5 GPUs exchange directly[^]*"worker lost"[^]*4 GPUs exchange directly/);
    expect(served.stdout).not.toContain('weights were lost');
    const audit = await circlet('coordinator', ['audit', 'run'], { cwd });
    expect(audit.stdout).toMatch(/Every sample of the first \d+ steps was trained exactly once/);
    const survivors = small.filter(({ exitCode }) => exitCode !== null).map(byGroup);
    const others = large.map(byGroup);
    const inGroup = (workers: LogEvent[][][], index: number) => workers.map((groups) => groups[index]!);
    expect(survivors).toHaveLength(1);
    expectShares(inGroup(survivors, 0), 2, ['reduceScatter', 'allGather']);
    expectShares(inGroup(others, 0), 2, ['reduce', 'broadcast']);
    expectShares(inGroup(survivors, 1), 1, ['reduceScatter', 'allGather']);
    expectShares(inGroup(others, 1), 1, ['reduce', 'broadcast']);

    for (const [bucket, bytes] of Object.entries(BUCKETS)) {
      const counted = (name: string) => Number(new RegExp(`${name}{.*bucket="${bucket}#.*} (\\d+)`).exec(metrics)?.[1]);
      expect(counted('collective_bytes_total') / counted('collective_duration_seconds_count')).toBe(bytes / 2);
    }
  },
);
