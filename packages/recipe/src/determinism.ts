import type { Recipe } from './recipe.ts';

/**
 * Returns a message for each key that would keep `deterministic` from giving the same bits with any number of workers.
 */
export function determinismProblems(recipe: Recipe): string[] {
  const { deterministic, batch, threads, model, head, collective } = recipe;
  if (!deterministic) return [];
  const problems: string[] = [];
  const reportIf = (condition: boolean, message: string): void => void (condition && problems.push(message));
  reportIf(
    batch.shardSize === null,
    'batch.shardSize: deterministic training needs a fixed micro-batch size, but it is null; set it to batch.global divided by the largest number of workers',
  );
  reportIf(
    threads === null,
    'threads: deterministic training needs a fixed number of threads, which decides the summation order, but it is null; set it to the threads per worker, for example 1',
  );
  reportIf(
    model.batchNorm === 'synchronised',
    'model.batchNorm: SyncBatchNorm ("synchronised") cannot be combined with deterministic, because its summation order depends on the workers; set it to per-shard or frozen',
  );
  reportIf(
    head.sharded,
    'head.sharded: true cannot be combined with deterministic, because each worker has its own class weights; set it to false',
  );
  reportIf(
    batch.shardAnchors === true,
    'batch.shardAnchors: true cannot be combined with deterministic, because the summation order of the anchors depends on the workers; set it to false or null',
  );
  reportIf(
    collective.wire !== 'fp32',
    `collective.wire: "${collective.wire}" cannot be combined with deterministic, because its rounding depends on the workers; set it to fp32`,
  );
  reportIf(
    collective.algorithm !== 'auto',
    `collective.algorithm: "${collective.algorithm}" cannot be combined with deterministic, which uses its own all-reduce order; set it to auto`,
  );
  reportIf(
    (collective.powerSGD ?? null) !== null,
    'collective.powerSGD: gradient compression cannot be combined with deterministic, because each worker has its own error buffers; set collective.powerSGD to null or deterministic to false',
  );
  reportIf(
    (collective.bf16Buckets ?? null) !== null,
    'collective.bf16Buckets: bfloat16 buckets cannot be combined with deterministic, because their rounding depends on the workers; set collective.bf16Buckets to null or deterministic to false',
  );
  reportIf(
    recipe.xla === true,
    'xla: XLA cannot be combined with deterministic, because it chooses its kernels by timing them; set xla or deterministic to false',
  );
  return problems;
}
