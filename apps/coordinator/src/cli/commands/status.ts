import { commandLine, EXIT, styleFor } from '@circlet/common';
import { remoteRuns } from '../../cluster/launchers/ssh/remote-runs.ts';
import { summarize } from '../../cluster/status/run-summary.ts';
import { findRun, lookAtAllRuns, noRunError } from '../../operations/find-runs.ts';
import type { Command } from '../command.ts';
import { formatRunList, formatStatus } from '../output/status-text.ts';

export interface StatusFlags {
  readonly runs: string;
  readonly json?: boolean;
}

export const command: Command<StatusFlags> = {
  group: 'Look at runs',
  summary: 'Show whether a run is training, and how far it is',
  description:
    'Says whether a run is training, waiting, finished, stopped, failed or silent, and gives its step, speed, time left, last scores, hosts and last checkpoint. It reads the run’s folder or s3:// URL, and asks no scheduler. On the machine that started a run with --hosts, it reaches the run’s host over ssh. Without an argument, it lists all runs.',
  arguments: '[run]',
  flags: [
    { name: 'runs', value: 'FOLDER', help: 'Folder in which runs are looked for', default: 'runs' },
    { name: 'json', help: 'Print the status as one JSON object, or the list as an array of them' },
  ],
  examples: ['status', 'status runs/latest', 'status s3://my-bucket/runs/first --json'],
  async run(flags, [run]) {
    process.stdout.write(`${await (run === undefined ? listRuns(flags) : describeRun(run, flags))}\n`);
    return EXIT.OK;
  },
};

async function describeRun(run: string, { runs, json }: StatusFlags): Promise<string> {
  using remote = remoteRuns();
  const view = await findRun(run, runs, remote).look();
  if (view === null) throw noRunError(run, runs);
  const summary = summarize(view);
  return json === true ? JSON.stringify(summary) : formatStatus(summary, styleFor(process.stdout, process.env));
}

async function listRuns({ runs, json }: StatusFlags): Promise<string> {
  using remote = remoteRuns();
  const summaries = (await lookAtAllRuns(runs, remote)).map(summarize);
  summaries.sort((a, b) => a.run.localeCompare(b.run));
  if (json === true) return JSON.stringify(summaries);
  if (summaries.length > 0) return formatRunList(summaries, styleFor(process.stdout, process.env));
  return `There are no runs in ${runs}. Name another folder with --runs, or one run as in: ${commandLine('status')} RUN`;
}
