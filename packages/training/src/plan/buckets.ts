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
 * @returns indices into `parameters`, bucket by bucket
 */
export function planBuckets(parameters: readonly Sized[], firstBytes: number, bytes: number): number[][] {
  const buckets: number[][] = [];
  let current: number[] = [];
  let filled = 0;
  for (let index = parameters.length - 1; index >= 0; index--) {
    current.push(index);
    filled += 4 * numElements(parameters[index]?.shape ?? []);
    if (filled >= (buckets.length === 0 ? firstBytes : bytes)) {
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

export function gradientBuckets(parameters: readonly Sized[], collective: Recipe['collective']): GradientBuckets {
  const { firstBucketMegabytes, bucketMegabytes, bf16Buckets = null } = collective;
  const bf16 = bf16Buckets !== null;
  const isSmall = ({ shape }: Sized): boolean => bf16 && numElements(shape) <= MAX_FLOAT32_VALUES;
  const large = parameters.filter((each) => !isSmall(each));
  // `planBuckets` counts four bytes for each value, so a MiB of bfloat16 values counts as two.
  const unit = (bf16 ? 2 : 1) * 2 ** 20;
  const planned = planBuckets(large, firstBucketMegabytes * unit, (bf16Buckets?.megabytes ?? bucketMegabytes) * unit);
  return {
    buckets: planned.map((indices) => indices.map((index) => (large[index] as Sized).name)),
    bf16,
    small: parameters.filter(isSmall).map(({ name }) => name),
  };
}
