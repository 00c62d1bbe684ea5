import { arange, type RandomStream, shuffle } from '../random.ts';

/**
 * Chooses the P classes of each P×K batch in an epoch, by concatenating random permutations of all C classes. The
 * numbers of batches in which any two classes appear therefore differ by at most one.
 *
 * If C is not a multiple of P, a batch may span two cycles. To keep its classes distinct, the new cycle's first entries
 * are swapped with later ones that the batch lacks. There are always enough: the batch has t < P classes of the old
 * cycle and needs P − t ≤ C − t others.
 *
 * @returns [steps × P] class indices from 0 to C − 1
 */
export function classOrder(
  numClasses: number,
  classesPerBatch: number,
  numSteps: number,
  random: RandomStream,
): Int32Array {
  const order = new Int32Array(numSteps * classesPerBatch);
  for (let start = 0; start < order.length; start += numClasses) {
    const cycle = shuffle(arange(numClasses), random);
    const numCarriedOver = start % classesPerBatch; // The previous cycle has filled this many slots of the current batch.
    if (numCarriedOver > 0)
      swapOutExcluded(cycle, order.subarray(start - numCarriedOver, start), classesPerBatch - numCarriedOver);
    order.set(cycle.subarray(0, order.length - start), start);
  }
  return order;
}

/** A visit is one appearance of a class in a batch. Both arrays are [steps × P]: the class, and which visit it is. */
export interface Visits {
  readonly classes: Int32Array;
  readonly visits: Int32Array;
}

/** Returns the maximum number of batches of P distinct classes, if class c can be visited `numVisits[c]` times. */
export function maxSteps(numVisits: Int32Array, classesPerBatch: number): number {
  // A class fills at most one slot per step, so fewer steps leave fewer usable visits. This iterates to a fixed point.
  const slotsIn = (steps: number): number => numVisits.reduce((sum, count) => sum + Math.min(count, steps), 0);
  let steps = Infinity; // The first iteration thus counts every visit.
  while (!Number.isFinite(steps) || slotsIn(steps) < steps * classesPerBatch) {
    steps = Math.floor(slotsIn(steps) / classesPerBatch);
  }
  return steps;
}

/**
 * Spreads `numVisits[c]` visits of each class c over the epoch, with at most one in each batch. Fewer than P visits are
 * left over.
 *
 * The shuffled classes fill a [steps, P] table column by column, each column in its own random order of steps. With
 * 3 steps and the visits A A B B C C, column 0 gets A A B and column 1 gets B C C. The two Bs get different steps.
 *
 * @param numSteps It must not exceed `maxSteps`.
 */
export function proportionalOrder(
  numVisits: Int32Array,
  classesPerBatch: number,
  numSteps: number,
  random: RandomStream,
): Visits {
  const classes = new Int32Array(numSteps * classesPerBatch);
  const visits = new Int32Array(classes.length);
  let steps: Int32Array = new Int32Array(0);
  let numFilled = 0;
  for (const classIndex of shuffle(arange(numVisits.length), random)) {
    const count = Math.min(numVisits[classIndex] as number, numSteps);
    for (let visit = 0; visit < count && numFilled < classes.length; visit++, numFilled++) {
      const column = Math.floor(numFilled / numSteps);
      const numInColumn = numFilled % numSteps;
      if (numInColumn === 0) {
        const stepsWithThisClass = steps.subarray(steps.length - visit); // Its visits so far end the last column.
        steps = shuffle(arange(numSteps), random);
        swapOutExcluded(steps, stepsWithThisClass, count - visit);
      }
      const flatIndex = (steps[numInColumn] as number) * classesPerBatch + column;
      classes[flatIndex] = classIndex;
      visits[flatIndex] = visit;
    }
  }
  return { classes, visits };
}

/** Swaps entries until none of the first `numFirst` is in `excluded`. */
function swapOutExcluded(cycle: Int32Array, excluded: Int32Array, numFirst: number): void {
  const taken = new Set(excluded);
  let later = Math.min(numFirst, cycle.length);
  for (let i = 0; i < numFirst && i < cycle.length; i++) {
    if (!taken.has(cycle[i] as number)) continue;
    while (taken.has(cycle[later] as number)) later++;
    const swapped = cycle[i] as number;
    cycle[i] = cycle[later] as number;
    cycle[later++] = swapped;
  }
}
