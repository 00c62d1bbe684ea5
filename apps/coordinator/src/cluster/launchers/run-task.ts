import { existsSync, readFileSync } from 'node:fs';
import { hostname } from 'node:os';
import { join, resolve } from 'node:path';
import { CIRCLET_VERSION, commandLine, EXIT, expandHome, IGNORES_HANGUP, messageOf, UsageError } from '@circlet/common';
import { machineId } from '@circlet/common/internal';
import { chooseGpus, DeviceError } from '@circlet/tensorflow/hardware';
import { installForDevice } from '@circlet/tensorflow/install';
import { namedGpus } from '@circlet/tensorflow/internal';
import { codeHash } from '@circlet/worker/tasks';
import type { Caller } from '../../caller.ts';
import { allocatedCores } from '../settings/defaults.ts';
import { deviceChoice } from '../settings/parse-values.ts';
import { namedPlugins } from '../settings/recipe-plugins.ts';
import { exitCodeOf, isNodeFault, NodeFaultError } from '../../errors.ts';
import type { ScheduledJob } from '../job/job-options.ts';
import { type RendezvousMetricsFlags, serveRendezvousMetrics } from '../job/rendezvous-metrics.ts';
import type { Reporter } from '../output/reporter.ts';
import { isHangup } from '../processes/stop-requests.ts';
import { SECRET_FILE } from '../run-folder/file-names.ts';
import { follow, type Leader } from './follower.ts';
import { acceptFollowers, redirectLatecomers } from './leader.ts';
import { overruledFlagsWarning } from './overruled-flags.ts';
import type { Offer } from '../job/offer.ts';
import { electLeader } from './placement.ts';
import { keepRendezvousStatus } from './rendezvous-status.ts';
import { stepsOnThisNode } from './restart.ts';
import { fixedSecret, type JobSecret, sharedSecret, takeSecret } from './secret.ts';
import type { DetachedTask } from './ssh/detached-task.ts';
import { describePorts, isEviction, isScheduled, type Task } from './task.ts';
import { type TaskStop, watchForStop } from './task-stop.ts';
import { watchSlurmJob } from './wrappers.ts';

/** The flags of `launch` and `train` that a task reads before the coordinator exists. */
export interface RunTaskFlags extends RendezvousMetricsFlags {
  readonly recipe?: string;
  readonly data?: string | undefined;
  readonly plugin?: readonly string[];
  readonly device?: string;
  readonly workers?: number;
  readonly security?: string;
  readonly runs: string;
  readonly runDir?: string;
  readonly resume?: string;
  readonly rendezvousTimeout: number;
}

/** Runs the coordinator in this process, and returns its exit code. */
type Coordinate = (job: ScheduledJob) => Promise<number>;

/**
 * Runs one task, which is one of the processes that a launcher such as Slurm or torchrun started. All tasks meet at
 * task 0 and send their resources. The one whose node holds the run's newest checkpoint leads: it runs the coordinator,
 * and the others run workers for it. All exit with the same code, after the leader has written everything.
 *
 * @param detached - It is set if `--hosts` has started this task.
 * @throws RendezvousError, NodeFaultError, UsageError, and what `coordinate` throws.
 */
export async function runTask(
  task: Task,
  flags: RunTaskFlags,
  reporter: Reporter,
  coordinate: Coordinate,
  caller: Caller | undefined,
  detached: DetachedTask | null,
): Promise<number> {
  // A launcher such as torchrun passes a hang-up on, and kills its tasks soon after.
  using stop = watchForStop(caller, IGNORES_HANGUP && !isScheduled(task));
  using _stopFile = detached?.obey(stop);
  await detached?.checkClaim(flags.runDir, stop);
  using _slurmJob = watchSlurmJob(task, process.env, stop);
  const environmentSecret = takeSecret(process.env);
  using secret = task.size === 1 ? null : (environmentSecret ?? defaultSecret(task, flags));
  const { host, ports } = task;
  let leader: Leader = detached?.place.leader ?? { rank: 0, host };
  const offer = await offerOf(task, flags, stop.signal);
  // A host's working folder for a run in S3 may be that of an earlier run.
  if (offer.savedStep >= 0 && flags.runDir?.includes('://') === false) detached?.record({ savedStep: offer.savedStep });
  const isAlone = secret === null;
  if (isAlone) {
    if (offer.isNodeFault === true && !stop.signal.aborted) throw new NodeFaultError(`${offer.host}: ${offer.problem}`);
    const { code } = await runCoordinator(coordinate, task, { stop, group: null, overSsh: detached });
    // A single task without --run-dir would not resume after a restart, so it exits as finished, not as preempted.
    return code === EXIT.PREEMPTED && flags.runDir === undefined && detached === null ? EXIT.OK : code;
  }
  const timeoutMs = 1000 * flags.rendezvousTimeout;
  const plugins = namedPlugins(flags);
  const onReport = (report: object): void => caller?.emit('report', report);
  const overSsh =
    detached === null
      ? undefined
      : { isAsked: () => stop.isAsked, onJobEnd: (coordinatorCode: number) => detached.record({ coordinatorCode }) };
  // Task 0 leads first. Each round ends with the job's exit code, or names the task that leads the next round.
  for (;;) {
    detached?.record({ leader });
    // A restarted task always connects to task 0 first, so task 0 redirects it to a leader on another node. A leader on
    // task 0's own node has taken over the port, and needs no redirect.
    using _redirect =
      task.rank === 0 && leader.isOnOtherNode === true
        ? await redirectLatecomers(task, leader, secret.read() as string)
        : null;
    const round =
      leader.rank === task.rank
        ? lead({ task, flags, offer, secret, stop, timeoutMs, reporter, detached }, coordinate)
        : follow(leader, {
            ports,
            offer,
            offerAgain: () => offerOf(task, flags, stop.signal),
            secret,
            plugins,
            timeoutMs,
            stop: stop.signal,
            reporter,
            onReport,
            overSsh,
          });
    const result = await round;
    if (typeof result === 'number') return result;
    leader = result;
  }
}

