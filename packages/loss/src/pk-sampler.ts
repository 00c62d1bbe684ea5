import { LossInputError } from './errors.ts';
import { isTensor } from './inputs.ts';
import { countProblems, seedProblems, throwIfAny } from './option-checks.ts';
import { uniformStream } from './random.ts';
import { warnOfUnknownOptions } from './unknown-options.ts';

export interface PkSamplerOptions {
  /** The number of classes in a batch. */
  readonly P: number;
  /** The number of samples of each class in a batch. */
  readonly K: number;
  /** An integer that decides all batches. Default: 0. */
  readonly seed?: number;
}

/** Each loop over a sampler yields the batches of the next epoch. A batch is an array of P · K indices into the labels. */
export interface PkSampler extends Iterable<number[]> {
  /** The number of batches in an epoch: the number of samples divided by P · K, rounded up. */
  readonly length: number;
  /** Returns the batches of one epoch, counted from 0, for example to resume training. It does not affect the loops. */
  epoch(index: number): Generator<number[], void>;
}

/**
 * Creates batches of P classes with K samples each (Hermans et al., 2017), so that every anchor has positives and
 * negatives. It is like a PyTorch `batch_sampler`.
 *
 * Within an epoch, all classes are drawn equally often, and a class repeats no sample until it has used all of them. A
 * class with fewer than K samples repeats them within the batch, so validate in the order of {@link validationOrder} instead.
 *
 * @param labels - The class of each sample, as an integer or a name.
 * @throws LossOptionsError, or LossInputError if the labels cannot fill such batches
 * @example
 * for (const indices of pkSampler(labels, { P: 2, K: 2, seed: 1 })) {
 *   const { loss } = circleLoss()(tf.gather(embeddings, indices), indices.map((index) => labels[index]));
 * }
 */
export function pkSampler(labels: ArrayLike<number | bigint | string>, options: PkSamplerOptions): PkSampler {
  const { P, K, seed = 0 } = { ...options };
  warnOfUnknownOptions('pkSampler', { ...options }, { P, K, seed });
  throwIfAny('pkSampler', [...countProblems({ P, K }), ...seedProblems(seed)]);
  const classes = indicesOfClasses('pkSampler', labels);
  if (classes.length < P) {
    throw new LossInputError(
      'pkSampler',
      'labels',
      `must have at least P = ${P} classes, got ${classes.length}; lower P`,
    );
  }
  if (K > 1 && classes.length === labels.length) {
    const problem = 'are all different, so no sample has a positive; give the samples of a class the same label';
    throw new LossInputError('pkSampler', 'labels', problem);
  }

  const length = Math.ceil(labels.length / (P * K));
  function* epoch(index: number): Generator<number[], void> {
    const uniform = uniformStream(seed, index);
    const drawersOfSamples = classes.map((indices) => drawer(indices, uniform));
    const drawClasses = drawer(drawersOfSamples, uniform);
    for (let batch = 0; batch < length; batch++) yield drawClasses(P).flatMap((drawSamples) => drawSamples(K));
  }
  let nextEpoch = 0;
  return {
    length,
    epoch,
    // An epoch is counted at its first batch, because `fitDataset` opens one iterator that it never reads.
    *[Symbol.iterator]() {
      yield* epoch(nextEpoch++);
    },
  };
}

export interface ValidationOrderOptions {
  /** The number of consecutive samples of one class. Default: 4. */
  readonly K?: number;
  /** An integer that decides the order. Default: 0. */
  readonly seed?: number;
}

/**
 * Orders samples for validating a pair-level loss. Each sample comes exactly once, in shuffled groups of K samples of
 * one class, so that consecutive batches have positives and negatives. A class's last group may be shorter, or one longer.
 *
 * @param labels - The class of each sample, as an integer or a name.
 * @returns A permutation of the indices into the labels.
 * @throws LossOptionsError, LossInputError
 * @example
 * const order = validationOrder(labels);
 * const { loss } = circleLoss()(tf.gather(embeddings, order), order.map((index) => labels[index]));
 */
export function validationOrder(
  labels: ArrayLike<number | bigint | string>,
  options: ValidationOrderOptions = {},
): number[] {
  const { K = 4, seed = 0 } = options;
  warnOfUnknownOptions('validationOrder', options, { K, seed });
  throwIfAny('validationOrder', [...countProblems({ K }), ...seedProblems(seed)]);
  const uniform = uniformStream(seed, 0);
  const groups = indicesOfClasses('validationOrder', labels).flatMap((indices) => {
    const order = shuffled(indices, uniform);
    // A sample that would be left over alone joins the group before it, where it has positives.
    const length = Math.max(1, Math.ceil((order.length - 1) / K));
    return Array.from({ length }, (_, group) =>
      order.slice(group * K, group < length - 1 ? (group + 1) * K : undefined),
    );
  });
  return shuffled(groups, uniform).flat();
}

/** Groups the samples' indices by their label. @throws LossInputError */
function indicesOfClasses(caller: string, labels: ArrayLike<unknown>): number[][] {
  if (!Array.isArray(labels) && !ArrayBuffer.isView(labels)) {
    const got = isTensor(labels) ? 'a tensor; pass labels.dataSync()' : typeof labels;
    throw new LossInputError(caller, 'labels', `must be an array, got ${got}`);
  }
  const classes = new Map<unknown, number[]>();
  Array.from(labels as ArrayLike<unknown>).forEach((label, index) => {
    if (!Number.isInteger(label) && typeof label !== 'string' && typeof label !== 'bigint') {
      const problem = `must be one integer or name for each sample, got ${String(label)} at index ${index}`;
      throw new LossInputError(caller, 'labels', problem);
    }
    if (!classes.has(label)) classes.set(label, []);
    classes.get(label)!.push(index);
  });
  return [...classes.values()];
}

/** Returns a function that draws without replacement, and reshuffles when all items are used. */
function drawer<Item>(items: readonly Item[], uniform: () => number): (count: number) => Item[] {
  let left: Item[] = [];
  return (count) => {
    const drawn: Item[] = [];
    while (drawn.length < count) {
      if (left.length === 0) {
        // Items are drawn from the end. Those of this draw go to the front, so that it repeats none if it need not.
        const [order, taken] = [shuffled(items, uniform), new Set(drawn)];
        left = [...order.filter((item) => taken.has(item)), ...order.filter((item) => !taken.has(item))];
      }
      drawn.push(left.pop()!);
    }
    return drawn;
  };
}

/** This is the Fisher–Yates shuffle. */
function shuffled<Item>(items: readonly Item[], uniform: () => number): Item[] {
  const order = [...items];
  for (let last = order.length - 1; last > 0; last--) {
    const other = Math.floor(uniform() * (last + 1));
    [order[last], order[other]] = [order[other]!, order[last]!];
  }
  return order;
}
