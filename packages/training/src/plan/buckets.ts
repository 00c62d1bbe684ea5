import { numElements } from '@circlet/common';
import type { Recipe } from '@circlet/recipe';

/** A parameter's name and shape. Lists of these are in the order of the forward pass. */
export interface Sized {
  readonly name: string;
  readonly shape: readonly number[];
}

/**
 * Groups gradients into buckets for the all-reduce, in backward order: the last layer's gradient is ready first. The first
 * bucket is small so that communication starts early; the others are large enough that the cost per message is small.
 *
 * @param tailBytes - A new bucket also begins where no more than one of these sizes, or only one parameter, remains.
 * @returns indices into `parameters`, bucket by bucket
 */
export function planBuckets(
  parameters: readonly Sized[],
  firstBytes: number,
  bytes: number,
  tailBytes: readonly number[] = [],
): number[][] {
  const sizes = parameters.map(({ shape }) => 4 * numElements(shape));
  const buckets: number[][] = [];
  let current: number[] = [];
  let filled = 0;
  let remaining = sizes.reduce((sum, size) => sum + size, 0);
  for (const [index, size] of [...sizes.entries()].reverse()) {
    current.push(index);
    filled += size;
    const reachesTail = tailBytes.some((tail) => remaining > tail && (remaining - size <= tail || index === 1));
    remaining -= size;
    if (reachesTail || filled >= (buckets.length === 0 ? firstBytes : bytes)) {
      buckets.push(current);
      current = [];
      filled = 0;
    }
  }
  return current.length === 0 ? buckets : [...buckets, current];
}

/** How the gradients are divided among all-reduces, by their parameters' names. */
export interface GradientBuckets {
  readonly buckets: readonly (readonly string[])[];
  /** Whether the buckets travel in bfloat16. */
  readonly bf16: boolean;
  /** The gradients that stay in float32 beside such buckets. */
  readonly small: readonly string[];
}

/** Gradients of up to this many values, such as those of norm layers, stay in float32. Together they are a few hundred kilobytes. */
const MAX_FLOAT32_VALUES = 4096;

/**
 * No computation hides the last bucket's all-reduce, and only little hides the one before. So the buckets shrink towards
 * the end: the first layers' gradients are cut off at these MiB, unless the buckets are as small anyway.
 */
const TAIL_MEGABYTES = [8, 1];

export function gradientBuckets(parameters: readonly Sized[], collective: Recipe['collective']): GradientBuckets {
  const { firstBucketMegabytes, bucketMegabytes, bf16Buckets = null } = collective;
  const bf16 = bf16Buckets !== null;
  const isSmall = ({ shape }: Sized): boolean => bf16 && numElements(shape) <= MAX_FLOAT32_VALUES;
  const large = parameters.filter((each) => !isSmall(each));
  // `planBuckets` counts four bytes for each value, so a MiB of bfloat16 values counts as two.
  const unit = (bf16 ? 2 : 1) * 2 ** 20;
  const megabytes = bf16Buckets?.megabytes ?? bucketMegabytes;
  const tailBytes = TAIL_MEGABYTES.filter((tail) => tail < megabytes).map((tail) => tail * unit);
  const planned = planBuckets(large, firstBucketMegabytes * unit, megabytes * unit, tailBytes);
  return {
    buckets: planned.map((indices) => indices.map((index) => (large[index] as Sized).name)),
    bf16,
    small: parameters.filter(isSmall).map(({ name }) => name),
  };
}
