import { basename, dirname } from 'node:path';
import { quotedPath } from '@circlet/common';
import type { ResumeCommand } from './settings.ts';
import type { MembershipState, MemberState } from './state.ts';

export const ASKED = 'a worker was asked to leave';

/** Names a worker in a message, such as `rank 1 (pid 512 on gpu-01)`. */
export function describe({ rank, join }: MemberState): string {
  return `${rank < 0 ? 'a worker' : `rank ${rank}`} ${describeProcess(join)}`;
}

type Process = Pick<MemberState['join'], 'pid' | 'host' | 'hardware'>;

export function describeProcess(process: Process): string {
  return `(pid ${process.pid} on ${describePlace(process)})`;
}

/** Returns a worker's host, as in `gpu-01`, or its GPU, as in `GPU 3 of gpu-01`. */
export function describePlace({ host, hardware }: Process): string {
  return hardware?.gpu === undefined ? host : `GPU ${hardware.gpu.index} of ${host}`;
}

export function describeStep({ hasTrained, step }: MembershipState): string {
  return hasTrained ? ` in step ${step}` : ' before the first step';
}

/** Appends the command that tests the network to a message about a connection, in a run over several hosts. */
export function withNetworkTest(message: string, { settings: { networkTest = '' } }: MembershipState): string {
  return `${message}.${networkTest}`.slice(0, -1);
}

/** Spells the command that resumes a run. Without `--run-dir`, a run in a bucket would continue on the local disk. */
export function resumeLine(run: string, command: ResumeCommand | undefined): string {
  const { line, isInPlace = false, plugins = [] } = command ?? {};
  const runDir = isInPlace || run.startsWith('s3://') ? `--run-dir=${quotedPath(run)}` : [];
  return [line ?? [], `--resume=${quotedPath(run)}`, runDir, plugins].flat().join(' ');
}

/** Appends to a failure's message how the run can be resumed. */
export function withResumeHint(message: string, { lastCheckpoint, settings }: MembershipState): string {
  const { resumePath, runDirectory, runUrl, resumeCommand } = settings;
  const text = message.replace(/\.$/, '');
  if (lastCheckpoint === null && resumePath === '') return `${text}. There was no checkpoint yet`;
  const resume = `Resume${resumeCommand?.how === undefined ? '' : ` ${resumeCommand.how},`} with`;
  const ownRun = resumeLine(runUrl ?? runDirectory, resumeCommand);
  if (lastCheckpoint !== null) return `${text}. The last checkpoint is ${lastCheckpoint}. ${resume} ${ownRun}`;
  // `resumePath` is one checkpoint, or a run's folder of them.
  const origin = basename(resumePath) === 'checkpoints' ? dirname(resumePath) : resumePath;
  const line =
    origin === runDirectory ? ownRun : resumeLine(origin, resumeCommand && { ...resumeCommand, isInPlace: false });
  return `${text}. The checkpoint that it resumed from, in ${resumePath}, is intact. ${resume} ${line}`;
}

/** Explains that two processes of one version were built from different sources. */
export function otherCode(who: string, hash: string | undefined, other: string, otherHash: string | undefined): string {
  const [own, expected] = [hash, otherHash].map((text) => text || 'an earlier release');
  return `${who} has other code (${own}) than ${other} (${expected}). Check out or install the same commit on all hosts, without local changes`;
}

export function workers(count: number): string {
  return `${count} worker${count === 1 ? '' : 's'}`;
}
