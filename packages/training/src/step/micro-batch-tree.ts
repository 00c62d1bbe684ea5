import { addUp, type Group, type Reducer, type SubtreeSum } from '@circlet/collective';
import type { Collectives } from '@circlet/tensorflow';
import type { TrainingPlan } from '../plan/training-plan.ts';

/** Accumulates the gradients of one step in deterministic mode, separately for each all-reduce in the graph. */
export interface MicroBatchTree {
  /**
   * Returns the collective ops for the graph of this rank's micro-batch number `run`. The all-reduce of an earlier
   * micro-batch only records its input. That of the last one returns the sum over all micro-batches of all ranks.
   */
  collectives(run: number): Collectives;
}

/** The tensors of one gradient bucket. They are either copies or views of the graph's own memory. */
type Values = readonly Float32Array[];

/**
 * Sums gradients along a fixed binary tree whose leaves are the micro-batches of the global batch, so that the
 * bits do not depend on the world size. A rank holds `numRuns` consecutive leaves. It first adds up their subtrees,
 * which keeps about log₂ `numRuns` partial sums in memory. The all-reduce then completes the tree.
 *
 * TensorFlow performs none of these additions, because it flushes denormal numbers to zero. Which sums it flushed would
 * depend on the world size.
 */
export function microBatchTree(
  { localMicroBatches, ranks, numMicroBatches, numRuns }: TrainingPlan,
  group: Group | null,
  reducer: Reducer,
): MicroBatchTree {
  const partialSums = new Map<string, SubtreeSum<Values>[]>();
  const addInto = (target: Values, source: Values): Values => {
    target.forEach((values, index) => reducer.add(values, source[index] as Float32Array));
    return target;
  };
  return {
    collectives: (run) => ({
      async allReduce({ name, lane }, buffers, signal) {
        const microBatch = localMicroBatches.first + run;
        const earlierSums = partialSums.get(name) ?? [];
        const leaf = { subtree: { begin: microBatch, end: microBatch + 1 }, sum: buffers };
        if (run < numRuns - 1) {
          // The graph's buffers are valid only during this call, so they are copied unless they were added to a sum.
          const sums = addUp<Values>(numMicroBatches, [...earlierSums, leaf], addInto);
          const copied = (each: SubtreeSum<Values>) => ({ ...each, sum: buffers.map((buffer) => buffer.slice()) });
          const kept = sums.map((each) => (each.sum === buffers ? copied(each) : each));
          partialSums.set(name, kept);
          return;
        }
        // The sum goes into the last micro-batch's buffers, because the graph reads its result from them.
        const sums = addUp<Values>(numMicroBatches, [...earlierSums, leaf], (left, right) => addInto(right, left));
        partialSums.delete(name);
        const subtreeSums = sums.map(({ sum }) => sum);
        await group?.allReduceTree(subtreeSums, { name, lane, signal, leaves: ranks });
      },
      allGather: ({ name }) => {
        throw new Error(`nothing is gathered inside the program of a micro-batch, but '${name}' is`);
      },
    }),
  };
}
