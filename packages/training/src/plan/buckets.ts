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

/** The gradients of one all-reduce. */
export interface Bucket {
  readonly names: readonly string[];
  readonly bf16: boolean;
}

/** Gradients of up to this many values, such as those of norm layers, stay in float32. Together they are a few hundred kilobytes. */
const MAX_FLOAT32_VALUES = 4096;

/** Returns a recipe's all-reduce buckets. `bf16Buckets` sends large gradients in bf16, then small ones in float32. */
export function gradientBuckets(parameters: readonly Sized[], collective: Recipe['collective']): Bucket[] {
  const { firstBucketMegabytes, bucketMegabytes, bf16Buckets = null } = collective;
  const bucketsOf = (some: readonly Sized[], megabytes: number, bf16: boolean): Bucket[] => {
    // `planBuckets` counts four bytes for each value, so a MiB of bfloat16 values counts as two.
    const unit = (bf16 ? 2 : 1) * 2 ** 20;
    return planBuckets(some, firstBucketMegabytes * unit, megabytes * unit).map((indices) => ({
      names: indices.map((index) => (some[index] as Sized).name),
      bf16,
    }));
  };
  if (bf16Buckets === null) return bucketsOf(parameters, bucketMegabytes, false);
  const isLarge = ({ shape }: Sized): boolean => numElements(shape) > MAX_FLOAT32_VALUES;
  const small = parameters.filter((each) => !isLarge(each)).map(({ name }) => name);
  return [
    ...bucketsOf(parameters.filter(isLarge), bf16Buckets.megabytes, true),
    ...(small.length === 0 ? [] : [{ names: small, bf16: false }]),
  ];
}
