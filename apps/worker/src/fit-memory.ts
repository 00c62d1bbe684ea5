import { CircletError } from '@circlet/common';
import { type MemoryPlan, withMemoryPlan } from '@circlet/recipe';
import { canShrink, largestMicroBatch } from '@circlet/recipe/internal';
import { gpusOf, type Runtime } from '@circlet/tensorflow';
import { estimateMemory, type TrainerOptions, TrainingPlanError } from '@circlet/training';
import { ShareTooLarge } from './errors.ts';
import { freeMibOf } from './own-device.ts';

/** If no plan seems to fit, plans that need at most this multiple of the smallest estimate count as equally small. */
const SIMILAR_SIZE = 1.1;
/** TensorFlow leaves this much of a recent GPU's free memory to CUDA and its libraries. */
const RESERVED_MIB = 1536;

/** The run's memory plan seems too large for this GPU. */
export class PlanTooLargeError extends CircletError {
  readonly code = 'CIRCLET_WORKER_OUT_OF_MEMORY';
  /** The index of the plan that the run should move to. */
  readonly nextMemoryPlan: number;
  /** Whether that plan seems too large as well. */
  readonly fitsNoPlan: boolean;

  constructor(neededBytes: number, availableBytes: number, nextMemoryPlan: number, fitsNoPlan = false) {
    super(describeShortage(neededBytes, availableBytes));
    this.nextMemoryPlan = nextMemoryPlan;
    this.fitsNoPlan = fitsNoPlan;
  }
}

function describeShortage(neededBytes: number, availableBytes: number): string {
  const [needed, available] = [neededBytes, availableBytes].map((bytes) => (bytes / 2 ** 30).toFixed(1));
  return `would need about ${needed} GiB of GPU memory, and has ${available} GiB`;
}

/** Returns how much memory TensorFlow can allocate on its GPU, or null on a CPU and where that is unknown. */
export async function availableGpuBytes(runtime: Runtime, uuid: string | undefined): Promise<number | null> {
  const limit = gpusOf(runtime)[0]?.memoryBytes;
  if (limit === undefined || uuid === undefined) return null;
  if (limit > 0) return limit;
  // An allocator without a pool (TF_GPU_ALLOCATOR=cuda_malloc) has no limit of its own.
  const freeMiB = await freeMibOf(uuid);
  return freeMiB === null ? null : Math.max(0, freeMiB - RESERVED_MIB) * 2 ** 20;
}

/**
 * Checks that the first of the run's memory plans fits into this worker's GPU. If none seems to fit, one of the smallest
 * is tried anyway, because the estimate is cautious.
 *
 * @param plans - The plan in use, followed by fallbacks that are meant to need less and less memory.
 * @returns The estimated bytes of the plan in use.
 * @throws PlanTooLargeError naming the plan that the run should move to
 */
export function assertPlanFits(
  options: Omit<TrainerOptions, 'group' | 'numMicroBatches'>,
  plans: readonly MemoryPlan[],
  availableBytes: number,
): number {
  const estimates: number[] = [];
  for (const plan of plans) {
    try {
      const recipe = withMemoryPlan(options.recipe, plan);
      estimates.push(estimateMemory({ ...options, recipe, numMicroBatches: plan.numMicroBatches }));
    } catch (error) {
      // Some combinations of losses cannot use gradient accumulation.
      if (error instanceof TrainingPlanError && estimates.length > 0) break;
      throw error;
    }
    if (Math.min(...estimates) <= availableBytes) break;
  }
  const smallest = Math.min(...estimates);
  const limit = smallest <= availableBytes ? availableBytes : SIMILAR_SIZE * smallest;
  const fitting = estimates.findIndex((bytes) => bytes <= limit);
  if (fitting > 0)
    throw new PlanTooLargeError(estimates[0] as number, availableBytes, fitting, smallest > availableBytes);
  return estimates[0] as number;
}

/**
 * Checks that micro-batches that are larger than the planned ones fit into this worker's GPU, before they are compiled.
 *
 * @param plannedBytes - The estimate for the planned micro-batches, or Infinity if this worker has made none.
 * @throws ShareTooLarge
 */
export function assertShareFits(
  options: Omit<TrainerOptions, 'group'>,
  plannedBytes: number,
  availableBytes: number,
): void {
  const growth = avoidableGrowth(options);
  // The memory grows at most in proportion to the images, which usually spares a recovery the estimate's trace.
  if (growth <= 1 || growth * plannedBytes <= availableBytes) return;
  const neededBytes = estimateMemory(options);
  if (neededBytes > availableBytes) throw new ShareTooLarge(describeShortage(neededBytes, availableBytes));
}

/** Returns how many times larger the micro-batches are than the planned ones, or 1 if the run has no smaller ones to take. */
export function avoidableGrowth(options: Omit<TrainerOptions, 'group'>): number {
  const { recipe, numMicroBatches, place: { size } = { size: 1 } } = options;
  const division = { numMicroBatches, shares: options.shares?.() };
  if (!canShrink(recipe, division, size)) return 1;
  return largestMicroBatch(recipe.batch.global, division, size) / Math.ceil(recipe.batch.global / numMicroBatches);
}
