import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { startLineProcess } from '../line-process.ts';
import { COORDINATOR, kill } from '../run-circlet.ts';
import type { RecoveryOptions } from './options.ts';

/** The times of one recovery, in milliseconds since a worker was signalled. */
export interface Recovery {
  /** The coordinator had noticed the loss and told the other worker to abandon the step. */
  readonly abandoned: number;
  /** The next process group was ready and began to train. */
  readonly committed: number;
  /** Its first step was applied. */
  readonly step: number;
}

/** Each of the two workers is killed only twice in a run, because a third failure would quarantine its slot. */
const KILLS_OF_A_RUN = 4;

/** Starts a run and kills its two workers in turn, each time after both have trained for a while. */
export async function timeRecoveries({ kills, recipe, signal, steps }: RecoveryOptions): Promise<Recovery[]> {
  const folder = mkdtempSync(join(tmpdir(), 'circlet-recovery-'));
  const args = ['launch', '--workers=2', `--recipe=${recipe}`, '--log-format=json', '--min-dwell=0'];
  // Workers that outlived their coordinator would take the CPU from the next run.
  const flags = ['--coordinator-wait=1', `--run-dir=${join(folder, 'run')}`];
  const run = startLineProcess('the run', process.execPath, [COORDINATOR, ...args, ...flags]);
  const recoveries: Recovery[] = [];
  const pids: number[] = [];
  /** The slot that the next worker to join will fill. */
  let vacant = 0;
  /** Returns the next event. With long steps, a replacement may join before the other worker has finished a step. */
  const next = async (): Promise<Record<string, unknown>> => {
    const line = await run.next();
    if (line['event'] === 'worker joined') pids[pids.length < 2 ? pids.length : vacant] = Number(line['pid']);
    return line;
  };
  try {
    let numSteps = 0;
    let isWhole = false;
    while (recoveries.length < Math.min(kills, KILLS_OF_A_RUN)) {
      const line = await next();
      const event = String(line['event']);
      if (event === 'training started' || event === 'generation committed') {
        isWhole = line['workers'] === 2;
        numSteps = 0;
      }
      if (event !== 'step' || !isWhole || ++numSteps < steps) continue;
      vacant = recoveries.length % 2;
      recoveries.push(await recover(pids[vacant] as number));
      if (signal === 'SIGSTOP') process.kill(pids[vacant] as number, 'SIGCONT');
      isWhole = false;
    }
  } finally {
    // The workers notice that their coordinator is gone, and exit.
    run.kill();
    await run[Symbol.asyncDispose]();
    rmSync(folder, { recursive: true, force: true });
  }
  return recoveries;

  async function recover(pid: number): Promise<Recovery> {
    // The random delay puts the signal anywhere within a step.
    await new Promise((resolve) => setTimeout(resolve, 300 * Math.random()));
    const begin = performance.now();
    kill(pid, signal);
    const at: Record<string, number> = {};
    for (;;) {
      const { event } = await next();
      const ms = performance.now() - begin;
      if (event === 'generation abandoned') at['abandoned'] ??= ms;
      if (event === 'generation committed') at['committed'] ??= ms;
      if (event === 'step' && at['committed'] !== undefined) {
        return { abandoned: at['abandoned'] ?? NaN, committed: at['committed'], step: ms };
      }
    }
  }
}
