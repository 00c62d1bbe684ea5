import { commandLine, styleFor, UsageError } from '@circlet/common';
import type { Caller } from '../caller.ts';
import type { ScheduledJob } from '../cluster/job/job-options.ts';
import { runTask, type RunTaskFlags } from '../cluster/launchers/run-task.ts';
import { launchOverSsh } from '../cluster/launchers/ssh.ts';
import { idleNodesWarning, resolveTask, type TaskFlags } from '../cluster/launchers/task.ts';
import { wrapperWarning } from '../cluster/launchers/wrappers.ts';
import { eventReporter, jsonReporter } from '../cluster/output/json-reporter.ts';
import type { Reporter } from '../cluster/output/reporter.ts';
import { currentResumeCommand, setResumeCommand } from '../cluster/output/resume-command.ts';
import { textReporter } from '../cluster/output/text-reporter.ts';
import { withDataSets } from '../cluster/settings/data-flags.ts';
import { coordinate } from './coordinate.ts';
import type { LaunchFlags } from './resolve-launch.ts';

/**
 * Trains on this host, or as one of the processes that a launcher such as Slurm started on several nodes. With `serve`
 * it waits for workers instead. `caller` is the program that uses the library. Returns the exit code.
 */
export async function launch(given: LaunchFlags, command: 'launch' | 'serve', caller?: Caller): Promise<number> {
  const flags = withDataSets(given);
  using reporter = reporterOf(flags, caller);
  const run = (scheduled?: ScheduledJob): Promise<number> => coordinate(flags, command, reporter, caller, scheduled);
  if (command === 'serve' || flags.check === true) return await run();
  return await runOnNodes(command, flags, reporter, run, caller);
}

/** Calls `run` on this host, or in the one task of a multi-node job that coordinates it. Returns the exit code. */
export async function runOnNodes(
  command: 'launch' | 'train',
  flags: RunTaskFlags & TaskFlags & Pick<LaunchFlags, 'hosts'>,
  reporter: Reporter,
  run: (scheduled?: ScheduledJob) => Promise<number>,
  caller?: Caller,
): Promise<number> {
  if (flags.hosts !== undefined && caller !== undefined) {
    throw new UsageError(
      `The library cannot start a run over ssh, because no events or report would come back. Run ${commandLine(command)} --hosts=${flags.hosts} instead, or start this script on every node with a launcher.`,
    );
  }
  if (flags.hosts !== undefined) return await launchOverSsh(command, { ...flags, hosts: flags.hosts });
  const task = resolveTask(process.env, flags);
  if (task !== null && task.size > 1) {
    const how = task.launcher === '--node-rank' ? 'with its own --node-rank' : `under ${task.launcher}`;
    setResumeCommand({ ...currentResumeCommand(), how: `on every node, ${how}` });
  }
  const idleNodes = flags.standalone === true ? null : idleNodesWarning(process.env, task);
  for (const warning of [idleNodes, wrapperWarning(task, process.env)]) if (warning !== null) reporter.warn(warning);
  return await (task === null ? run() : runTask(task, flags, reporter, run, caller));
}

/** Returns the reporter that prints a run's events, or passes them to the calling program. */
export function reporterOf(
  { logFormat, quiet = false }: Pick<LaunchFlags, 'logFormat' | 'quiet'>,
  caller?: Caller,
): Reporter {
  if (caller !== undefined) return eventReporter(caller.emit, Date.now);
  if (logFormat !== 'text' && logFormat !== 'json') {
    throw new UsageError(`--log-format: expected text or json, got '${logFormat}'`);
  }
  if (logFormat === 'json') return jsonReporter(Date.now);
  // mpirun gives its tasks a terminal but stops reading it while it ends a job, so a live progress line would block the last checkpoint.
  const isUnderMpirun = process.env['OMPI_COMM_WORLD_RANK'] !== undefined;
  const stream = isUnderMpirun ? { isTTY: false, write: (text: string) => process.stdout.write(text) } : process.stdout;
  return textReporter({ stream, style: styleFor(stream, process.env), quiet, nowMs: Date.now });
}
