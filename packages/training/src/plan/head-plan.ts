import { constants } from 'node:buffer';
import { classRange } from '@circlet/loss';
import type { Recipe } from '@circlet/recipe';
import { TrainingPlanError } from '../errors.ts';

/** Which rows of the classification head a rank holds, and how many of them a step uses. */
export interface HeadPlan {
  /** The number of classes on all ranks together. */
  readonly numClasses: number;
  /** Whether each rank holds only a range of the classes. */
  readonly sharded: boolean;
  /** Each class has this many consecutive rows, for example the sub-centers of ArcFace. */
  readonly weightsPerClass: number;
  /** The index of this rank's first row in the full head. */
  readonly firstRow: number;
  /** The number of rows in the full head. */
  readonly totalRows: number;
  /** The number of rows that this rank holds. */
  readonly numRows: number;
  /** The number of rows that each rank uses in a step: all of its rows, or a sample. */
  readonly rowsInStep: readonly number[];
  /** Whether a step uses a sample of the rows (Partial FC, An et al., CVPR 2022). */
  readonly sampled: boolean;
}

/**
 * Divides the head's classes evenly among the ranks if the recipe shards it, and otherwise gives each rank all of them.
 *
 * @param weightsPerClass - The rows for each class, on which all class-level losses agree because they share the head.
 * @throws TrainingPlanError (`CIRCLET_TRAINING_PLAN`) if a sharded head has fewer classes than there are ranks
 */
export function planHead(
  recipe: Recipe,
  numClasses: number,
  rank: number,
  numRanks: number,
  weightsPerClass = 1,
): HeadPlan {
  const { sharded, sampleRate } = recipe.head;
  const totalRows = numClasses * weightsPerClass;
  const common = { numClasses, sharded, weightsPerClass, totalRows };
  if (!sharded) return { ...common, firstRow: 0, numRows: totalRows, rowsInStep: [totalRows], sampled: false };
  if (numClasses < numRanks) {
    throw new TrainingPlanError(
      `a head of ${numClasses} classes cannot be sharded over ${numRanks} workers; set head.sharded to false`,
    );
  }
  const ranges = Array.from({ length: numRanks }, (_, other) => {
    const { firstClass, numRows: numClassesOfRank } = classRange(numClasses, other, numRanks);
    return { firstRow: firstClass * weightsPerClass, numRows: numClassesOfRank * weightsPerClass };
  });
  const rowsInStep = ranges.map(({ numRows }) => sampleSize(numRows, sampleRate, recipe.batch.global));
  const localRange = ranges[rank] as (typeof ranges)[number];
  return { ...common, ...localRange, rowsInStep, sampled: sampleRate < 1 };
}

/** A GPU's kernels index a tensor with int32, and so do the ops that flatten a replicated one to all-reduce and hash it. */
const MAX_INDEXED_VALUES = 2 ** 31 - 1;

/** A CPU's shard is limited only by the typed array of its initial values. */
function maxShardValues(usesGpu: boolean): number {
  return usesGpu ? MAX_INDEXED_VALUES : constants.MAX_LENGTH;
}

/** Returns the fewest shards of a head of which each fits into one tensor. */
export function fewestTensorShards(numClasses: number, valuesPerClass: number, usesGpu: boolean): number {
  return Math.ceil(numClasses / Math.floor(maxShardValues(usesGpu) / valuesPerClass));
}

/** @throws TrainingPlanError if a rank would hold more class weights than one tensor can have */
export function assertHeadFitsTensor(head: HeadPlan, dimension: number, usesGpu: boolean): void {
  const { numClasses, sharded, weightsPerClass, rowsInStep } = head;
  const maxValues = sharded ? maxShardValues(usesGpu) : MAX_INDEXED_VALUES;
  const valuesPerClass = weightsPerClass * dimension;
  // `rowsInStep` has an entry for each shard. All ranks judge the largest one, so that they agree.
  const numValues = Math.ceil(numClasses / rowsInStep.length) * valuesPerClass;
  if (numValues <= maxValues) return;
  const minWorkers = fewestTensorShards(numClasses, valuesPerClass, usesGpu);
  const remedies = [
    ...(sharded ? [] : ['set head.sharded to true']),
    ...(minWorkers > 1 ? [`use at least ${minWorkers} workers (--workers and --min-workers)`] : []),
  ];
  throw new TrainingPlanError(
    `a worker's class weights would have ${numValues} values, but a tensor can have at most ${maxValues}; ${remedies.join(', and ')}`,
  );
}

/** Returns how many rows a rank samples. Shapes are static, so there must be room for all classes of a batch. */
function sampleSize(numRows: number, sampleRate: number, globalBatch: number): number {
  return Math.min(numRows, Math.max(Math.ceil(numRows * sampleRate), globalBatch));
}
