// A dead driver does not tell how many GPUs its host has, so the job is planned without them. The task runs one worker,
// which reports the fault and counts as missing. Each restart of that worker asks the driver again, and once it answers,
// every GPU gets a worker.
import type { Offer } from '../job/offer.ts';
import { startWorkers } from '../processes/worker-processes.ts';
import type { Placement } from './placement.ts';

/** Looks at this task's hardware again. */
export type OfferAgain = () => Promise<Offer>;

/** Each such task has this many slots to grow into, after those of the planned workers. Eight GPUs have up to 56 MIG slices. */
const RESERVED_SLOTS = 64;

/** Returns the placement of the workers that report a dead driver. Those that `--workers` has dealt to the task keep their slots. */
export function placeUncounted(planned: Placement, numPlannedWorkers: number, index: number): Placement {
  // Any entry of CUDA_VISIBLE_DEVICES makes a worker ask the driver.
  const gpus = ['0'];
  if (planned.numWorkers > 0) return { ...planned, gpus };
  return { ...planned, gpus, numWorkers: 1, firstSlot: numPlannedWorkers + index * RESERVED_SLOTS };
}

/**
 * Gives a repaired task the GPUs that no other task of its host has taken.
 * @param numDealt - The workers that `--workers` has dealt to the task, or 0 for one on each GPU.
 * @param mostGpus - The most GPUs that any other task has. More workers than that were meant to share GPUs.
 */
export function placeCounted(
  former: Placement,
  offer: Offer,
  takenUuids: readonly string[],
  numDealt: number,
  mostGpus: number,
): Placement {
  const free = offer.gpus.filter(({ uuid }) => uuid === '' || !takenUuids.includes(uuid));
  const numWorkers = numDealt || Math.min(free.length, RESERVED_SLOTS);
  const gpus = (free.length > 0 ? free : offer.gpus).slice(0, numWorkers).map(({ id }) => id);
  // A worker whose GPU has not come back gets one that does not exist, and so counts as missing.
  while (numDealt <= mostGpus && gpus.length < numDealt) gpus.push('-1');
  const cores = Math.min(offer.cores, offer.maxCores ?? Infinity);
  const threads = numDealt > 0 ? former.threads : Math.max(1, Math.floor(cores / offer.gpus.length));
  return { ...former, numWorkers, gpus, threads };
}

export function hasWorkingGpus({ gpus, problem }: Offer): boolean {
  return problem === null && gpus.length > 0;
}

/** Works like `startWorkers`, but asks the driver before each start. If it answers, `onCounted` is called instead, once. */
export function startUntilCounted(
  offerAgain: OfferAgain | undefined,
  onCounted: (offer: Offer) => void,
): typeof startWorkers {
  return (options, handlers) => {
    const workers = startWorkers({ ...options, numWorkers: 0 }, handlers);
    let isOver = false;
    let asking: Promise<Offer | undefined> | undefined;
    const start = async (slot: number): Promise<void> => {
      const offer = await (asking ??= offerAgain?.().catch(() => undefined));
      asking = undefined;
      if (isOver) return;
      if (offer === undefined || !hasWorkingGpus(offer)) return workers.restart(slot);
      isOver = true;
      onCounted(offer);
    };
    const { firstSlot = 0, numWorkers } = options;
    for (let slot = firstSlot; slot < firstSlot + numWorkers; slot++) void start(slot);
    return {
      ...workers,
      restart: (slot) => void start(slot),
      ended() {
        isOver = true;
        return workers.ended();
      },
      kill() {
        isOver = true;
        workers.kill();
      },
    };
  };
}
