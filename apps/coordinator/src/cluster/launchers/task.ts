import { createHash } from 'node:crypto';
import { realpathSync } from 'node:fs';
import { basename, dirname, join, posix, resolve } from 'node:path';
import { closeSync, openSync } from 'node:fs';
import { UsageError } from '@circlet/common';
import { portsFor } from '@circlet/common/internal';
import { MAX_WORKERS, wholeNumber } from '../settings/parse-values.ts';
import { type LauncherHint, launcherHints } from './launchers.ts';
import { sharedOptions } from './overruled-flags.ts';
import type { Absence } from './placement.ts';
import { signOfSeveralNodes } from './platforms.ts';

/** The flags that set or override this process's rank in a multi-node job. */
export interface TaskFlags {
  readonly standalone?: boolean;
  readonly nodes?: number;
  readonly nodeRank?: number;
  readonly rendezvous?: string;
  readonly portRange?: string;
  readonly runDir?: string;
  /** The id that `--hosts` has given the job. */
  readonly job?: string;
}

/** One of the processes that a launcher, such as Slurm or torchrun, started. A task runs one or more workers. */
export interface Task {
  readonly launcher: string;
  readonly rank: number;
  /** The number of tasks in the job. */
  readonly size: number;
  /** An elastic job starts with as few tasks as this, if the others are late. */
  readonly minSize?: number | undefined;
  readonly absence?: Absence | undefined;
  /** The host of task 0, where the tasks meet. It is 127.0.0.1 when all of them are on this host. */
  readonly host: string;
  /** The leading task listens at the first free one of these ports, and the others try all of them. */
  readonly ports: readonly number[];
  /** This is equal in the tasks of one job, and tells them from those of other jobs with the same secret and ports. */
  readonly job: string;
  /** This is the job's id by the real path of `--run-dir`. Tasks belong together if they share either id. */
  readonly jobByFolder?: string;
}

export const LOOPBACK = '127.0.0.1';

/** The port of a job without an id. Others get one of the next `NUM_PORTS`, all below Linux's ephemeral ports. */
const BASE_PORT = 24_000;
const NUM_PORTS = 5_000;

/** Returns whether a launcher such as Slurm or torchrun has started a task. Others were started by hand or by `--hosts`. */
export function isScheduled(task: Task | null): boolean {
  return task !== null && task.launcher !== '--node-rank';
}

/** Returns whether a task's stop has the reason of an eviction: a signal that Kubernetes has sent to any of the job's pods. */
export function isEviction(task: Task, reason: unknown, environment: NodeJS.ProcessEnv): boolean {
  const isInPod = ['JOB_COMPLETION_INDEX', 'KUBERNETES_SERVICE_HOST'].some((name) => environment[name] !== undefined);
  return isInPod && task.launcher !== 'Slurm' && String(reason).endsWith('received SIGTERM');
}

const OR_ALONE = 'or pass --standalone to train in this process alone';

/**
 * Works out which task of a job this process is. The flags come first, then the innermost launcher that sets a rank. A
 * `hint` holds what one launcher's environment variables say: the rank, world size and address.
 *
 * @returns Null without a launcher. With `--standalone`, a launcher's task is a job of its own.
 * @throws UsageError when the launcher leaves the job's size or address open.
 */