interface LeadOptions {
  readonly task: Task;
  readonly flags: RunTaskFlags;
  readonly offer: Offer;
  readonly secret: JobSecret;
  readonly stop: TaskStop;
  readonly timeoutMs: number;
  readonly reporter: Reporter;
  readonly detached: DetachedTask | null;
}

/** Returns the job's exit code, or another task that is to lead it. */
async function lead(options: LeadOptions, coordinate: Coordinate): Promise<number | Leader> {
  const { task, flags, offer, secret, stop, timeoutMs, reporter, detached } = options;
  await using metrics = await serveRendezvousMetrics(flags);
  const absence = detached?.place.absence;
  const followers = await acceptFollowers({ ...task, absence }, offer, secret.read() as string, stop);
  try {
    reporter.note(
      `task ${task.rank} of ${task.size} (${task.launcher}) waits for the others at ${describePorts(task.ports)}; --standalone trains without them`,
    );
    // `offers` is null if the job is stopped meanwhile. This task then stays the leader, and trains nothing.
    // The launcher of `--hosts` answers for its own job, and a bucket is written only under its lock.
    const isFindable = detached === null && flags.runDir?.includes('://') === false;
    const waiting = isFindable ? keepRendezvousStatus(flags.runDir as string, stop) : null;
    const offers = await followers
      .gather(timeoutMs, (text) => reporter.warn(text))
      .finally(() => waiting?.[Symbol.dispose]());
    metrics?.gathered();
    const { rank, host, problem } = electLeader(offers ?? [offer]);
    if (rank !== task.rank) {
      const merit = offer.problem !== null && problem === null ? 'has working devices' : 'holds the newest checkpoint';
      reporter.note(`task ${rank} coordinates, because ${host} ${merit}`);
      const leader = { rank, host: followers.addressOf(rank) };
      const isOnOtherNode = leader.host !== followers.addressOf(task.rank);
      await followers.close({ kind: 'redirect', ...leader });
      await metrics?.end('resumed');
      return { ...leader, isOnOtherNode };
    }
    const group = offers === null ? null : followers.group(flags.workers, () => offerOf(task, flags, stop.signal));
    const [warning] = offers?.flatMap((other) => overruledFlagsWarning(other, offer) ?? []) ?? [];
    if (warning !== undefined) reporter.warn(warning);
    const releaseMetricsPort = async (): Promise<void> => await metrics?.[Symbol.asyncDispose]();
    // The run's disk may have been mounted, or the run resumed, while this task waited for the others.
    await detached?.checkClaim(flags.runDir, stop);
    const { code, report } = await runCoordinator(coordinate, task, {
      stop,
      group,
      overSsh: detached,
      releaseMetricsPort,
    });
    await followers.close({ kind: 'end', code, error: null, report });
    const isPreempted = detached !== null || isEviction(task, stop.signal.reason, process.env);
    const unasked = isPreempted ? 'preempted' : isHangup(stop.signal.reason) ? 'failed' : 'stopped';
    await metrics?.end(stop.isAsked ? 'stopped' : code === EXIT.OK ? 'complete' : unasked);
    return code;
  } catch (error) {
    await followers.close({ kind: 'end', code: exitCodeOf(error), error: (error as Error).message, report: null });
    await metrics?.end('failed');
    throw error;
  }
}

async function runCoordinator(
  coordinate: Coordinate,
  task: Task,
  job: Omit<ScheduledJob, 'onReport' | 'isEvicted'>,
): Promise<{ code: number; report: object | null }> {
  const { stop } = job;
  const ending: { report: { readonly complete: boolean } | null } = { report: null };
  let code: number = EXIT.OK;
  try {
    stop.signal.throwIfAborted();
    const isEvicted = (): boolean => !stop.isAsked && isEviction(task, stop.signal.reason, process.env);
    code = await coordinate({ ...job, isEvicted, onReport: (report) => (ending.report = report) });
  } catch (error) {
    if (!stop.signal.aborted || error !== stop.signal.reason) throw asTaskError(error, task);
  }
  // A scheduler must not take a preempted job for a finished one. On `--hosts`, another task's signal may have ended it.
  const isUnasked = (stop.signal.aborted || job.overSsh !== null) && !stop.isAsked;
  const isPreempted = code === EXIT.OK && isUnasked && ending.report?.complete !== true;
  return { code: isPreempted ? EXIT.PREEMPTED : code, ...ending };
}

