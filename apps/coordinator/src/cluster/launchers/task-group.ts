// Runs workers on all tasks of a job. A task is a process that a launcher such as Slurm started. The leader is the task
// that coordinates training: it starts its own workers, and tells the other tasks, its followers, to start theirs.
// A slot is a worker's index, which survives restarts, and a placement is a task's range of slots with their GPUs.
// With two tasks of four GPUs, the leader gets the slots 0 to 3, and the follower gets 4 to 7.
import type { GroupRun, TaskGroup } from '../job/job-options.ts';
import {
  startWorkers,
  type WorkerProcesses,
  type WorkerProcessesHandlers,
  type WorkerProcessesOptions,
} from '../processes/worker-processes.ts';
import { overruledFlagsWarning } from './overruled-flags.ts';
import type { Offer } from '../job/offer.ts';
import { type Absence, isUncounted, machineOf, type Placement, placeWorkers } from './placement.ts';
import type { LeaderEnd } from './task-channel.ts';
import type { RemoteWorkers, TaskMessage } from './task-messages.ts';
import { hasWorkingGpus, type OfferAgain, placeCounted, placeUncounted, startUntilCounted } from './uncounted-gpus.ts';

const LEAVE_POLL_MS = 250;
const TIMEOUT_POLL_MS = 1_000;

export interface Follower {
  readonly offer: Offer;
  readonly channel: LeaderEnd;
}

export interface ConnectedTasks {
  readonly leaderOffer: Offer;
  /** The GPUs and cores of the tasks that the job began with. The leader's come first. */
  readonly offers: readonly Offer[];
  readonly absence: Absence | undefined;
  /** The connected followers, by rank. */
  readonly present: ReadonlyMap<number, Follower>;
  /** The callbacks for the followers' events. They are null until the workers start. */
  listeners: {
    arrived(follower: Follower): void;
    message(message: TaskMessage): void;
    lost(follower: Follower): void;
  } | null;
  leaderAddress(): string;
  addressOf(rank: number): string;
}

interface GroupOptions {
  /** The value of `--workers`. */
  readonly totalWorkers: number | undefined;
  readonly maxWorkers?: number;
  /** Looks at the leader's hardware again. */
  readonly offerAgain: OfferAgain | undefined;
}

/** Divides the workers among the tasks. @throws UsageError */
export function taskGroup(tasks: ConnectedTasks, groupOptions: GroupOptions): TaskGroup {
  const { totalWorkers, maxWorkers = Infinity, offerAgain } = groupOptions;
  const offers = allOffers(tasks);
  const placements = placeWorkers(offers, totalWorkers, maxWorkers);
  const numWorkersOf = ({ rank }: Offer): number => placements.find((one) => one.rank === rank)?.numWorkers ?? 0;
  // A recipe that leaves counted GPUs idle has no use for further ones.
  const usesAll = totalWorkers === undefined && countWorkers(placeWorkers(offers)) <= maxWorkers;
  const uncounted = offers.filter((offer) => isUncounted(offer, offers) && (usesAll || numWorkersOf(offer) > 0));
  return {
    address: tasks.leaderAddress(),
    numTasks: offers.length,
    numNodes: new Set(offers.map(machineOf)).size,
    numWorkers: countWorkers(placements),
    numGpus: placements.reduce((sum, { gpus }) => sum + gpus.length, 0),
    // A task's flags may hold credentials, and the shares are written to a file.
    shares: tasks.offers.map(({ options: _options, ...offer }) => ({
      offer,
      numWorkers: numWorkersOf(offer),
      address: tasks.addressOf(offer.rank),
    })),
    absentWorkers: (tasks.absence?.offers ?? []).flatMap((offer) =>
      new Array<string>(numWorkersOf(offer)).fill(offer.host),
    ),
    uncounted: usesAll ? uncounted : [],
    own: placements[0] as Placement,
    limitedTo: (limit) => taskGroup(tasks, { ...groupOptions, maxWorkers: limit }),
    startWorkers: (options, handlers, run) =>
      startOnAllTasks(tasks, { planned: placements, uncounted, offerAgain }, options, handlers, run),
  };
}

