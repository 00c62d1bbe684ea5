import { hostname } from 'node:os';
import { setTimeout as sleep } from 'node:timers/promises';
import { EXIT, UsageError } from '@circlet/common';
import { FIREWALL_ADVICE, hostAndPort, NAT_ADVICE, networkTest } from '@circlet/common/internal';
import { addressHint, dialHost } from '@circlet/protocol/internal';
import { RendezvousError, RunFailedError } from '../../errors.ts';
import { waitForExit } from '../job/local-workers.ts';
import { hostProcessTree } from '../processes/process-tree.ts';
import { startWorkers, type WorkerProcesses } from '../processes/worker-processes.ts';
import type { Reporter } from '../output/reporter.ts';
import type { Offer } from '../job/offer.ts';
import { type JobSecret, SECRET_VARIABLE } from './secret.ts';
import { FollowerEnd } from './task-channel.ts';
import { isWrongSecret, taskDialer } from './task-connection.ts';
import type { TaskMessage } from './task-messages.ts';
import { describePorts } from './task.ts';
import { type OfferAgain, startUntilCounted } from './uncounted-gpus.ts';

/** A task is one process that a launcher such as Slurm started. The leader is the task that runs the coordinator. */
export interface Leader {
  readonly rank: number;
  readonly host: string;
  /** A task that hands over the lead sets this if the new leader is on another node. Task 0 then redirects to it. */
  readonly isOnOtherNode?: boolean;
}

export interface FollowOptions {
  /** The leader listens at one of these ports, and other jobs may listen at the others. */
  readonly ports: readonly number[];
  /** This process's rank, GPUs and cores, which it sends to the leader. */
  readonly offer: Offer;
  readonly offerAgain?: OfferAgain;
  /** The key that authenticates the job's processes. It comes from a shared file or an environment variable. */
  readonly secret: JobSecret;
  /** The user's code files that this node was given. Those that the leader names are never loaded. */
  readonly plugins?: readonly string[];
  readonly timeoutMs: number;
  readonly stop: AbortSignal;
  /** It is set on `--hosts`, where only a stop that a person has asked for ends the whole job. */
  readonly overSsh?: { isAsked(): boolean; onJobEnd(code: number): void } | undefined;
  readonly reporter: Reporter;
  readonly onReport: (report: object) => void;
}

const RETRY_MS = 250;
/** A follower logs why it is still waiting after this time. */
const WARN_AFTER_MS = 15_000;

/**
 * Runs the workers of this task for the leader, the task that runs the coordinator. Nodes start in any order and their
 * names may not resolve at first, so it keeps trying to connect.
 *
 * @returns The job's exit code, or another task that leads it.
 * @throws RendezvousError, and the leader's error as a UsageError or RunFailedError
 */
export async function follow(leader: Leader, options: FollowOptions): Promise<number | Leader> {
  const { ports, offer, timeoutMs, stop, reporter } = options;
  const startMs = performance.now();
  /** The last obstacle at each port. */
  const obstacles: string[] = [];
  const where = `task ${leader.rank} at ${describePorts(ports)} of ${leader.host}`;
  const advice = `Check that it has started, or name its host with --rendezvous=HOST. ${FIREWALL_ADVICE}.${networkTest(leader.host, offer.options?.portRange)}`;
  const explain = (): string => `${[...new Set(obstacles)].join('; ')}.${addressHint(leader.host)} ${advice}`;
  let hasWarned = false;
  for (let index = 0; !stop.aborted; index = (index + 1) % ports.length) {
    const attempt = await tryToFollow(leader, ports[index] as number, options);
    if ('result' in attempt) return attempt.result;
    obstacles[index] = attempt.obstacle;
    const waitedMs = performance.now() - startMs;
    if (waitedMs > timeoutMs)
      throw new RendezvousError(
        `Task ${offer.rank} on ${hostname()} has not reached ${where} within ${timeoutMs / 1000} s: ${explain()}`,
      );
    if (waitedMs > WARN_AFTER_MS && !hasWarned) reporter.warn(`Still waiting for ${where}: ${explain()}`);
    hasWarned ||= waitedMs > WARN_AFTER_MS;
    if (index === ports.length - 1) await sleep(RETRY_MS);
  }
  return EXIT.PREEMPTED;
}

/** Makes one attempt to connect and serve the leader. An `obstacle` tells the user why it must be retried. */
async function tryToFollow(
  leader: Leader,
  port: number,
  options: FollowOptions,
): Promise<{ result: number | Leader } | { obstacle: string }> {
  const { secret, stop } = options;
  const secretText = secret.read();
  if (secretText === null) {
    const advice = `If the nodes share no folder, set ${SECRET_VARIABLE} to the same random text on all of them`;
    return { obstacle: `${secret.file} has not appeared. ${advice}` };
  }
  const dial = taskDialer(port, secretText);
  const channel = new FollowerEnd(leader.host, dial);
  try {
    await channel.open(stop);
  } catch (error) {
    const { code, message } = error as NodeJS.ErrnoException;
    const otherSecret = `port ${port} has another secret. If that is this job, set the same ${SECRET_VARIABLE} on all nodes`;
    return { obstacle: isWrongSecret(error as Error) ? otherSecret : (code ?? message) };
  }
  const tryHost = (host: string): Promise<unknown> =>
    dialHost(host, dial, channel.ended).then(({ connection }) => connection.destroy());
  const result = await serveLeader(leader, channel, tryHost, options).finally(() => channel.close());
  return typeof result === 'string' ? { obstacle: result } : { result };
}

