import * as tf from '@tensorflow/tfjs-core';
import { OpInputError } from './errors.ts';
import { firstGradient, type KernelDefinition, runKernel } from './kernel.ts';

/** One of two independent, ordered streams of collective ops. `urgent` never waits behind gradients in `bulk`. */
export type Lane = 'bulk' | 'urgent';

export interface AllReduceOptions {
  /** The name in messages and metrics, to which a number is appended. */
  readonly name?: string;
  /** The stream on which the op travels. Default: `urgent`. */
  readonly lane?: Lane;
}

/**
 * Returns the sum of x over all ranks, like `dist.all_reduce`. Ranks communicate only inside a graph that is compiled
 * with the option `ports: true`. Anywhere else there is only one rank, and the result is x.
 *
 * The gradient is all-reduced too, because every rank's result depends on every rank's x.
 */
export function allReduce<X extends tf.Tensor>(x: X, options: AllReduceOptions = {}): X {
  const attributes = { name: options.name ?? 'allReduce', lane: options.lane ?? 'urgent' };
  return runKernel(ALL_REDUCE, { x }, attributes)[0] as X;
}

/** `composed` is the fallback for one rank. The TensorFlow backend replaces these ops with ones that communicate. */
const ALL_REDUCE: KernelDefinition<'x'> = {
  name: 'CircletAllReduce',
  composed: ({ x }) => [tf.clone(x)],
  gradient: {
    gradFunc: (dy, _saved, attributes) => {
      const name = `${attributes['name'] as string}/gradient`;
      return { x: () => runKernel(ALL_REDUCE, { x: firstGradient(dy) }, { ...attributes, name })[0] as tf.Tensor };
    },
  },
};

/** Returns the number of ranks that collective ops span, or null on a backend that can never reach other ranks. */
export function worldSize(): number | null {
  return (tf.backend() as { worldSize?(): number }).worldSize?.() ?? null;
}

/** Returns the elementwise maximum of x over all ranks. It cannot be differentiated. */
export function allReduceMax<X extends tf.Tensor>(x: X, options: AllReduceOptions = {}): X {
  const attributes = { name: options.name ?? 'allReduceMax', lane: options.lane ?? 'urgent', operation: 'max' };
  return runKernel(ALL_REDUCE_MAX, { x }, attributes)[0] as X;
}

const ALL_REDUCE_MAX: KernelDefinition<'x'> = { name: 'CircletAllReduceMax', composed: ({ x }) => [tf.clone(x)] };

/**
 * All-reduces a bucket of float32 gradients in one collective op. It cannot be differentiated.
 *
 * @param options - With `bf16`, the tensors leave the device as one bfloat16 buffer, and the sums are rounded to it.
 * @returns The sums, with the same shapes and in the same order.
 */
export function allReduceBucket(
  tensors: readonly tf.Tensor[],
  options: { readonly name: string; readonly bf16?: boolean },
): tf.Tensor[] {
  const inputs = Object.fromEntries(tensors.map((tensor, index) => [String(index), tensor]));
  return runKernel(ALL_REDUCE_BUCKET, inputs, { name: options.name, lane: 'bulk', bf16: options.bf16 ?? false });
}

const ALL_REDUCE_BUCKET: KernelDefinition<string> = {
  name: 'CircletAllReduceBucket',
  composed: (inputs) => Object.values(inputs).map((tensor) => tf.clone(tensor)),
};

/**
 * Returns x unchanged, and all-reduces its gradient. Use it for a replicated value of which each rank computes only a
 * part of the gradient.
 */
export function withSummedGradient<X extends tf.Tensor>(x: X, options: AllReduceOptions = {}): X {
  const attributes = { name: options.name ?? 'gradient', lane: options.lane ?? 'urgent' };
  return runKernel(WITH_SUMMED_GRADIENT, { x }, attributes)[0] as X;
}

const WITH_SUMMED_GRADIENT: KernelDefinition<'x'> = {
  name: 'CircletWithSummedGradient',
  composed: ({ x }) => [tf.clone(x)],
  gradient: {
    gradFunc: (dy, _saved, attributes) => ({
      x: () => runKernel(ALL_REDUCE, { x: firstGradient(dy) }, attributes)[0] as tf.Tensor,
    }),
  },
};

export interface AllGatherOptions {
  readonly name?: string;
  /** The number of rows that each rank contributes, in rank order. */
  readonly counts: readonly number[];
  readonly rank: number;
  readonly lane?: Lane;
}

