// This file measures the CPU time of a step's communication on real, encrypted ranks. CPU time does not depend on how
// many cores the machine has, and the busiest thread limits a node that has enough of them.
import { existsSync, readFileSync } from 'node:fs';
import { startRanks } from '../rank-processes.ts';
import { median } from '../report.ts';

export interface MeasureTask {
  readonly numNodes: number;
  /** With fewer than eight ranks on a node, the buckets shrink so that a rank still sends as much to other nodes. */
  readonly perNode: number;
  /** The images of each rank. */
  readonly images: number;
  /** The threads that share a rank's op in shared memory. */
  readonly threads: number;
}

export type Part = 'warmUp' | 'stopCompiling' | 'fill' | 'buckets' | 'check' | 'copy' | 'head';

export const ROLES: readonly ['main', 'sums', 'cipher', 'ZeroMQ', 'V8'] = ['main', 'sums', 'cipher', 'ZeroMQ', 'V8'];
export type Role = (typeof ROLES)[number];

/** The CPU milliseconds of all threads of a rank, of its busiest thread, and of the threads of each role. */
export type CpuTimes = Readonly<Record<'all' | 'busiest' | Role, number>>;

/** Each time is the median over the steps of the mean over the ranks. */
export interface Measurement {
  readonly buckets: CpuTimes;
  readonly head: CpuTimes;
  /** A plain copy of a rank's buckets. */
  readonly copy: CpuTimes;
  readonly peakBytes: number;
}

/** For each measured step, this many steps with tiny buffers warm up the code. */
const WARM_UPS_PER_STEP = 8;
const HEAD_REPEATS = 4;

export async function measureStep(task: MeasureTask, numSteps: number): Promise<Measurement> {
  const size = task.numNodes * task.perNode;
  const addresses = Array.from({ length: size }, (_, rank) => `127.0.0.${1 + Math.floor(rank / task.perNode)}`);
  await using ranks = await startRanks(new URL('./measured-rank.js', import.meta.url), addresses, task);
  const processes = ranks.ready as readonly { readonly pid: number; readonly roles: Record<string, Role> }[];
  const run = (part: Part, repeats = 1): Promise<Record<string, unknown>[]> => ranks.ask(`${part} ${repeats}`);

  async function timed(part: Part, repeats = 1): Promise<CpuTimes> {
    // Node may start with a thread that loads certificates, and ends.
    const before = processes.map(({ pid, roles }) =>
      Object.entries(roles)
        .filter(([id]) => existsSync(`/proc/${pid}/task/${id}`))
        .map(([id, role]) => ({ pid, id, role, ms: cpuMs(pid, id) })),
    );
    await run(part, repeats);
    const spent = before.map((threads) => threads.map(({ pid, id, role, ms }) => ({ role, ms: cpuMs(pid, id) - ms })));
    return cpuTimes((column) => {
      const ofRanks = spent.map((threads) =>
        column === 'busiest'
          ? Math.max(...threads.map(({ ms }) => ms))
          : sum(threads.filter(({ role }) => column === 'all' || role === column).map(({ ms }) => ms)),
      );
      return sum(ofRanks) / size / repeats;
    });
  }

  for (const part of ['fill', 'head', 'buckets', 'check', 'buckets'] as const) await run(part);
  await run('warmUp', WARM_UPS_PER_STEP * numSteps);
  await run('stopCompiling');
  const steps: Omit<Measurement, 'peakBytes'>[] = [];
  for (let step = 0; step < numSteps; step++) {
    const [head, buckets] = [await timed('head', HEAD_REPEATS), await timed('buckets')];
    steps.push({ head, buckets, copy: await timed('copy') });
  }
  const peakBytes = Math.max(...(await run('fill')).map((answer) => Number(answer['peakBytes'])));
  const medians = (part: keyof (typeof steps)[number]): CpuTimes =>
    cpuTimes((column) => median(steps.map((step) => step[part][column])));
  return {
    buckets: medians('buckets'),
    head: medians('head'),
    copy: medians('copy'),
    peakBytes,
  };
}

function cpuTimes(timeOf: (column: keyof CpuTimes) => number): CpuTimes {
  return Object.fromEntries((['all', 'busiest', ...ROLES] as const).map((each) => [each, timeOf(each)])) as CpuTimes;
}

/** The first field of Linux's `schedstat` is a thread's time on a CPU, in nanoseconds. */
function cpuMs(pid: number, thread: string): number {
  return parseInt(readFileSync(`/proc/${pid}/task/${thread}/schedstat`, 'utf8')) / 1e6;
}

function sum(values: readonly number[]): number {
  return values.reduce((total, value) => total + value, 0);
}
