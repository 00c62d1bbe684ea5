import { commandLine, EXIT, integerParser, styleFor, UsageError } from '@circlet/common';
import { remoteRuns } from '../../cluster/launchers/ssh/remote-runs.ts';
import { findRun, noRunError } from '../../operations/find-runs.ts';
import { type StopResult, stopRun } from '../../operations/stop-run.ts';
import type { Command } from '../command.ts';
import { formatStatus } from '../output/status-text.ts';

export interface StopFlags {
  readonly runs: string;
  readonly timeout: number;
}

export const command: Command<StopFlags> = {
  group: 'Train',
  summary: 'Save a checkpoint of a running job, and end it',
  description:
    'Asks the job that trains a run to finish its step, save a checkpoint and exit with code 0, so that no scheduler restarts it. The command waits for that, and exits with 1 if the job has failed or does not answer. It writes a file into the run’s folder or s3:// URL, and calls no scheduler. On the machine that started a run with --hosts, it reaches the run’s host over ssh.',
  arguments: '[run]',
  flags: [
    { name: 'runs', value: 'FOLDER', help: 'Folder in which runs are looked for', default: 'runs' },
    {
      name: 'timeout',
      value: 'SECONDS',
      help: 'Time within which the job must confirm the request; saving the checkpoint may take longer',
      default: '30',
      parse: (flag, value) => integerParser(UsageError)(flag, value, 1, 86_400),
    },
  ],
  examples: ['stop runs/face', 'stop s3://my-bucket/runs/first'],
  async run({ runs, timeout }, [run]) {
    if (run === undefined) {
      throw new UsageError(
        `Name the run to stop, as in: ${commandLine('stop')} runs/latest. ${commandLine('status')} lists the runs.`,
      );
    }
    const print = (text: string): void => void process.stdout.write(`${text}\n`);
    using remote = remoteRuns();
    const found = findRun(run, runs, remote);
    const view = await found.look();
    if (view === null) throw noRunError(run, runs);
    const result = await stopRun(found, view, { timeoutMs: 1000 * timeout, note: print });
    const { outcome, summary, hasFailed = false } = result;
    print(conclusion(result));
    if (summary !== null) print(`\n${formatStatus(summary, styleFor(process.stdout, process.env))}`);
    return outcome === 'unanswered' || hasFailed ? EXIT.FAILURE : EXIT.OK;
  },
};

function conclusion({ outcome, isRequested, summary }: StopResult): string {
  if (outcome === 'idle') return `No job is running there. ${commandLine('status')} lists the other runs.`;
  if (outcome === 'cancelled') return 'The job has ended, and its launcher has exited instead of restarting it.';
  if (outcome === 'resumed') return 'The job has ended, and another job has resumed the run since.';
  if (outcome === 'unanswered') {
    const next = isRequested
      ? 'The request stays in the run’s folder, so the job stops if it wakes.'
      : 'The run may still train, so repeat this command later.';
    return `The stop has not been confirmed, so it may not have arrived. ${next}`;
  }
  if (summary?.state === 'finished') return 'The run has finished before the stop took effect.';
  if (summary?.checkpoint == null) return 'The job has ended without a checkpoint.';
  const { step } = summary.checkpoint;
  return step === summary.step
    ? `The job has ended, and its last step (${step}) is saved.`
    : `The job has ended at step ${summary.step}, but its last checkpoint is of step ${step}.`;
}