/**
 * Concatenates the rows of all ranks in rank order: [counts[rank], …] → [sum of counts, …]. x is float32, or holds
 * integers below 2^24.
 *
 * The gradient is this rank's slice of the result's gradient. That is right when every rank computes the same loss from
 * the gathered rows, and parameter gradients are summed over ranks. Summing here as well would multiply them by the
 * world size.
 */
export function allGather<X extends tf.Tensor>(x: X, options: AllGatherOptions): X {
  const { name = 'allGather', lane = 'urgent', counts, rank } = options;
  if (x.shape.length === 0 || x.shape[0] !== counts[rank]) {
    throw new OpInputError(
      'allGather',
      `expected the ${counts[rank]} rows that counts names for rank ${rank}, got shape [${x.shape.join(', ')}]`,
    );
  }
  // Collective ops carry float32, which holds class indices exactly up to 2^24.
  const [rows] = runKernel(ALL_GATHER, { x: tf.cast(x, 'float32') }, { name, lane, counts: [...counts], rank });
  return tf.cast(rows as X, x.dtype);
}

/**
 * Returns all-gathered rows unchanged, and reduce-scatters their gradient: this rank's rows get the sum over all ranks,
 * and the others get zeros. The gradient of `allGather` reads only this rank's rows, so the effect is that of
 * `withSummedGradient`, for half the traffic.
 */
export function withScatteredGradient<X extends tf.Tensor>(gathered: X, options: AllGatherOptions): X {
  const { name = 'gradient', lane = 'urgent', counts, rank } = options;
  const numRows = counts.reduce((sum, count) => sum + count, 0);
  if (gathered.shape[0] !== numRows) {
    throw new OpInputError(
      'withScatteredGradient',
      `expected the ${numRows} rows that counts adds up to, got shape [${gathered.shape.join(', ')}]`,
    );
  }
  return runKernel(WITH_SCATTERED_GRADIENT, { x: gathered }, { name, lane, counts: [...counts], rank })[0] as X;
}

const WITH_SCATTERED_GRADIENT: KernelDefinition<'x'> = {
  name: 'CircletWithScatteredGradient',
  composed: ({ x }) => [tf.clone(x)],
  gradient: {
    gradFunc: (dy, _saved, attributes) => ({
      x: () => {
        const all = firstGradient(dy);
        const own = runKernel(REDUCE_SCATTER, { x: all }, attributes)[0] as tf.Tensor;
        const counts = attributes['counts'] as number[];
        const numRowsBefore = counts.slice(0, attributes['rank'] as number).reduce((sum, count) => sum + count, 0);
        const numRowsAfter = (all.shape[0] as number) - numRowsBefore - (own.shape[0] as number);
        return tf.pad(
          own,
          all.shape.map((_, axis) => (axis === 0 ? [numRowsBefore, numRowsAfter] : [0, 0])),
        );
      },
    }),
  },
};

const REDUCE_SCATTER: KernelDefinition<'x'> = {
  name: 'CircletReduceScatter',
  composed: ({ x }, attributes) => {
    mustBeGroupOfOne(attributes['counts'] as number[]);
    return [tf.clone(x)];
  },
};

/** Asserts that an all-gather has one rank. A backend without collective ops calls it, then returns the input. */
export function mustBeGroupOfOne(counts: readonly number[]): void {
  if (counts.length !== 1) {
    throw new OpInputError(
      'allGather',
      `this graph has no collective ops, but counts lists ${counts.length} ranks; compile the program with ports`,
    );
  }
}

const ALL_GATHER: KernelDefinition<'x'> = {
  name: 'CircletAllGather',
  composed: ({ x }, attributes) => {
    mustBeGroupOfOne(attributes['counts'] as number[]);
    return [tf.clone(x)];
  },
  gradient: {
    gradFunc: (dy, _saved, attributes) => {
      const counts = attributes['counts'] as number[];
      const rank = attributes['rank'] as number;
      const begin = counts.slice(0, rank).reduce((sum, count) => sum + count, 0);
      const rows = firstGradient(dy);
      const starts = rows.shape.map((_, axis) => (axis === 0 ? begin : 0));
      return { x: () => tf.slice(rows, starts, [counts[rank] ?? 0, ...rows.shape.slice(1)]) };
    },
  },
};
