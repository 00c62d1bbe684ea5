import { hostname } from 'node:os';
import { listSome, UsageError } from '@circlet/common';
import { FIREWALL_ADVICE } from '@circlet/common/internal';
import { isLoopback } from '@circlet/security';
import { exitCodeOf, NodeFaultError, RendezvousError } from '../../errors.ts';
import type { TaskGroup } from '../job/job-options.ts';
import { otherCode } from '../membership/describe.ts';
import { type Channel, listenForTasks, type TaskMessage } from './channel.ts';
import type { Leader } from './follower.ts';
import type { Offer } from '../job/offer.ts';
import type { Absence } from './placement.ts';
import { SECRET_VARIABLE } from './secret.ts';
import { LOOPBACK, type Task } from './task.ts';
import { type ConnectedTasks, type Follower, taskGroup } from './task-group.ts';
import type { TaskStop } from './task-stop.ts';

/**
 * The leader's connections to the other tasks of a job, its followers. A task is a process that a launcher such as
 * Slurm started, and the leader is the one that coordinates training. Each task sends an `Offer` of its GPUs and cores.
 */
export interface Followers {
  /**
   * Waits for all tasks, and returns their offers with the leader's first. Returns null when the job is stopped before that.
   *
   * @throws RendezvousError, and NodeFaultError or UsageError for a task that cannot train.
   */
  gather(timeoutMs: number): Promise<Offer[] | null>;
  /** The address at which all tasks reach the node of a task. */
  addressOf(rank: number): string;
  /** Returns what the coordinator needs to run workers in all tasks. @throws UsageError */
  group(totalWorkers: number | undefined): TaskGroup;
  /** Stops listening, sends a last message to every task and disconnects. */
  close(last: TaskMessage): Promise<void>;
}

/** An elastic job with its minimum of tasks waits this long for more, like torchrun's `last_call_timeout`. */
export const LAST_CALL_MS = 30_000;

