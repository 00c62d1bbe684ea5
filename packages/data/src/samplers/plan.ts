import type { Dataset, Sampler } from '../contract.ts';
import { BatchNotDivisibleError, OutsidePlanError } from '../errors.ts';
import type { Known } from '../known-options.ts';
import { checkOptions } from '../options.ts';
import { arange } from '../random.ts';

/** This is a sampler together with the sizes of its batches and epochs. */
export interface PlannedSampler extends Sampler {
  /** The global batch consists of this many micro-batches (shards), whatever the world size. */
  readonly numShards: number;
  readonly shardSize: number;
  readonly globalBatch: number;
  /** An epoch has this many samples, which is stepsPerEpoch × globalBatch. */
  readonly numPositions: number;
  /** The plan is plain data. A saved sampler consists of it, the data set's fingerprint and a step. */
  readonly plan: SamplerPlan;
  /** These sentences for the run's output say which images are repeated or dropped. */
  readonly notes: readonly string[];
}

export type SamplerPlan =
  | ({ readonly kind: 'shuffled' } & ShuffledPlan)
  | ({ readonly kind: 'class-balanced' } & ShuffledPlan)
  | ({ readonly kind: 'pk' } & PkPlan);

interface WeightedPlan {
  /** Consecutive ranges of classes, and the whole number of times that an epoch visits each range. Default: once. */
  readonly weights?: readonly { readonly numClasses: number; readonly weight: number }[];
}

export interface ShuffledPlan extends WeightedPlan {
  readonly seed: number;
  /** The number of images in each step, over all micro-batches. */
  readonly globalBatch: number;
  /** The micro-batch size. The global batch size must be a multiple of it. */
  readonly shardSize: number;
}

/** `createSampler` passes a plan on with its `kind`. */
type WithKind<Plan> = Plan & { readonly kind?: string };

export const SHUFFLED_PLAN: Known<WithKind<ShuffledPlan>> = {
  kind: true,
  seed: true,
  globalBatch: true,
  shardSize: true,
  weights: true,
};

export interface PkPlan extends WeightedPlan {
  readonly seed: number;
  /** P, the number of distinct classes in a global batch. */
  readonly classesPerBatch: number;
  /** K, the number of images of each class. The global batch size is P × K. */
  readonly imagesPerClass: number;
  /** The micro-batch size. P × K must be a multiple of it. */
  readonly shardSize: number;
  /** The default is the number of images ÷ (P × K), rounded down and at least 1, as for the shuffled sampler. */
  readonly stepsPerEpoch?: number;
  /** Whether a class's K images come from as many sources (cameras) as possible. Default: false. */
  readonly acrossSources?: boolean;
  /** Whether an epoch draws each class once for every K of its images, instead of all equally often. It then sets its own length. Default false. */
  readonly everyImage?: boolean;
  /**
   * Whether a batch has the first image of every class, then the second of every class, and so on. A micro-batch's batch
   * norm then sees as many classes as possible, but a pair-level loss needs the gathered batch. Default: false.
   */
  readonly spreadClasses?: boolean;
  /**
   * Whether each batch's classes, and each class's images, are shuffled, so that every micro-batch is a fair sample of the
   * batch. Default: true with `acrossSources`, `everyImage` or `weights`. Without them, the order is already random.
   */
  readonly shuffleBatch?: boolean;
}

export const PK_PLAN: Known<WithKind<PkPlan>> = {
  kind: true,
  seed: true,
  classesPerBatch: true,
  imagesPerClass: true,
  shardSize: true,
  stepsPerEpoch: true,
  acrossSources: true,
  everyImage: true,
  spreadClasses: true,
  shuffleBatch: true,
  weights: true,
};

/** Returns the item indices of a step's global batch, in order. */
export type GlobalBatchOf = (epoch: number, step: number) => Int32Array;

/** Builds a sampler whose micro-batches are contiguous slices of the global batch. */
export function plannedSampler(
  plan: SamplerPlan,
  globalBatch: number,
  stepsPerEpoch: number,
  notes: readonly string[],
  globalBatchOf: GlobalBatchOf,
): PlannedSampler {
  const { shardSize: microBatchSize } = plan;
  const numMicroBatches = globalBatch / microBatchSize;
  // The last global batch is cached, because a worker asks for its micro-batches one after another.
  let last: { readonly epoch: number; readonly step: number; readonly batch: Int32Array } | null = null;
  return {
    plan,
    notes,
    numShards: numMicroBatches,
    shardSize: microBatchSize,
    globalBatch,
    stepsPerEpoch,
    numPositions: stepsPerEpoch * globalBatch,
    shard(epoch, step, microBatch) {
      assertInRange('epoch', epoch, Number.MAX_SAFE_INTEGER);
      assertInRange('step', step, stepsPerEpoch);
      assertInRange('shard', microBatch, numMicroBatches);
      if (last?.epoch !== epoch || last.step !== step) last = { epoch, step, batch: globalBatchOf(epoch, step) };
      return last.batch.slice(microBatch * microBatchSize, (microBatch + 1) * microBatchSize);
    },
  };
}

/** Checks the seed and the batch. `sizes` holds options by name. @throws DataOptionsError, BatchNotDivisibleError */
export function checkBatch(
  sizes: Record<string, number>,
  seed: number,
  globalBatch: number,
  microBatchSize: number,
): void {
  const check = checkOptions();
  check.integer('seed', seed, 0);
  for (const [name, value] of Object.entries(sizes)) check.integer(name, value, 1);
  check.throwIfInvalid();
  if (globalBatch % microBatchSize !== 0) throw new BatchNotDivisibleError(globalBatch, microBatchSize);
}

/** Returns how many times an epoch visits a class. */
export function weightOfClass({ weights = [] }: WeightedPlan, classIndex: number): number {
  let end = 0;
  for (const { numClasses, weight } of weights) {
    end += numClasses;
    if (classIndex < end) return weight;
  }
  return 1;
}

/** Returns the item indices of an epoch in order, in which each is repeated as often as its class's weight says. */
export function weightedItems({ items }: Pick<Dataset, 'items'>, plan: WeightedPlan): Int32Array {
  if (plan.weights === undefined) return arange(items.length);
  const counts = Int32Array.from(items, ({ classIndex }) => weightOfClass(plan, classIndex));
  const repeated = new Int32Array(counts.reduce((sum, count) => sum + count, 0));
  let end = 0;
  counts.forEach((count, item) => {
    repeated.fill(item, end, end + count);
    end += count;
  });
  return repeated;
}

/** Returns the length of {@link weightedItems}. */
export function countWeightedItems(dataset: Pick<Dataset, 'items'>, plan: WeightedPlan): number {
  return plan.weights === undefined ? dataset.items.length : weightedItems(dataset, plan).length;
}

/** Memoizes the last two epochs, because prefetching reaches into the next epoch before the current one ends. */
export function memoizeEpochs<T>(compute: (epoch: number) => T): (epoch: number) => T {
  const recent: { epoch: number; value: T }[] = [];
  return (epoch) => {
    const cached = recent.find((entry) => entry.epoch === epoch);
    if (cached !== undefined) return cached.value;
    const value = compute(epoch);
    recent.unshift({ epoch, value });
    recent.length = Math.min(recent.length, 2);
    return value;
  };
}

function assertInRange(name: string, value: number, end: number): void {
  if (!Number.isSafeInteger(value) || value < 0 || value >= end) throw new OutsidePlanError(name, value, end);
}
