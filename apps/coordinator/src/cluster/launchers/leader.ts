import { hostname } from 'node:os';
import { hostForOthers, UsageError } from '@circlet/common';
import { FIREWALL_ADVICE, networkTest } from '@circlet/common/internal';
import { addressHint } from '@circlet/protocol/internal';
import { isLoopback } from '@circlet/security';
import { exitCodeOf, NodeFaultError, RendezvousError } from '../../errors.ts';
import type { TaskGroup } from '../job/job-options.ts';
import { otherCode } from '../membership/describe.ts';
import type { Leader } from './follower.ts';
import type { Offer } from '../job/offer.ts';
import type { Absence } from './placement.ts';
import { describePorts, LOOPBACK, type Task } from './task.ts';
import { type LeaderEnd, listenForTasks } from './task-channel.ts';
import { type ConnectedTasks, type Follower, taskGroup } from './task-group.ts';
import type { TaskMessage } from './task-messages.ts';
import type { TaskStop } from './task-stop.ts';
import type { OfferAgain } from './uncounted-gpus.ts';

/**
 * The leader's connections to the other tasks of a job, its followers. A task is a process that a launcher such as
 * Slurm started, and the leader is the one that coordinates training. Each task sends an `Offer` of its GPUs and cores.
 */
export interface Followers {
  /**
   * Waits for all tasks, and returns their offers with the leader's first. Returns null when the job is stopped before that.
   *
   * @param warn - It is told which tasks are missing whenever none has arrived for a while, and later their warnings.
   * @throws RendezvousError, and NodeFaultError or UsageError for a task that cannot train.
   */
  gather(timeoutMs: number, warn?: (text: string) => void): Promise<Offer[] | null>;
  /** The address at which all tasks reach the node of a task. */
  addressOf(rank: number): string;
  /** Returns what the coordinator needs to run workers in all tasks. @throws UsageError */
  group(totalWorkers: number | undefined, offerAgain?: OfferAgain): TaskGroup;
  /** Stops listening, sends a last message to every task and disconnects. */
  close(last: TaskMessage): Promise<void>;
}

/** An elastic job with its minimum of tasks waits this long for more, like torchrun's `last_call_timeout`. Any other job then warns. */
export const LAST_CALL_MS = 30_000;
const OTHER_JOB = {
  kind: 'refused',
  reason: 'another job, with another id, --run-dir or flags, listens there',
} as const;

/**
 * Opens the rendezvous of a job. Tasks connect and send their offers, `gather` fixes the list of offers, and `group`
 * divides the workers among them. A task that connects after that takes the place of a lost one with its rank.
 *
 * @throws PortInUseError
 */
export async function acceptFollowers(
  task: Task,
  leaderOffer: Offer,
  secret: string,
  stop: TaskStop,
  lastCallMs: number = LAST_CALL_MS,
): Promise<Followers> {
  const rendezvous = new Rendezvous(leaderOffer, task.absence, stop);
  const stopListening = await listenForTasks(task, secret, (channel) => void rendezvous.serve(channel));
  const { present } = rendezvous;
  return {
    gather: (timeoutMs, warn) => rendezvous.gather(task, timeoutMs, Math.min(lastCallMs, timeoutMs / 2), warn),
    addressOf: (rank) => rendezvous.addressOf(rank),
    group: (totalWorkers, offerAgain) => taskGroup(rendezvous, { totalWorkers, offerAgain }),
    async close(last) {
      rendezvous.isClosed = true;
      // A new leader on this node needs the port. Otherwise it stays open for a task whose connection has just broken.
      if (last.kind === 'redirect') stopListening();
      present.forEach(({ channel }) => channel.send(last));
      await Promise.all([...present.values()].map(({ channel }) => channel.close()));
      stopListening();
    },
  };
}

class Rendezvous implements ConnectedTasks {
  readonly leaderOffer: Offer;
  readonly absence: Absence | undefined;
  /** The connected followers, by rank. */
  readonly present = new Map<number, Follower>();
  /** The result of `gather`. */
  offers: readonly Offer[] = [];
  /** The task group sets these callbacks when it starts the workers. */
  listeners: ConnectedTasks['listeners'] = null;
  /** The last task that was turned away as another job's. */
  stranger: Offer | null = null;
  isClosed = false;
  #hasGathered = false;
  /** `gather` sets this callback, to learn of each new follower. */
  #onArrival: (() => void) | null = null;
  #warn: ((text: string) => void) | undefined;
  readonly #stop: TaskStop;

  constructor(leaderOffer: Offer, absence: Absence | undefined, stop: TaskStop) {
    this.leaderOffer = leaderOffer;
    this.absence = absence;
    this.#stop = stop;
  }