/**
 * Opens the rendezvous of a job. Tasks connect and send their offers, `gather` fixes the list of offers, and `group`
 * divides the workers among them. A task that connects after that replaces the one with its rank.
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
  const address = { host: task.host === LOOPBACK ? LOOPBACK : undefined, port: task.port };
  const stopListening = await listenForTasks(
    address,
    secret,
    (channel) => void rendezvous.serve(channel),
    (host) => rendezvous.rejectedHosts.add(host),
  );
  const { present } = rendezvous;
  return {
    gather: (timeoutMs) => rendezvous.gather(task, timeoutMs, Math.min(lastCallMs, timeoutMs / 2)),
    addressOf: (rank) => rendezvous.addressOf(rank),
    group: (totalWorkers) => taskGroup(rendezvous, totalWorkers),
    async close(last) {
      rendezvous.isClosed = true;
      stopListening();
      present.forEach(({ channel }) => channel.send(last));
      await Promise.all([...present.values()].map(({ channel }) => channel.close()));
    },
  };
}

class Rendezvous implements ConnectedTasks {
  readonly leaderOffer: Offer;
  readonly absence: Absence | undefined;
  /** The connected followers, by rank. */
  readonly present = new Map<number, Follower>();
  /** The addresses from which a task has connected with another secret. */
  readonly rejectedHosts = new Set<string>();
  /** The result of `gather`. */
  offers: readonly Offer[] = [];
  /** The task group sets these callbacks when it starts the workers. */
  listeners: ConnectedTasks['listeners'] = null;
  isClosed = false;
  #hasGathered = false;
  /** `gather` sets this callback, to learn of each new follower. */
  #onArrival: (() => void) | null = null;
  #gatherTimer: NodeJS.Timeout | undefined;
  readonly #stop: TaskStop;

  constructor(leaderOffer: Offer, absence: Absence | undefined, stop: TaskStop) {
    this.leaderOffer = leaderOffer;
    this.absence = absence;
    this.#stop = stop;
  }

  /** Handles the messages of one connection until it ends. */
  async serve(channel: Channel): Promise<void> {
    let follower: Follower | null = null;
    for await (const message of channel) {
      if (message.kind === 'setting up') this.#gatherTimer?.refresh();
      if (message.kind === 'stop' && message.isAsked === true) this.#stop.isAsked = true;
      // Until the workers have started, the job cannot do without any task.
      const endsJob = message.kind === 'stop' || (message.kind === 'leave' && this.listeners === null);
      if (endsJob) this.#stop.request(message.reason);
      else if (message.kind !== 'offer') this.listeners?.message(message);
      // An ending job refuses offers. A task that was restarted early then retries, and joins the next job.
      else if (this.isClosed || this.#stop.signal.aborted) void channel.close();
      else {
        follower = { offer: message.offer, channel };
        this.#admit(follower);
      }
    }
    // The follower is lost, unless it was never admitted or has been replaced.
    if (follower === null || this.present.get(follower.offer.rank) !== follower) return;
    this.present.delete(follower.offer.rank);
    if (!this.isClosed) this.listeners?.lost(follower);
  }

  #admit(follower: Follower): void {
    const { offer, channel } = follower;
    // `gather` checks the first tasks together. A latecomer is compared with the leader, and fails alone.
    const problem = this.#hasGathered ? problemOf(offer, this.leaderOffer, [this.leaderOffer]) : null;
    if (problem !== null) return void dismiss(channel, problem);
    const former = this.present.get(offer.rank);
    this.present.set(offer.rank, follower);
    if (former !== undefined) {
      const replaced = new NodeFaultError(`Another task with rank ${offer.rank} has started on ${offer.host}.`);
      void dismiss(former.channel, replaced);
    }
    this.listeners?.arrived(follower);
    this.#onArrival?.();
  }

  /** Waits until all tasks are present, or until the minimum is and no other has arrived for `lastCallMs`. */
  gather(task: Task, timeoutMs: number, lastCallMs: number): Promise<Offer[] | null> {
    const { leaderOffer, present } = this;
    const { signal } = this.#stop;
    const numExpected = task.size - (this.absence?.offers.length ?? 0);
    return new Promise((resolve, reject) => {
      const timer = setTimeout(() => reject(missingTasks(task, this, timeoutMs)), timeoutMs).unref();
      this.#gatherTimer = timer;
      let lastCall: NodeJS.Timeout | undefined;
      const finishIfGathered = (isLastCallOver = false): void => {
        if (this.#hasGathered) return;
        const others = [...present.values()].map(({ offer }) => offer).sort((a, b) => a.rank - b.rank);
        const all = [leaderOffer, ...others];
        const hasMinTasks = all.length >= (task.minSize ?? task.size);
        clearTimeout(lastCall);
        if (hasMinTasks && !isLastCallOver)
          lastCall = setTimeout(() => finishIfGathered(/* isLastCallOver */ true), lastCallMs).unref();

        // Errors wait until all tasks have connected, unless the tasks disagree on how many they are.
        const disagreesOnTaskCount = others.some(({ size }) => size !== task.size);
        const isWaitOver = all.length === numExpected || (hasMinTasks && isLastCallOver) || disagreesOnTaskCount;
        if (!isWaitOver && !signal.aborted) return;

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

/** Redirects every task that connects to this task's port to the leader. @throws PortInUseError */
export async function redirectLatecomers(task: Task, { rank, host }: Leader, secret: string): Promise<Disposable> {
  const address = { host: task.host === LOOPBACK ? LOOPBACK : undefined, port: task.port };
  const stopListening = await listenForTasks(address, secret, (channel) => {
    channel.send({ kind: 'redirect', rank, host });
    void channel.close();
  });
  return { [Symbol.dispose]: stopListening };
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
  if (offer.problem !== null) {
    const isNodeFault = offer.isNodeFault === true || all.some(({ problem }) => problem === null);
    return new (isNodeFault ? NodeFaultError : UsageError)(`${who}: ${offer.problem}`);
  }
  const withData = offer.hasData === false ? all.find(({ hasData }) => hasData === true) : undefined;
  if (withData === undefined) return null;
  return new NodeFaultError(
    `${who} does not find --data, although ${withData.host} does. Mount or copy the data to the same path on every node.`,
  );
}

function dismiss(channel: Channel, error: Error): Promise<void> {
  channel.send({ kind: 'end', code: exitCodeOf(error), error: error.message, report: null });
  return channel.close();
}

function missingTasks({ rank, size, port }: Task, { present, rejectedHosts }: Rendezvous, timeoutMs: number): Error {
  const missing = [...Array(size).keys()].filter((other) => other !== rank && !present.has(other));
  const remedy =
    rejectedHosts.size === 0
      ? `Read their output. ${FIREWALL_ADVICE}. If they start later, raise --rendezvous-timeout. To train in this process alone, pass --standalone.`
      : `Connections from ${listSome([...rejectedHosts])} had another secret. Set the same ${SECRET_VARIABLE} on all nodes.`;
  return new RendezvousError(
    `Of ${size} tasks, these have not joined at port ${port} of ${hostname()} within ${timeoutMs / 1000} s: ${missing.join(', ')}. ${remedy}`,
  );
}