export function resolveTask(
  environment: NodeJS.ProcessEnv,
  flags: TaskFlags,
  hasTerminal: () => boolean = hasControllingTerminal,
): Task | null {
  const hints = launcherHints(environment);
  const innermost = hints.find(({ rank, problems }) => rank !== null || problems.length > 0);
  if (flags.standalone === true) {
    const launcher = hints.find(({ rank, problems }) => rank !== null && problems.length === 0)?.launcher;
    // A single task meets no other, so it needs neither a port nor an id.
    return launcher === undefined ? null : { launcher, rank: 0, size: 1, host: LOOPBACK, ports: [], job: '' };
  }
  if (flags.nodeRank === undefined && innermost === undefined) {
    if (flags.nodes === undefined && flags.rendezvous === undefined) return null;
    throw new UsageError('--nodes and --rendezvous need --node-rank, because no scheduler has set a rank.');
  }
  // --node-rank overrides the launcher, whose rank, size and job id are then ignored.
  const launcherHint = flags.nodeRank === undefined ? innermost : undefined;
  const launcher = launcherHint?.launcher ?? '--node-rank';
  if (launcherHint !== undefined && launcherHint.problems.length > 0) {
    throw new UsageError(
      `The variables of ${launcher} are invalid: ${launcherHint.problems.join('; ')}. Correct them, ${OR_ALONE}.`,
    );
  }

  const launcherSize = launcher === 'Slurm' && isInSlurmShell(environment, hasTerminal) ? 1 : launcherHint?.worldSize;
  const sizeText = flags.nodes ?? launcherSize?.toString() ?? (environment['WORLD_SIZE'] || undefined);
  if (sizeText === undefined) {
    throw new UsageError(`${launcher} does not say how many tasks the job has. Pass --nodes=N, ${OR_ALONE}.`);
  }
  const size = wholeNumber('--nodes', sizeText, 1, MAX_WORKERS);
  const rank = wholeNumber(`The rank from ${launcher}`, flags.nodeRank ?? String(launcherHint?.rank), 0, size - 1);
  const named = flags.rendezvous === undefined ? undefined : parseRendezvous(flags.rendezvous);
  const inRange = named?.port === undefined ? portsFor('rendezvous', flags.portRange) : undefined;
  const usualPort = portOfJob(launcherHint, environment);
  const ports = inRange ?? [named?.port ?? usualPort];
  // A job without an id is known by its port. Where jobs share their ports, it is known by its run or its flags.
  const jobOf = (run: unknown): string => {
    const inRangeName = inRange && [usualPort, environment['CIRCLET_JOB_ID'], run];
    const name = JSON.stringify(flags.job ?? launcherHint?.jobId ?? inRangeName ?? ports);
    return createHash('sha256').update(name).digest('hex').slice(0, 16);
  };
  // The spelling counts too, because one relative path may lead to another place on each host.
  const isFolder =
    inRange !== undefined && (flags.job ?? launcherHint?.jobId) == null && flags.runDir?.includes('://') === false;
  const byFolder = isFolder && { jobByFolder: jobOf(realPathOf(resolve(flags.runDir))) };
  const minSize = flags.nodes === undefined ? launcherHint?.minWorldSize : undefined;
  const task = { launcher, rank, size, minSize, ports, job: jobOf(runOf(flags)), ...byFolder };

  if (named !== undefined) return { ...task, host: named.host };
  const isOnOneHost = size === 1 || launcherHint?.localSize === size;
  if (isOnOneHost) return { ...task, host: LOOPBACK };
  const addresses = [environment['MASTER_ADDR'], launcherHint?.meetingPoint, ...hints.map((one) => one.meetingPoint)];
  const address = addresses.find((one) => one != null && one !== '');
  if (address == null) {
    throw new UsageError(
      `${launcher} does not say where task 0 runs. Pass --rendezvous=HOST or set MASTER_ADDR on every node, ${OR_ALONE}.`,
    );
  }
  return { ...task, host: parseRendezvous(address).host };
}

/** Returns what tells a run from others, and is equal in all of its tasks. */
function runOf(flags: TaskFlags): unknown {
  if (flags.runDir !== undefined) return posix.join(flags.runDir, '.');
  return sharedOptions(flags).filter(([key]) => !/^(?:metrics\w+|threads|decoders|verbose)$/.test(key));
}

/** Follows the symbolic links in an absolute path, whose last folders need not exist yet. */
function realPathOf(path: string): string {
  try {
    return realpathSync(path);
  } catch {
    return dirname(path) === path ? path : join(realPathOf(dirname(path)), basename(path));
  }
}

