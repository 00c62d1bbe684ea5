import type { WorkFacts } from './run-facts.ts';

/** The cost of training on 1,000 images. A value is null if it is unknown. */
export interface Cost {
  /** The wall-clock time summed over all workers. `processorSeconds` is their CPU time. */
  readonly workerSeconds: number | null;
  readonly processorSeconds: number | null;
  /** The cost in the currency of the hourly price. */
  readonly money: number | null;
}

/** Computes the cost of 1,000 images. `hourlyPrice` is for one worker, or null if the user gave none. */
export function costPerThousand(work: WorkFacts, hourlyPrice: number | null): Cost {
  const per = (amount: number | null): number | null =>
    amount === null || work.images === 0 ? null : (1000 * amount) / work.images;
  const workerSeconds = per(work.workerSeconds);
  return {
    workerSeconds,
    processorSeconds: per(work.processorSeconds),
    money: hourlyPrice === null || workerSeconds === null ? null : (workerSeconds / 3600) * hourlyPrice,
  };
}

/** The throughput over the whole training, including validations and checkpoints. */
export interface Speed {
  readonly imagesPerSecond: number | null;
  /** The mean FLOP/s of one worker. */
  readonly flopsPerWorker: number | null;
  /** That rate as a fraction of the measured peak, also known as model FLOPs utilization (MFU). */
  readonly shareOfLimit: number | null;
}

export function speedOf({ images, trainSeconds, workerSeconds, flops, limitPerWorker }: WorkFacts): Speed {
  const flopsPerWorker =
    flops === null || flops === 0 || workerSeconds === null || workerSeconds === 0 ? null : flops / workerSeconds;
  const isLimitKnown = flopsPerWorker !== null && limitPerWorker !== null && limitPerWorker > 0;
  return {
    imagesPerSecond: trainSeconds > 0 ? images / trainSeconds : null,
    flopsPerWorker,
    shareOfLimit: isLimitKnown ? flopsPerWorker / limitPerWorker : null,
  };
}
