import { readFileSync } from 'node:fs';
import { constants } from 'node:os';
import { askProgram } from '@circlet/common/internal';
import { ancestorsOf, hostProcessTree, isNx } from '../processes/process-tree.ts';
import { isScheduled, type Task } from './task.ts';
import type { TaskStop } from './task-stop.ts';

// A scheduler preempts a job with SIGTERM, and kills what is left of a task when the process that it started has exited.
// A wrapper between the scheduler and Circlet, such as npx or a shell, can therefore cost the checkpoint.

const POLL_MS = 5_000;
/** Matches the states of a Slurm job that is not ending, and the empty text that a failed `squeue` gives. */
const ALIVE_OR_UNKNOWN = /^(?:RUNNING|CONFIGURING|RESIZING|SIGNALING|SUSPENDED|STOPPED|)$/;

/** Returns a warning if a wrapper may keep this process from saving a checkpoint on preemption, and otherwise null. */
export function wrapperWarning(task: Task | null, environment: NodeJS.ProcessEnv): string | null {
  // The trial runs of `doctor` are thrown away.
  if (environment['CIRCLET_DOCTOR_RUN'] !== undefined) return null;
  // `ancestorsOf` lists only the runners (npx, npm or Nx) above this process and their shells, the outermost last.
  const runner = ancestorsOf(hostProcessTree(), process.ppid).at(-1);
  // A container ends with its first process. Other runs that were started by hand outlive their wrappers.
  if (!isScheduled(task) && runner?.pid !== 1) return null;
  const risk = 'so a preempted or cancelled job may end without a checkpoint';
  if (runner !== undefined && !isNx(runner)) {
    return `This task was started through ${runner.name}, ${risk}. Start circlet launch or circlet train directly, after: export PATH="$PWD/node_modules/.bin:$PATH"`;
  }
  // Nx waits for the checkpoint, so only what has started it matters.
  const name = ancestorKilledBySigterm(runner?.pid ?? process.pid, environment['SLURM_TASK_PID']);
  if (name === null) return null;
  return `This task was started through ${name}, which exits on SIGTERM, ${risk}. Let the scheduler start it directly, or use exec in a script.`;
}

/** Returns a warning if Nx will stop a run at a hang-up that the run itself ignores, and otherwise null. */
export function hangupWarning(command: string, environment: NodeJS.ProcessEnv): string | null {
  if (environment['CIRCLET_NX_PASSES_HANGUP'] === undefined) return null;
  return `Nx will stop this run when the terminal closes, even under nohup, because NX_ISOLATE_PLUGINS or NX_DAEMON is true. Unset them, or start: nohup npx circlet ${command} …`;
}

/**
 * Returns the name of an ancestor of `child` that neither catches, ignores nor blocks SIGTERM, or null. It reads /proc
 * for the parent, and under Slurm for all ancestors up to the process that Slurm started.
 */
function ancestorKilledBySigterm(child: number, taskPid: string | undefined): string | null {
  let [pid, parent] = [child, hostProcessTree().info(child)?.parent ?? 0];
  const lastPid = taskPid === undefined ? parent : Number(taskPid);
  while (parent > 0 && pid !== lastPid) {
    let status: string;
    try {
      status = readFileSync(`/proc/${parent}/status`, 'utf8');
    } catch {
      return null;
    }
    const field = (name: string): string => new RegExp(`^${name}:\\s*(.*)$`, 'm').exec(status)?.[1] ?? '0';
    // A mask is hexadecimal, with bit n − 1 for signal n. Its last four digits cover the signals 1 to 16.
    const hasSigterm = (mask: string): boolean =>
      ((Number.parseInt(field(mask).slice(-4), 16) >> (constants.signals.SIGTERM - 1)) & 1) === 1;
    if (!['SigCgt', 'SigIgn', 'SigBlk'].some(hasSigterm)) return field('Name');
    [pid, parent] = [parent, Number(field('PPid'))];
  }
  return null;
}

/**
 * Stops a job that runs under npm when Slurm has ended it. Slurm's `proctrack/linuxproc` cannot parse npm's process
 * name, which has spaces, and so signals neither npm nor its descendants. Only task 0 asks, to spare the controller.
 */
export function watchSlurmJob(task: Task, environment: NodeJS.ProcessEnv, stop: TaskStop): Disposable | null {
  const job = environment['SLURM_JOB_ID'];
  if (task.rank !== 0 || job === undefined) return null;
  if (ancestorsOf(hostProcessTree(), process.ppid).every(isNx)) return null;
  const ask = (): void => {
    void askProgram('squeue', ['-h', '-t', 'all', '-j', job, '-o', '%A %T'], POLL_MS).then((answer) => {
      // For the last job of a job array, squeue lists the whole array, so this job's line must be picked out.
      const state =
        answer
          ?.split('\n')
          .find((line) => line.startsWith(`${job} `))
          ?.slice(job.length + 1) ?? '';
      if (!ALIVE_OR_UNKNOWN.test(state)) stop.request(`the Slurm job is ${state}`);
    });
  };
  const polling = setInterval(ask, POLL_MS).unref();
  return { [Symbol.dispose]: () => clearInterval(polling) };
}