/** Starts and restarts workers as the leader asks. Returns the reason if the connection ends before the job has begun. */
async function serveLeader(
  leader: Leader,
  channel: FollowerEnd,
  tryHost: (host: string) => Promise<unknown>,
  { offer, offerAgain, stop, reporter, onReport, plugins, overSsh }: FollowOptions,
): Promise<number | Leader | string> {
  const self = `task ${offer.rank} of ${offer.size} on ${hostname()}`;
  const forwardStop = (): void => {
    const [rank, reason] = [offer.rank, `task ${offer.rank} ${String(stop.reason)}`];
    if (overSsh === undefined) channel.send({ kind: 'stop', reason });
    else if (overSsh.isAsked()) channel.send({ kind: 'stop', reason: String(stop.reason), isAsked: true });
    else channel.send({ kind: 'leave', rank, reason: `${reason} on ${hostname()}` });
  };
  let workers: WorkerProcesses | null = null;
  let advice = FIREWALL_ADVICE;
  // A translated address does no harm where the real one is reached too, as behind a Kubernetes Service.
  const warnOfNat = (host: string): void => {
    if (channel.ended.aborted) return;
    advice = `Task ${leader.rank} is behind NAT: it answers at ${channel.remoteHost}, but not at its own address ${host}. ${NAT_ADVICE}`;
    const text = `The workers of ${self} cannot reach the coordinator. ${advice}.`;
    reporter.warn(text);
    channel.send({ kind: 'warning', text });
  };
  channel.send({ kind: 'offer', offer });
  if (stop.aborted) forwardStop();
  stop.addEventListener('abort', forwardStop);
  try {
    for await (const message of channel) {
      if (message.kind === 'redirect') return { rank: message.rank, host: message.host };
      if (message.kind === 'refused') return message.reason;
      if (message.kind === 'timeout') channel.setTimeout(message.timeoutMs);
      if (message.kind === 'warning') reporter.warn(message.text);
      if (message.kind === 'restart') workers?.restart(message.slot);
      if (message.kind === 'start') {
        workers = startTaskWorkers(message, channel, plugins, offerAgain, reporter, () => advice);
        const { numWorkers, coordinatorAddress } = message.workers;
        const { host } = hostAndPort(coordinatorAddress);
        if (message.leaderHost !== channel.remoteHost) tryHost(host).catch(() => warnOfNat(host));
        if (message.isUncounted === true) reporter.warn(`${self} waits for its GPUs. ${offer.problem ?? ''}`);
        else if (numWorkers > 0)
          reporter.note(`${self} runs ${numWorkers} of the workers; task ${leader.rank} prints the log`);
        else reporter.warn(`${self} stays idle, because the run has no use for it or has begun without it.`);
      }
      if (message.kind === 'left') {
        await waitForExit(workers);
        reporter.note(`${self} has left the job (${String(stop.reason)}), and the other tasks train on.`);
        return EXIT.PREEMPTED;
      }
      if (message.kind === 'end') {
        if (message.error === null) overSsh?.onJobEnd(message.code);
        await waitForExit(workers);
        if (message.error !== null)
          throw new (message.code === EXIT.USAGE ? UsageError : RunFailedError)(`${self}: ${message.error}`);
        if (message.report !== null) onReport(message.report);
        return message.code;
      }
    }
    if (workers === null) return 'it closed the connection before the job began. Read its output';
    const resume = overSsh === undefined ? ' The job resumes when it is started again with the same --run-dir.' : '';
    reporter.warn(`${self} has lost the coordinator.${resume}${networkTest(leader.host, offer.options?.portRange)}`);
    return EXIT.PREEMPTED;
  } finally {
    stop.removeEventListener('abort', forwardStop);
    workers?.kill();
  }
}

/** `advice` returns the remedy for a worker that does not reach the coordinator, of which this task knows more than it. */
function startTaskWorkers(
  { workers, token, isUncounted }: TaskMessage & { readonly kind: 'start' },
  channel: FollowerEnd,
  plugins: FollowOptions['plugins'],
  offerAgain: OfferAgain | undefined,
  reporter: Reporter,
  advice: () => string,
): WorkerProcesses {
  const start =
    isUncounted === true
      ? startUntilCounted(offerAgain, (offer) => channel.send({ kind: 'offer', offer }))
      : startWorkers;
  return start(
    { ...workers, plugins, environment: process.env, joinToken: () => token, tree: hostProcessTree() },
    {
      exited(slot, how, bySignal, lines) {
        const lastLines = lines.map((line) => line.replace(FIREWALL_ADVICE, advice()));
        channel.send({ kind: 'exited', slot, how, bySignal, lastLines });
      },
      crashed: (crash) => channel.send({ kind: 'crashed', crash }),
      line(slot, text) {
        if (!workers.verbose) return;
        if (channel.hasBacklog) reporter.note(`worker ${slot}: ${text}`);
        else channel.send({ kind: 'line', slot, text });
      },
    },
  );
}