function countWorkers(placements: readonly Placement[]): number {
  return placements.reduce((sum, { numWorkers }) => sum + numWorkers, 0);
}

function allOffers({ offers, absence }: ConnectedTasks): Offer[] {
  return [...offers, ...(absence?.offers ?? [])];
}

function startOnAllTasks(
  tasks: ConnectedTasks,
  { planned, uncounted, offerAgain }: Pick<GroupOptions, 'offerAgain'> & { planned: Placement[]; uncounted: Offer[] },
  options: WorkerProcessesOptions,
  handlers: WorkerProcessesHandlers,
  run: GroupRun,
): WorkerProcesses {
  const { leaderOffer, present } = tasks;
  const offers = allOffers(tasks);
  const placements = planned.map((placement) => {
    const index = uncounted.findIndex(({ rank }) => rank === placement.rank);
    return index < 0 ? placement : placeUncounted(placement, options.numWorkers, index);
  });
  const uncountedRanks = new Set(uncounted.map(({ rank }) => rank));
  const workersFor = (offer: Offer): RemoteWorkers => {
    const index = offers.findIndex(({ rank }) => rank === offer.rank);
    if (hasWorkingGpus(offer) && uncountedRanks.delete(offer.rank)) {
      const taken = offers.flatMap(({ gpus }, at) => gpus.filter(({ id }) => placements[at]?.gpus.includes(id)));
      const takenUuids = taken.map(({ uuid }) => uuid);
      placements[index] = placeCounted(
        placements[index] as Placement,
        offer,
        takenUuids,
        planned[index]?.numWorkers ?? 0,
        Math.max(...offers.map(({ gpus }) => gpus.length)),
      );
      offers[index] = offer;
    }
    return optionsForTask(options, placementOf(offer, offers, placements), run);
  };
  const taskOfSlot = (slot: number): number =>
    placements.find(({ firstSlot, numWorkers }) => firstSlot <= slot && slot < firstSlot + numWorkers)?.rank ?? -1;
  const reportLost = (slot: number): void =>
    handlers.exited(slot, `was lost with task ${taskOfSlot(slot)}`, /* bySignal */ true, /* lastLines */ []);
  let timeoutMs = run.taskTimeoutMs();
  const shareTimeout = (channel: LeaderEnd): void => {
    channel.setTimeout(timeoutMs);
    channel.send({ kind: 'timeout', timeoutMs });
  };
  // The workers decide whether the head is sharded before their first step.
  const polling = setInterval(() => {
    if (run.hasTrained()) clearInterval(polling);
    if (run.taskTimeoutMs() === timeoutMs) return;
    timeoutMs = run.taskTimeoutMs();
    present.forEach(({ channel }) => shareTimeout(channel));
  }, TIMEOUT_POLL_MS).unref();
  const startOnFollower = ({ offer, channel }: Follower): void => {
    const workers = workersFor(offer);
    const warning = overruledFlagsWarning(offer, leaderOffer);
    if (warning !== null) channel.send({ kind: 'warning', text: warning });
    shareTimeout(channel);
    channel.send({
      kind: 'start',
      workers,
      token: run.token,
      isUncounted: uncountedRanks.has(offer.rank),
      leaderHost: channel.localHost,
    });
  };
  const slotsOf = (rank: number): number[] => {
    const { firstSlot = 0, numWorkers = 0 } = placements.find((placement) => placement.rank === rank) ?? {};
    return Array.from({ length: numWorkers }, (_, index) => firstSlot + index);
  };
  /** The tasks that have asked to leave. The end of their workers is reported once, when they disconnect. */
  const leavers = new WeakSet<Follower>();
  const isLeaving = (slot: number): boolean => leavers.has(present.get(taskOfSlot(slot)) as Follower);
  const letLeave = (follower: Follower, reason: string): void => {
    const { rank } = follower.offer;
    if (present.get(rank) !== follower) return;
    leavers.add(follower);
    if (run.release(slotsOf(rank), reason)) follower.channel.send({ kind: 'left' });
    else setTimeout(letLeave, LEAVE_POLL_MS, follower, reason).unref();
  };
  tasks.listeners = {
    arrived: startOnFollower,
    message(message) {
      if (message.kind === 'offer' && uncountedRanks.has(message.offer.rank) && present.has(message.offer.rank))
        startOnFollower({ ...(present.get(message.offer.rank) as Follower), offer: message.offer });
      if (message.kind === 'line') handlers.line(message.slot, message.text);
      if (message.kind === 'crashed') handlers.crashed?.(message.crash);
      if (message.kind === 'exited' && !isLeaving(message.slot))
        handlers.exited(message.slot, message.how, message.bySignal, message.lastLines);
      if (message.kind === 'leave' && present.has(message.rank))
        letLeave(present.get(message.rank) as Follower, message.reason);
    },
    lost: ({ offer }) => slotsOf(offer.rank).forEach(reportLost),
  };

  present.forEach(startOnFollower);
  for (const { rank } of tasks.offers) {
    if (rank !== leaderOffer.rank && !present.has(rank)) slotsOf(rank).forEach(reportLost);
  }
  const startHere = (offer: Offer): WorkerProcesses => {
    const own = { ...options, ...workersFor(offer) };
    if (!uncountedRanks.has(offer.rank)) return startWorkers(own, handlers);
    return startUntilCounted(offerAgain, (counted) => (local = startHere(counted)))(own, handlers);
  };
  let local = startHere(leaderOffer);
  return {
    ended: () => local.ended(),
    kill: () => local.kill(),
    // `started` lists the processes that a later coordinator could adopt. These workers exit with their task instead.
    started: [],
    placeOf(slot) {
      const rank = taskOfSlot(slot);
      const offer = present.get(rank)?.offer ?? offers.find((other) => other.rank === rank) ?? leaderOffer;
      return { host: offer.host, isLost: rank !== leaderOffer.rank && !present.has(rank) };
    },
    restart(slot) {
      const follower = present.get(taskOfSlot(slot));
      if (taskOfSlot(slot) === leaderOffer.rank) local.restart(slot);
      else if (follower !== undefined) follower.channel.send({ kind: 'restart', slot });
      // A run in progress waits for the scheduler to replace the task. One that has not begun would wait for ever.
      else if (!run.hasTrained()) reportLost(slot);
    },
  };
}

