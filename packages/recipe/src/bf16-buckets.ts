import type { Recipe } from './recipe.ts';

/** This is DistributedDataParallel's bucket size. A bucket then has enough tensors for a GPU to pack them in one launch. */
export const BF16_BUCKET_MEGABYTES = 25;

/**
 * Makes a bf16 run all-reduce its gradient buckets in bfloat16, like DDP's `bf16_compress_hook`. The recipe (the
 * training config) is unchanged if it sets `collective.bf16Buckets` itself, uses PowerSGD or is deterministic.
 * With `megabytes` null, the recipe records that compression is off.
 */
export function withBf16Buckets(recipe: Recipe, megabytes: number | null = BF16_BUCKET_MEGABYTES): Recipe {
  const { precision, deterministic, collective } = recipe;
  const isCompressionUnset = collective.bf16Buckets === undefined && (collective.powerSGD ?? null) === null;
  if (!isCompressionUnset || precision !== 'bf16' || deterministic) return recipe;
  return { ...recipe, collective: { ...collective, bf16Buckets: megabytes === null ? null : { megabytes } } };
}