  /** Handles the messages of one channel until it ends. */
  async serve(channel: LeaderEnd): Promise<void> {
    let follower: Follower | null = null;
    for await (const message of channel) {
      // A connection has no say in the job unless its first message, an offer, is accepted.
      if (follower === null) {
        follower = message.kind === 'offer' ? this.#admit({ offer: message.offer, channel }) : null;
        if (follower === null) return await channel.close();
        continue;
      }
      if (message.kind === 'warning') this.#warn?.(message.text);
      if (message.kind === 'stop' && message.isAsked === true) this.#stop.isAsked = true;
      // Until the workers have started, the job cannot do without any task.
      const endsJob = message.kind === 'stop' || (message.kind === 'leave' && this.listeners === null);
      if (endsJob) this.#stop.request(message.reason);
      else this.listeners?.message(message);
    }
    if (follower !== null) this.#drop(follower);
  }

  #drop(follower: Follower | undefined): void {
    if (follower === undefined || this.present.get(follower.offer.rank) !== follower) return;
    follower.channel.end();
    this.present.delete(follower.offer.rank);
    if (!this.isClosed) this.listeners?.lost(follower);
  }

  /** Returns null, after telling the task why, if it cannot be part of this job. */
  #admit(follower: Follower): Follower | null {
    const { offer, channel } = follower;
    const refusal = this.#refusalOf(offer);
    if (refusal !== null) {
      channel.send(refusal);
      return null;
    }
    this.#drop(this.present.get(offer.rank));
    this.present.set(offer.rank, follower);
    this.listeners?.arrived(follower);
    this.#onArrival?.();
    return follower;
  }

  #refusalOf(offer: Offer): TaskMessage | null {
    if (!isOfJob(offer, this.leaderOffer)) {
      this.stranger = offer;
      return OTHER_JOB;
    }
    // A task that was restarted early retries, and joins the next job.
    if (this.isClosed || this.#stop.signal.aborted) return { kind: 'refused', reason: 'the job there is ending' };
    // The connection of a task that has died closes by itself, so one that is connected or about to return stays.
    const rival = this.present.get(offer.rank);
    if (rival?.channel.isOverdue === false)
      return { kind: 'refused', reason: `it already has a task ${offer.rank}, on ${rival.offer.host}` };
    // `gather` checks the first tasks together. A latecomer is compared with the leader, and fails alone.
    const problem = this.#hasGathered ? problemOf(offer, this.leaderOffer, [this.leaderOffer]) : null;
    return problem && { kind: 'end', code: exitCodeOf(problem), error: problem.message, report: null };
  }

  /** Waits until all tasks are present, or until the minimum is and no other has arrived for `lastCallMs`. */
  gather(task: Task, timeoutMs: number, lastCallMs: number, warn?: (text: string) => void): Promise<Offer[] | null> {
    const { leaderOffer, present } = this;
    const { signal } = this.#stop;
    this.#warn = warn;
    const numExpected = task.size - (this.absence?.offers.length ?? 0);
    return new Promise((resolve, reject) => {
      let lastCall: NodeJS.Timeout | undefined;
      const timer = setTimeout(() => {
        clearTimeout(lastCall);
        reject(new RendezvousError(missingTasks(task, this, `within ${timeoutMs / 1000} s`)));
      }, timeoutMs).unref();
      const finishIfGathered = (isLastCallOver = false): void => {
        if (this.#hasGathered) return;
        const others = [...present.values()].map(({ offer }) => offer).sort((a, b) => a.rank - b.rank);
        const all = [leaderOffer, ...others];
        const hasMinTasks = all.length >= (task.minSize ?? task.size);
        clearTimeout(lastCall);

        // Errors wait until all tasks have connected, unless the tasks disagree on how many they are.
        const disagreesOnTaskCount = others.some(({ size }) => size !== task.size);
        const isWaitOver = all.length === numExpected || (hasMinTasks && isLastCallOver) || disagreesOnTaskCount;
        if (!isWaitOver && !signal.aborted) {
          if (isLastCallOver) warn?.(missingTasks(task, this, 'yet'));
          else lastCall = setTimeout(() => finishIfGathered(/* isLastCallOver */ true), lastCallMs).unref();
          return;
        }

        clearTimeout(timer);
        if (signal.aborted) return resolve(null);
        const [problem] = all.flatMap((offer) => problemOf(offer, leaderOffer, all) ?? []);
        if (problem !== undefined) return reject(problem);
        this.offers = all;
        this.#hasGathered = true;
        resolve(all);
      };
      this.#onArrival = () => finishIfGathered();
      signal.addEventListener('abort', this.#onArrival);
      finishIfGathered();
    });
  }

  addressOf(rank: number): string {
    const host = this.present.get(rank)?.channel.remoteHost ?? LOOPBACK;
    return isLoopback(host) ? this.leaderAddress() : host;
  }

  /** A node may resolve its own name to 127.0.1.1, so its address is learnt from the connection of another node. */
  leaderAddress(): string {
    const ownAddresses = [...this.present.values()].map(({ channel }) => channel.localHost);
    return ownAddresses.find((host) => !isLoopback(host)) ?? this.absence?.ownAddress ?? LOOPBACK;
  }
}

/** Redirects every task of this job that connects to this one to the leader. @throws PortInUseError */
export async function redirectLatecomers(task: Task, { rank, host }: Leader, secret: string): Promise<Disposable> {
  const answer = async (channel: LeaderEnd): Promise<void> => {
    for await (const message of channel) {
      const isOwn = message.kind === 'offer' && isOfJob(message.offer, task);
      channel.send(isOwn ? { kind: 'redirect', rank, host } : OTHER_JOB);
      return await channel.close();
    }
  };
  return { [Symbol.dispose]: await listenForTasks(task, secret, (channel) => void answer(channel)) };
}

/** A task of an earlier release names no job, and is let in to be told that its release differs. */
function isOfJob(offer: Offer, { job, jobByFolder }: Pick<Offer, 'job' | 'jobByFolder'>): boolean {
  return (
    offer.job === undefined || offer.job === job || (jobByFolder !== undefined && offer.jobByFolder === jobByFolder)
  );
}

/** Returns why a task cannot train. A problem that one of the job's other tasks does not have is its node's fault. */
function problemOf(offer: Offer, leaderOffer: Offer, all: readonly Offer[]): Error | null {
  const who = `Task ${offer.rank} on ${offer.host}`;
  if (offer.version !== leaderOffer.version) {
    return new UsageError(
      `${who} runs Circlet ${offer.version}, and task ${leaderOffer.rank} runs ${leaderOffer.version}. Install the same release on all nodes.`,
    );
  }
  if (offer.codeHash !== leaderOffer.codeHash) {
    return new UsageError(`${otherCode(who, offer.codeHash, `task ${leaderOffer.rank}`, leaderOffer.codeHash)}.`);
  }
  if (offer.size !== leaderOffer.size || (offer !== leaderOffer && offer.rank === leaderOffer.rank)) {
    return new UsageError(
      `${who} belongs to a job of ${offer.size} tasks, and task ${leaderOffer.rank} to one of ${leaderOffer.size}. Give all nodes the same --nodes, and each its own rank.`,
    );
  }
  // The workers of dead GPUs report them, and the coordinator decides whether enough others are left.
  const isDispensable =
    offer.hasDeadDriver === true && all.some(({ gpus, problem }) => problem === null && gpus.length > 0);
  if (offer.problem !== null && !isDispensable) {
    const isNodeFault = offer.isNodeFault === true || all.some(({ problem }) => problem === null);
    return new (isNodeFault ? NodeFaultError : UsageError)(`${who}: ${offer.problem}`);
  }
  const withData = offer.hasData === false ? all.find(({ hasData }) => hasData === true) : undefined;
  if (withData === undefined) return null;
  return new NodeFaultError(
    `${who} does not find --data, although ${withData.host} does. Mount or copy the data to the same path on every node.`,
  );
}

function missingTasks({ rank, size, host, ports }: Task, rendezvous: Rendezvous, when: string): string {
  const { present, leaderOffer, absence, stranger } = rendezvous;
  const isAwaited = (other: number): boolean => absence?.offers.some((offer) => offer.rank === other) !== true;
  const missing = [...Array(size).keys()].filter((other) => other !== rank && !present.has(other) && isAwaited(other));
  const test = networkTest(rank === 0 ? host : hostname(), leaderOffer.options?.portRange);
  const hint =
    host === LOOPBACK
      ? ' It listens on the loopback only, so on several hosts pass --rendezvous=HOST.'
      : addressHint(hostForOthers('*'));
  const turnedAway =
    stranger !== null && missing.includes(stranger.rank)
      ? ` A task ${stranger.rank} on ${stranger.host} has connected with another job id, --run-dir or flags. If it belongs to this job, give it the same.`
      : '';
  return `Of ${size} tasks, these have not joined at ${describePorts(ports)} of ${hostname()} ${when}: ${missing.join(', ')}.${turnedAway}${hint} Read their output. If they start late, raise --rendezvous-timeout. ${FIREWALL_ADVICE}.${test} To train in this process alone, pass --standalone.`;
}
