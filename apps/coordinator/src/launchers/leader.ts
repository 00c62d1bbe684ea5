import { UsageError } from '@circlet/common';
import { isLoopback } from '@circlet/security';
import { exitCodeOf, NodeFaultError, RendezvousError } from '../errors.ts';
import type { TaskGroup } from '../job/job-options.ts';
import { startWorkers } from '../processes/worker-processes.ts';
import { type Channel, listenForTasks, type TaskMessage } from './channel.ts';
import type { Leader } from './follower.ts';
import { type Offer, type Placement, placeWorkers } from './placement.ts';
import { LOOPBACK, type Task } from './task.ts';
import type { TaskStop } from './task-stop.ts';

/**
 * The leader's connections to the other tasks of a job, its followers. A task is a process that a launcher such as
 * Slurm started, and the leader is the one that coordinates training. Each task sends an `Offer` of its GPUs and cores,
 * and is assigned a range of slots. A slot is a worker's index, which stays the same across restarts.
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

interface Follower {
  readonly offer: Offer;
  readonly channel: Channel;
}

/** Handles the followers' events after their workers have started. */
interface Listeners {
  arrived(follower: Follower): void;
  message(message: TaskMessage): void;
  lost(follower: Follower): void;
}

/** An elastic job with its minimum of tasks waits this long for more, like torchrun's `last_call_timeout`. */
const LAST_CALL_MS = 30_000;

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
  /** The connected followers, by rank. */
  const present = new Map<number, Follower>();
  /** The offers of all tasks, with the leader's first. It is empty until `gather` has succeeded. */
  let offers: Offer[] = [];
  let listeners: Listeners | null = null;
  let recheckGathering = (): void => undefined;
  let isClosed = false;
  const readFromFollower = async (channel: Channel): Promise<void> => {
    let follower: Follower | null = null;
    for await (const message of channel) {
      if (message.kind === 'stop') stop.request(message.reason);
      else if (message.kind !== 'offer') listeners?.message(message);
      // A task that a scheduler has restarted early must not join the job that is ending. It keeps trying, and finds the next one.
      else if (isClosed || stop.signal.aborted) void channel.close();
      else {
        follower = { offer: message.offer, channel };
        admit(follower);
      }
    }
    // The connection has ended. Its follower is lost, unless it was never admitted or has been replaced.
    if (follower === null || present.get(follower.offer.rank) !== follower) return;
    present.delete(follower.offer.rank);
    if (!isClosed) listeners?.lost(follower);
  };
  const admit = (follower: Follower): void => {
    const { offer, channel } = follower;
    const problem = problemOf(offer, leaderOffer, [leaderOffer]);
    // While `offers` is empty, `gather` reports a problem instead, for the whole job.
    if (problem !== null && offers.length > 0) return void dismiss(channel, problem);
    const former = present.get(offer.rank);
    present.set(offer.rank, follower);
    if (former !== undefined) {
      void dismiss(
        former.channel,
        new NodeFaultError(`Another task with rank ${offer.rank} has started on ${offer.host}.`),
      );
    }
    listeners?.arrived(follower);
    recheckGathering();
  };
  const address = { host: task.host === LOOPBACK ? LOOPBACK : undefined, port: task.port };
  const stopListening = await listenForTasks(address, secret, (channel) => void readFromFollower(channel));
  // A node may resolve its own name to 127.0.1.1, so its address is learnt from the connection of another node.
  const leaderAddress = (): string =>
    [...present.values()].map(({ channel }) => channel.localHost).find((host) => !isLoopback(host)) ?? LOOPBACK;
  return {
    gather: (timeoutMs) =>
      new Promise<Offer[] | null>((resolve, reject) => {
        const timer = setTimeout(() => reject(missingTasks(task, present, timeoutMs)), timeoutMs).unref();
        let lastCall: NodeJS.Timeout | undefined;
        const check = (isLastCallOver = false): void => {
          if (offers.length > 0) return;
          const others = [...present.values()].map(({ offer }) => offer).sort((a, b) => a.rank - b.rank);
          const all = [leaderOffer, ...others];
          const hasMinTasks = all.length >= (task.minSize ?? task.size);
          // With the minimum of tasks present, each arrival restarts the wait for more (the last call).
          clearTimeout(lastCall);
          const waitMs = Math.min(lastCallMs, timeoutMs / 2);
          if (hasMinTasks && !isLastCallOver) lastCall = setTimeout(() => check(true), waitMs).unref();
          // A problem ends the job once all tasks have connected and can get the error. A wrong size ends it at once.
          const hasWrongSize = others.some(({ size }) => size !== task.size);
          const isWaitOver = all.length === task.size || (hasMinTasks && isLastCallOver) || hasWrongSize;
          if (!isWaitOver && !stop.signal.aborted) return;
          clearTimeout(timer);
          if (stop.signal.aborted) return resolve(null);
          const [problem] = all.flatMap((offer) => problemOf(offer, leaderOffer, all) ?? []);
          if (problem !== undefined) return reject(problem);
          offers = all;
          resolve(offers);
        };
        recheckGathering = () => check();
        stop.signal.addEventListener('abort', recheckGathering);
        recheckGathering();
      }),
    addressOf(rank) {
      const host = present.get(rank)?.channel.remoteHost ?? LOOPBACK;
      return isLoopback(host) ? leaderAddress() : host;
    },
    group: function group(totalWorkers, maxWorkers?: number): TaskGroup {
      const placements = placeWorkers(offers, totalWorkers, maxWorkers);
      return {
        address: leaderAddress(),
        numTasks: offers.length,
        numNodes: new Set(offers.map(({ host }) => host)).size,
        numWorkers: placements.reduce((sum, { numWorkers }) => sum + numWorkers, 0),
        numGpus: placements.reduce((sum, { gpus }) => sum + gpus.length, 0),
        own: placements[0] as Placement,
        limitedTo: (limit) => group(totalWorkers, limit),
        startWorkers(options, handlers, job) {
          // The environment, the token function and the process tree are local to each task, and are not sent.
          const { environment: _environment, joinToken: _joinToken, tree: _tree, ...common } = options;
          const workerOptionsOf = ({ rank: _rank, ...placement }: Placement) => ({
            ...{ ...common, ...placement, isSupervised: true },
            threads: job.threads ?? placement.threads,
          });
          const taskOfSlot = (slot: number): number =>
            placements.findLast(({ firstSlot }) => firstSlot <= slot)?.rank ?? 0;
          // A lost task's worker is reported as killed by a signal (true), without any last lines of output.
          const reportLost = (slot: number): void =>
            handlers.exited(slot, `was lost with task ${taskOfSlot(slot)}`, true, []);
          listeners = {
            arrived({ offer, channel }) {
              const index = placements.findIndex(({ rank }) => rank === offer.rank);
              // A replacement keeps the slots of its predecessor, but its node may number the GPUs differently.
              const currentGpuId = (formerId: string): string => {
                const gpuIndex = offers[index]?.gpus.findIndex(({ id }) => id === formerId) ?? 0;
                return offer.gpus[gpuIndex]?.id ?? formerId;
              };
              // If an elastic job has started without this task, the task has no placement and gets no workers.
              const placement = placements[index] ?? { ...(placements[0] as Placement), numWorkers: 0, gpus: [] };
              const workers = workerOptionsOf({ ...placement, gpus: placement.gpus.map(currentGpuId) });
              channel.send({ kind: 'start', workers, token: job.token });
            },
            message(message) {
              if (message.kind === 'line') handlers.line(message.slot, message.text);
              if (message.kind === 'crashed') handlers.crashed?.(message.crash);
              if (message.kind === 'exited')
                handlers.exited(message.slot, message.how, message.bySignal, message.lastLines);
            },
            lost({ offer }) {
              for (let slot = 0; slot < options.numWorkers; slot++)
                if (taskOfSlot(slot) === offer.rank) reportLost(slot);
            },
          };
          present.forEach(listeners.arrived);
          for (let slot = 0; slot < options.numWorkers; slot++) {
            if (taskOfSlot(slot) !== leaderOffer.rank && !present.has(taskOfSlot(slot))) reportLost(slot);
          }
          const local = startWorkers({ ...options, ...workerOptionsOf(placements[0] as Placement) }, handlers);
          return {
            ...local,
            // These workers exit with their task (`isSupervised`), so a later coordinator has none to adopt.
            started: [],
            restart(slot) {
              const follower = present.get(taskOfSlot(slot));
              if (taskOfSlot(slot) === leaderOffer.rank) local.restart(slot);
              else if (follower !== undefined) follower.channel.send({ kind: 'restart', slot });
              // A run in progress waits for the scheduler to replace the task. One that has not begun would wait for ever.
              else if (!job.hasTrained()) reportLost(slot);
            },
          };
        },
      };
    },
    async close(last) {
      isClosed = true;
      stopListening();
      present.forEach(({ channel }) => channel.send(last));
      await Promise.all([...present.values()].map(({ channel }) => channel.close()));
    },
  };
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

/** Returns why a task cannot train. A problem that one of the job's other tasks (`all`) does not have is its node's fault. */
function problemOf(offer: Offer, leaderOffer: Offer, all: readonly Offer[]): Error | null {
  const who = `Task ${offer.rank} on ${offer.host}`;
  if (offer.version !== leaderOffer.version) {
    return new UsageError(
      `${who} runs Circlet ${offer.version}, and task ${leaderOffer.rank} runs ${leaderOffer.version}. Install the same release on all nodes.`,
    );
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

function missingTasks({ rank, size, port }: Task, present: ReadonlyMap<number, unknown>, timeoutMs: number): Error {
  const missing = [...Array(size).keys()].filter((other) => other !== rank && !present.has(other));
  return new RendezvousError(
    `Of ${size} tasks, these have not reached port ${port} of this node within ${timeoutMs / 1000} s: ${missing.join(', ')}. Read their output, and check the firewall. To train in this process alone, pass --standalone.`,
  );
}