/** Hashes a job's id to a port, so that its tasks agree on one and other jobs on the node most likely get another. */
function portOfJob(hint: LauncherHint | undefined, environment: NodeJS.ProcessEnv): number {
  if (hint === undefined) return BASE_PORT;
  // MASTER_PORT serves only as a job id and never as the port, because torchrun's own store listens on it.
  const jobId = hint.jobId ?? environment['SLURM_JOB_ID'] ?? environment['MASTER_PORT'] ?? '';
  if (jobId === '') return BASE_PORT;
  return BASE_PORT + 1 + (createHash('sha256').update(jobId).digest().readUInt32BE() % NUM_PORTS);
}

/** Spells the ports at which a job's tasks meet, as `port 24000` or `ports 20000 to 20008`. */
export function describePorts(ports: readonly number[]): string {
  return ports.length === 1 ? `port ${ports[0]}` : `ports ${ports[0]} to ${ports.at(-1)}`;
}

/** Parses `HOST`, `HOST:PORT`, an IPv6 address or `[IPv6]:PORT`. @throws UsageError */
export function parseRendezvous(text: string): { readonly host: string; readonly port?: number } {
  const [, host, port] = /^\[([\da-f:.]+)\](?::(.*))?$/i.exec(text) ?? /^([\w.-]+)(?::([^:/]*))?$/.exec(text) ?? [];
  if (host === undefined && /^[\da-f]*:[\da-f:.]+$/i.test(text)) return { host: text };
  if (host === undefined) throw new UsageError(`--rendezvous: expected HOST or HOST:PORT, got '${text}'`);
  return port === undefined ? { host } : { host, port: wholeNumber('The port of --rendezvous', port, 1, 65_535) };
}

/**
 * Detects a command that was typed into the interactive shell of `srun --pty`, and therefore runs in one task only.
 * The tasks of a nested srun inherit SLURM_PTY_PORT too, so this must also be a child of task 0 and have a terminal.
 */
function isInSlurmShell(
  { SLURM_PTY_PORT: port, SLURM_PROCID: rank, SLURM_TASK_PID: taskPid }: NodeJS.ProcessEnv,
  hasTerminal: () => boolean,
): boolean {
  return port !== undefined && rank === '0' && taskPid !== String(process.pid) && hasTerminal();
}

function hasControllingTerminal(): boolean {
  try {
    closeSync(openSync('/dev/tty', 'r'));
    return true;
  } catch {
    return false;
  }
}

/** Returns a warning when the job seems to have more nodes or tasks than will train together, and otherwise null. */
export function idleNodesWarning(environment: NodeJS.ProcessEnv, task: Task | null): string | null {
  const isMultiNodeOrManual = task !== null && (task.host !== LOOPBACK || task.launcher === '--node-rank');
  if (isMultiNodeOrManual) return null;
  const isAlone = (task?.size ?? 1) === 1;
  const isSlurm = task?.launcher === 'Slurm';
  const { SLURM_JOB_NUM_NODES: numNodes, SLURM_STEP_ID: srunStepId, SLURM_STEP_NUM_TASKS: numTasks } = environment;
  if (isSlurm && isAlone && environment['SLURM_PTY_PORT'] !== undefined && Number(numTasks) > 1) {
    return `This shell is one of ${numTasks} tasks of srun --pty, and only this one trains. Put srun --overlap in front of the command to use all of them.`;
  }
  if (isSlurm && isAlone && srunStepId === undefined && Number(numNodes) > 1) {
    return `This Slurm job has ${numNodes} nodes, but only this one trains. Put srun in front of the command to use all of them.`;
  }
  // A Slurm step may be smaller than its allocation on purpose.
  const variablesToCheck = Object.entries(environment).filter(([name]) => !(isSlurm && name.startsWith('SLURM_')));
  const otherLauncher = launcherHints(environment).find(
    ({ launcher, isOneOfSeveral }) => isAlone && isOneOfSeveral && launcher !== task?.launcher,
  );
  const evidence = signOfSeveralNodes(Object.fromEntries(variablesToCheck)) ?? otherLauncher?.variables.join(', ');
  if (evidence === undefined) return null;
  return `This job seems to have other nodes (${evidence}), but this run uses only this one. If they run the same command, each trains a separate copy. To train one model, pass --nodes, --node-rank and --rendezvous on every node. --standalone trains alone without this warning.`;
}
