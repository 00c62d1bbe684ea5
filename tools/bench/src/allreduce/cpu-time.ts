import { median, row } from '../report.ts';
import type { AllReduceBenchOptions } from './options.ts';
import type { StepCpuMs, StepTask } from './step.ts';
import { startOurs } from './teams.ts';

/** One step's gradients of IResNet100, rounded: 130 MB in bfloat16 or 260 MB in float32. */
const NUM_PARAMETERS = 65_000_000;

export interface CpuTimeRow extends StepCpuMs {
  readonly processes: number;
  readonly type: StepTask['type'];
  readonly megabytes: number;
}

/**
 * Measures and prints the CPU time that each rank spends on one step's all-reduce in shared memory, beside a plain copy of the same
 * bytes. Each figure is the median over the steps of the mean over the ranks.
 */
export async function timeCpu({ worlds, pairs, threads }: AllReduceBenchOptions): Promise<CpuTimeRow[]> {
  const rows: CpuTimeRow[] = [];
  const connect = threads === null ? {} : { sharedMemoryThreads: threads };
  for (const processes of worlds) {
    await using ours = await startOurs(processes, () => ({ shm: { bind: { sharedMemory: true }, connect } }));
    console.log(`${processes} processes, milliseconds of CPU time for each rank and step`);
    console.log(''.padEnd(16) + ['total', 'JS thread', 'copy'].map((name) => name.padStart(10)).join(''));
    for (const type of ['bf16', 'fp32'] as const) {
      const task: StepTask = { type, numWords: type === 'bf16' ? NUM_PARAMETERS / 2 : NUM_PARAMETERS };
      const steps: StepCpuMs[][] = [];
      for (let step = 0; step <= pairs; step++) steps.push(await ours.step({ transport: 'shm', ...task }));
      // The first step allocates the pages and compiles the kernels.
      const summary = (key: keyof StepCpuMs): number =>
        median(steps.slice(1).map((ranks) => ranks.reduce((sum, times) => sum + times[key], 0) / processes));
      const times = { totalMs: summary('totalMs'), jsThreadMs: summary('jsThreadMs'), copyMs: summary('copyMs') };
      const megabytes = (4 * task.numWords) / 1e6;
      rows.push({ processes, type, megabytes, ...times });
      console.log(row(`${type} ${megabytes} MB`, Object.values(times)));
    }
  }
  return rows;
}
