import { quotedPath } from '@circlet/common';
import type { MembershipState, MemberState } from './state.ts';

/** Names a worker in a message, such as `rank 1 (pid 512 on gpu-01)`. */
export function describe({ rank, join }: MemberState): string {
  return `${rank < 0 ? 'a worker' : `rank ${rank}`} ${describeProcess(join)}`;
}

export function describeProcess({ pid, host }: { readonly pid: number; readonly host: string }): string {
  return `(pid ${pid} on ${host})`;
}

export function describeStep({ hasTrained, step }: MembershipState): string {
  return hasTrained ? ` in step ${step}` : ' before the first step';
}

/** Returns the flags that resume a run. Without `--run-dir`, a run in a bucket would continue on the local disk. */
export function resumeFlags(run: string): string {
  return `--resume=${quotedPath(run)}${run.startsWith('s3://') ? ` --run-dir=${run}` : ''}`;
}

/** Appends to a failure's message how the run can be resumed. */
export function withResumeHint(message: string, { lastCheckpoint, settings }: MembershipState): string {
  const hint =
    lastCheckpoint === null
      ? '. There was no checkpoint yet'
      : `. The last checkpoint is ${lastCheckpoint}. Resume with ${resumeFlags(settings.runUrl ?? settings.runDirectory)}`;
  return `${message.replace(/\.$/, '')}${hint}`;
}

export function workers(count: number): string {
  return `${count} worker${count === 1 ? '' : 's'}`;
}