/** Without CIRCLET_SECRET, the tasks authenticate each other by a secret that task 0 writes to a shared folder. */
function defaultSecret({ rank, job }: Task, { security, runs, runDir }: RunTaskFlags): JobSecret {
  // The handshake always needs a key, so without security all tasks use this publicly known text.
  if (security === 'plain') return fixedSecret('--security=plain');
  const isFolder = runDir !== undefined && !runDir.includes('://');
  const writesSecret = rank === 0;
  const path = resolve(isFolder ? join(runDir, SECRET_FILE) : join(runs, `${SECRET_FILE}-${job}`));
  return sharedSecret(path, writesSecret);
}

/** Returns what this node offers to the job's leader: its cores and GPUs, or the problem that makes it unusable. */
async function offerOf(
  { rank, size, job, jobByFolder }: Task,
  flags: RunTaskFlags,
  signal: AbortSignal,
): Promise<Offer> {
  const status = existsSync('/proc/self/status') ? readFileSync('/proc/self/status', 'utf8') : '';
  const offer: Offer = {
    ...{ version: CIRCLET_VERSION, codeHash: codeHash(), rank, size, host: hostname(), gpus: [], problem: null },
    machine: machineId(),
    job,
    jobByFolder,
    options: { ...flags },
    cpuSet: /^Cpus_allowed_list:\s*(.*)$/m.exec(status)?.[1] ?? '',
    ...allocatedCores(process.env),
    // The steps of this node's newest checkpoints decide which task leads.
    ...stepsOnThisNode(flags),
    hasData: flags.data !== undefined && existsSync(expandHome(flags.data)),
  };
  const asDead = (id: string): Offer['gpus'][number] => ({ id, uuid: '' });
  let hasGpus = false;
  try {
    const device = deviceChoice(flags.device);
    const { gpus, dead = [] } = await chooseGpus(device, process.env);
    hasGpus = gpus.length > 0;
    await installForDevice(device, signal);
    return { ...offer, gpus: [...gpus.map(({ id, uuid }) => ({ id, uuid })), ...dead.map(asDead)] };
  } catch (error) {
    const hasDeadDriver = error instanceof DeviceError && error.fault === 'driver';
    const dead = hasDeadDriver ? (error.dead ?? namedGpus(process.env)) : [];
    // Unless other nodes can make up for dead GPUs, the leader fails the whole job, so that no task waits for this one.
    return { ...offer, gpus: dead.map(asDead), hasDeadDriver, ...describeSetupError(error, hasGpus) };
  }
}

/** Explains why choosing GPUs or installing TensorFlow failed, and tells whether the node or the user is at fault. */
function describeSetupError(error: unknown, hasGpus: boolean): { problem: string; isNodeFault: boolean } {
  // An install error has a `fault` if its download failed, and a device error has one if the driver does not answer.
  const { code, fault } = error as { code?: string; fault?: string };
  const install = `${commandLine('install')}${hasGpus ? ' --flavour=gpu' : ''}`;
  const mayBeOffline = code === 'CIRCLET_TENSORFLOW_INSTALL' && fault !== undefined && fault !== 'disk-full';
  const isUserError = error instanceof UsageError || (code === 'CIRCLET_TENSORFLOW_DEVICE' && fault === undefined);
  const advice = mayBeOffline ? `. ${onLoginNode(install)}` : '';
  return { problem: `${messageOf(error)}${advice}`, isNodeFault: !isUserError };
}

/** Turns a fault of this node into an error whose exit code makes the job retry. */
function asTaskError(error: unknown, task: Task): unknown {
  if (error instanceof NodeFaultError) return error;
  const { code, message, url, isLocked } = error as { code?: string; message: string; url?: string; isLocked?: true };
  const isOffline = code === 'CIRCLET_HUB_OFFLINE';
  const hubModelUrl = isOffline || code === 'CIRCLET_HUB_UNAVAILABLE' ? url : undefined;
  const advice =
    hubModelUrl === undefined
      ? ''
      : ` ${onLoginNode(`${commandLine('import')} --weights=${hubModelUrl} --out=runs/pretrained`)}`;
  if (isOffline) return Object.assign(error as Error, { message: `${message}${advice}` });
  // A scheduler may restart a job while the old one, which it has given up on, is still saving its checkpoint.
  const awaitsEarlierJob = isScheduled(task) && (isLocked === true || code === 'CIRCLET_STORAGE_LOCKED');
  if (!isNodeFault(error) && !awaitsEarlierJob) return error;
  return new NodeFaultError(`Task ${task.rank} on ${hostname()}: ${message}${advice}`, { cause: error });
}

function onLoginNode(command: string): string {
  return `If the nodes have no internet, run this on the login node, whose cache they share: ${command}`;
}
