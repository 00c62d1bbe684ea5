import { UsageError } from '@circlet/common';
import type { Offer } from '../job/offer.ts';

/** The workers that one task starts. A slot is a worker's index in the whole job. */
export interface Placement {
  readonly rank: number;
  readonly firstSlot: number;
  readonly numWorkers: number;
  /** Entries for CUDA_VISIBLE_DEVICES, one for each worker. It is empty on the CPU. */
  readonly gpus: readonly string[];
  readonly threads: number;
}

/** Lets a job on `--hosts` start without some of its tasks, and keep their slots. */
export interface Absence {
  /** The last offers of the absent tasks. */
  readonly offers: readonly Offer[];
  /** The address at which they have reached this node before. */
  readonly ownAddress: string | undefined;
}

/** A task of an earlier release, or its stored offer, has only a name. */
export function machineOf({ host, machine = host }: Offer): string {
  return machine;
}

/** Returns the task that runs the coordinator: the first with the newest checkpoint, and if possible with working GPUs. */
export function electLeader(offers: readonly Offer[]): Offer {
  const hasSaved = offers.some(({ savedStep }) => savedStep >= 0);
  const stepOf = ({ savedStep, resumeStep = -1 }: Offer): number => (hasSaved ? savedStep : resumeStep);
  const newestStep = Math.max(...offers.map(stepOf));
  const candidates = offers.filter((offer) => stepOf(offer) === newestStep);
  return candidates.find(({ problem }) => problem === null) ?? (candidates[0] as Offer);
}

/**
 * Tells whether the number of a task's GPUs is unknown. Dead GPUs have no UUIDs, so two tasks of a host that name the same
 * ones may share them, or each have its own under the same indices.
 */
export function isUncounted(offer: Offer, offers: readonly Offer[]): boolean {
  if (offer.hasDeadDriver !== true) return false;
  const namesOf = (task: Offer): string => JSON.stringify([machineOf(task), task.gpus]);
  return offer.gpus.length === 0 || offers.some((other) => other !== offer && namesOf(other) === namesOf(offer));
}

/**
 * Gives each task its workers, GPUs and threads, with slots in the order of `offers`.
 *
 * @param totalWorkers - The value of `--workers`. By default there is one worker for each GPU, or for each task on the CPU.
 * @param maxWorkers - The most workers that the recipe can use. The last tasks get fewer, or none.
 * @throws UsageError when `totalWorkers` leaves a task nothing to do.
 */
export function placeWorkers(
  offers: readonly Offer[],
  totalWorkers?: number,
  maxWorkers: number = Infinity,
): Placement[] {
  if (totalWorkers !== undefined && totalWorkers < offers.length) {
    throw new UsageError(
      `--workers=${totalWorkers} counts the workers of the whole job, which has ${offers.length} tasks. Omit the flag, or start fewer tasks.`,
    );
  }
  const gpusKey = ({ gpus, rank }: Offer): string => gpus.map(({ uuid }) => uuid).join('') || `task ${rank}`;
  const gpusByTask = offers.map((offer) => {
    // Tasks that see the same GPUs split them into contiguous ranges of at least one GPU.
    const peers = offers.filter((other) => gpusKey(other) === gpusKey(offer));
    const ids = offer.gpus.map(({ id }) => id);
    if (ids.length > 0 && ids.length < peers.length && totalWorkers === undefined) {
      throw new UsageError(
        `${peers.length} tasks on ${offer.host} see the same ${ids.length} GPU(s). Start one task for each node or for each GPU, or pass --workers to share GPUs on purpose.`,
      );
    }
    const position = peers.indexOf(offer);
    const firstGpu = Math.floor((position * ids.length) / peers.length);
    const endGpu = Math.floor(((position + 1) * ids.length) / peers.length);
    return ids.slice(firstGpu, Math.max(firstGpu + 1, endGpu));
  });
  const numDevices = gpusByTask.map(({ length }, index) =>
    isUncounted(offers[index] as Offer, offers) ? 0 : Math.max(1, length),
  );
  // The workers that are too many for the counted GPUs were meant for the uncounted ones.
  const capacities = numDevices.map((count) => count || Infinity);
  const numWanted = totalWorkers === undefined ? numDevices : dealWorkers(totalWorkers, capacities);
  let numLeft = maxWorkers;
  const assignments = offers.map((offer, index) => {
    const gpus = gpusByTask[index] as string[];
    const numWorkers = Math.min(numWanted[index] as number, numLeft);
    numLeft -= numWorkers;
    return { offer, numWorkers, gpus: gpus.slice(0, numWorkers) };
  });
  const sumWorkers = (some: typeof assignments): number => some.reduce((sum, { numWorkers }) => sum + numWorkers, 0);
  return assignments.map(({ offer, numWorkers, gpus }, index) => {
    const onSameCores = assignments.filter(
      ({ offer: other }) => machineOf(other) === machineOf(offer) && other.cpuSet === offer.cpuSet,
    );
    const coresPerWorker =
      numWorkers === 0 ? 1 : Math.min(offer.cores / sumWorkers(onSameCores), (offer.maxCores ?? Infinity) / numWorkers);
    const firstSlot = sumWorkers(assignments.slice(0, index));
    return { rank: offer.rank, firstSlot, numWorkers, gpus, threads: Math.max(1, Math.floor(coresPerWorker)) };
  });
}

/** Deals workers to the tasks in turn, so 5 over 3 tasks gives 2, 2 and 1. No device gets a second before all have one. */
function dealWorkers(numWorkers: number, numDevices: readonly number[]): number[] {
  const tasks = numDevices.map((devices) => ({ devices, count: 0 }));
  const turnOf = ({ devices, count }: (typeof tasks)[number]): number =>
    Math.floor(count / devices) * numWorkers + count;
  for (let dealt = 0; dealt < numWorkers; dealt++) tasks.reduce((a, b) => (turnOf(b) < turnOf(a) ? b : a)).count++;
  return tasks.map(({ count }) => count);
}
