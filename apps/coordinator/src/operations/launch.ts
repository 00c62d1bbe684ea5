import { commandLine, IGNORES_HANGUP, messageOf, styleFor, UsageError } from '@circlet/common';
import { monotonicMs } from '@circlet/common/internal/clocks';
import type { Caller } from '../caller.ts';
import type { ScheduledJob } from '../cluster/job/job-options.ts';
import { runTask, type RunTaskFlags } from '../cluster/launchers/run-task.ts';
import { takeDetachedTask } from '../cluster/launchers/ssh/detached-task.ts';
import { launchOverSsh, type SshFlags } from '../cluster/launchers/ssh/launch.ts';
import { idleNodesWarning, isScheduled, resolveTask, type Task } from '../cluster/launchers/task.ts';
import { hangupWarning, wrapperWarning } from '../cluster/launchers/wrappers.ts';
import type { ResumeCommand } from '../cluster/membership/settings.ts';
import { eventReporter, jsonReporter } from '../cluster/output/json-reporter.ts';
import type { Reporter } from '../cluster/output/reporter.ts';
import { currentResumeCommand, setResumeCommand } from '../cluster/output/resume-command.ts';
import { withRunLog } from '../cluster/output/run-log.ts';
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
  flags: RunTaskFlags & SshFlags,
  reporter: Reporter,
  run: (scheduled?: ScheduledJob) => Promise<number>,
  caller?: Caller,
): Promise<number> {
  // The tasks that --hosts starts have the same flags, and get their place in the job beside them.
  const detached = takeDetachedTask(process.env);
  const isOverSsh = detached === null && (flags.hosts ?? flags.hostfile) !== undefined;
  if (isOverSsh && caller !== undefined) {
    throw new UsageError(
      `The library cannot start a run over ssh, because no events or report would come back. Run ${commandLine(command)} with --hosts or --hostfile instead, or start this script on every node with a scheduler.`,
    );
  }
  const task = isOverSsh ? null : resolveTask(process.env, { ...flags, ...detached?.place });
  if (task !== null && detached === null) setResumeCommand(resumeCommandOf(task));
  const warnings = [
    isOverSsh || flags.standalone === true ? null : idleNodesWarning(process.env, task),
    isOverSsh ? null : wrapperWarning(task, process.env),
    isOverSsh || (IGNORES_HANGUP && !isScheduled(task)) ? hangupWarning(command, process.env) : null,
  ];
  for (const warning of warnings) if (warning !== null) reporter.warn(warning);
  if (isOverSsh) return await launchOverSsh(command, flags, reporter);
  if (task === null) return await run();
  return await runTask(task, flags, reporter, run, caller, detached).catch((error: unknown) => {
    detached?.record({ error: messageOf(error) });
    throw error;
  });
}

/** Under a scheduler, npx would lose the next checkpoint and Nx would hide the exit code, so the command has neither. */
function resumeCommandOf(task: Task): ResumeCommand {
  const command = currentResumeCommand();
  const line = isScheduled(task) ? command.line.replace(commandLine('launch'), 'circlet launch') : command.line;
  const how = isScheduled(task) ? `under ${task.launcher}` : 'with its own --node-rank';
  return { ...command, line, ...(task.size > 1 && { how: `on every node, ${how}` }) };
}

/** Returns the reporter that prints a run's events or passes them to the calling program, and keeps the run's log. */
export function reporterOf(flags: Pick<LaunchFlags, 'logFormat' | 'quiet'>, caller?: Caller): Reporter {
  return withRunLog(shownReporter(flags, caller));
}

function shownReporter(
  { logFormat, quiet = false }: Pick<LaunchFlags, 'logFormat' | 'quiet'>,
  caller?: Caller,
): Reporter {
  if (caller !== undefined) return eventReporter(caller.emit, monotonicMs);
  if (logFormat !== 'text' && logFormat !== 'json') {
    throw new UsageError(`--log-format: expected text or json, got '${logFormat}'`);
  }
  if (logFormat === 'json') return jsonReporter(monotonicMs);
  // mpirun gives its tasks a terminal but stops reading it while it ends a job, so a live progress line would block the last checkpoint.
  const isUnderMpirun = process.env['OMPI_COMM_WORLD_RANK'] !== undefined;
  const stream = isUnderMpirun ? { isTTY: false, write: (text: string) => process.stdout.write(text) } : process.stdout;
  return textReporter({ stream, style: styleFor(stream, process.env), quiet, nowMs: monotonicMs });
}