/** Returns the placement of a follower, which may have connected after the job began. */
function placementOf(offer: Offer, offers: readonly Offer[], placements: readonly Placement[]): Placement {
  const index = placements.findIndex(({ rank }) => rank === offer.rank);
  // A replacement keeps the slots of its predecessor, but its node may number the GPUs differently.
  // If it has fewer, the last workers get one that does not exist and fail, instead of sharing another's GPU.
  const currentGpuId = (formerId: string): string => {
    const gpuIndex = offers[index]?.gpus.findIndex(({ id }) => id === formerId) ?? 0;
    return offer.gpus[gpuIndex]?.id ?? (offer.gpus.some(({ id }) => id === formerId) ? '-1' : formerId);
  };
  // If an elastic job has started without this task, the task has no placement and gets no workers.
  const placement = placements[index] ?? { ...(placements[0] as Placement), numWorkers: 0, gpus: [] };
  return { ...placement, gpus: placement.gpus.map(currentGpuId) };
}

/** Returns the options of one task's workers, without the three that each task supplies itself. */
function optionsForTask(
  { environment: _environment, joinToken: _joinToken, tree: _tree, ...common }: WorkerProcessesOptions,
  { rank: _rank, ...placement }: Placement,
  run: GroupRun,
): RemoteWorkers {
  return { ...common, ...placement, isSupervised: true, threads: run.threads ?? placement.threads };
}
