import { addUp, type Group, type Reducer, type SubtreeSum } from '@circlet/collective';
import type { Collectives } from '@circlet/tensorflow';
import type { TrainingPlan } from '../plan/training-plan.ts';

// Floating-point addition is not associative. In deterministic mode, the micro-batches' gradients are therefore summed
// along a fixed binary tree, so that the bits do not depend on the world size.
// Six micro-batches are always summed as ((0 + 1) + (2 + 3)) + (4 + 5). A rank with the first three computes the
// subtree sums [0 + 1, 2], and a rank with the others computes [3, 4 + 5]. The all-reduce completes the tree.
//
// TensorFlow performs none of these additions, because it flushes denormal numbers to zero. Which sums it flushed would
// depend on the world size.

/** Accumulates the gradients of one step in deterministic mode, separately for each all-reduce in the graph. */
export interface MicroBatchTree {
  /**
   * Returns the collective ops for the graph of this rank's micro-batch number `index`. The all-reduce of an earlier
   * micro-batch only records its input. That of the last one returns the sum over all micro-batches of all ranks.
   */
  collectives(index: number): Collectives;
}

/** The tensors of one gradient bucket. They are either copies or views of the graph's own memory. */
type Values = readonly Float32Array[];

export function microBatchTree(
  { localMicroBatches, ranks: microBatchesByRank, numMicroBatches, accumulationSteps }: TrainingPlan,
  group: Group | null,
  reducer: Reducer,
): MicroBatchTree {
  // These are the subtree sums of the earlier micro-batches, by the all-reduce's name. Each has about log₂ `accumulationSteps` of them.
  const partialSums = new Map<string, SubtreeSum<Values>[]>();
  const addInto = (target: Values, source: Values): Values => {
    target.forEach((values, index) => reducer.add(values, source[index] as Float32Array));
    return target;
  };
  return {
    collectives: (index) => ({
      async allReduce({ name, lane }, buffers, signal) {
        const microBatch = localMicroBatches.first + index;
        const leaf = { subtree: { begin: microBatch, end: microBatch + 1 }, sum: buffers };
        const terms = [...(partialSums.get(name) ?? []), leaf];
        if (index < accumulationSteps - 1) {
          // `addUp` merges sibling subtrees as far as it can, and returns the sums that remain.
          const sums = addUp<Values>(numMicroBatches, terms, addInto);
          partialSums.set(name, withCopyOf(buffers, sums));
          return;
        }
        // The graph reads its result from `buffers`, and `allReduceTree` writes the total into the last sum. Adding
        // into the right sibling keeps `buffers` as that last sum.
        const sums = addUp<Values>(numMicroBatches, terms, (left, right) => addInto(right, left));
        partialSums.delete(name);
        const subtreeSums = sums.map(({ sum }) => sum);
        await group?.allReduceTree(subtreeSums, { name, lane, signal, leaves: microBatchesByRank });
      },
      allGather: ({ name }) => {
        throw new Error(`nothing is gathered inside the program of a micro-batch, but '${name}' is`);
      },
    }),
  };
}

/** The graph's buffers are valid only during its all-reduce. A leaf that still waits for its sibling needs a copy. */
function withCopyOf(buffers: Values, sums: readonly SubtreeSum<Values>[]): SubtreeSum<Values>[] {
  return sums.map((each) => (each.sum === buffers ? { ...each, sum: buffers.map((buffer) => buffer.slice()) } : each));
}
