import { RecipeBatchError } from './errors.ts';
import { needsPlugin } from './plugins.ts';
import type { Recipe } from './recipe.ts';
import { minMicroBatch } from './shares.ts';

/**
 * Returns the number of equal micro-batches in a global batch: `batch.global / batch.shardSize`, or else the fewest
 * that give each worker one. For example, 128 samples on 3 workers make 4 micro-batches of 32.
 *
 * @throws RecipeBatchError (`CIRCLET_RECIPE_BATCH`) if the micro-batches would be unequal, or workers outnumber samples
 */
export function microBatchCount(
  recipe: { readonly batch: Pick<Recipe['batch'], 'global' | 'shardSize'> },
  workersAtStart: number,
): number {
  const { global, shardSize } = recipe.batch;
  if (shardSize !== null) {
    if (global % shardSize === 0) return global / shardSize;
    throw new RecipeBatchError(
      `batch.global: expected a multiple of batch.microBatchSize, ${shardSize}, got ${global}; set batch.microBatchSize to a divisor of the global batch`,
    );
  }
  if (workersAtStart > global) {
    throw new RecipeBatchError(
      `batch.global: a batch of ${global} is too small to give each of ${workersAtStart} workers a sample; use fewer workers or a larger batch`,
    );
  }
  let numMicroBatches = workersAtStart;
  while (global % numMicroBatches !== 0) numMicroBatches += 1;
  return numMicroBatches;
}

/** One way to compute the global batch. The plans of a run differ in the GPU memory that they need. */
export interface MemoryPlan {
  /** The number of micro-batches in the global batch. Recipes call a micro-batch a shard, as in `batch.shardSize`. */
  readonly numMicroBatches: number;
  /** Whether all stages of the backbone use activation checkpointing, although the recipe names none. */
  readonly checkpointing: boolean;
}

/** These backbones have BN-Inception's three stages. All other built-in ones have four. */
const THREE_STAGES: readonly string[] = ['bn-inception', 'abe', 'hdc', 'bier'];

/**
 * Lists the plans that a run tries until one fits into its GPUs: the recipe as it is, then with activation checkpointing,
 * and then with ever smaller micro-batches too. Checkpointing comes first, because it does not change the result.
 *
 * @param isRecomputeSet - Whether the user has set `model.recompute`, even to an empty list.
 * @param numWorkers - If this is given, the smaller plans give all workers equally many micro-batches, whose sizes may
 * differ by one image. Otherwise their micro-batches have one size.
 */
export function memoryPlans(
  recipe: Recipe,
  numMicroBatches: number,
  isRecomputeSet: boolean,
  numWorkers?: number,
): MemoryPlan[] {
  const { model, batch } = recipe;
  const plans = [{ numMicroBatches, checkpointing: false }];
  if (model.linearProbe === true) return plans;
  const checkpointing = !isRecomputeSet && model.recompute.length === 0 && !needsPlugin('backbone', model.backbone);
  if (checkpointing) plans.push({ numMicroBatches, checkpointing });
  // Micro-batches keep their size if the user has chosen it, or if smaller ones would save nothing.
  if (batch.shardSize !== null || allAtOnceSetting(recipe) !== null) return plans;
  const minSize = minMicroBatch(recipe);
  let lastPlannedCount = numMicroBatches;
  for (let count = 2 * numMicroBatches; count * minSize <= batch.global; count += 1) {
    const divides = numWorkers === undefined ? batch.global % count === 0 : count % numWorkers === 0;
    if (count < 2 * lastPlannedCount || !divides) continue;
    plans.push({ numMicroBatches: count, checkpointing });
    lastPlannedCount = count;
  }
  return plans;
}

/** Returns the recipe with the plan's activation checkpointing. */
export function withMemoryPlan(recipe: Recipe, { checkpointing }: MemoryPlan): Recipe {
  const recompute = THREE_STAGES.includes(recipe.model.backbone) ? [1, 2, 3] : [1, 2, 3, 4];
  return checkpointing ? { ...recipe, model: { ...recipe.model, recompute } } : recipe;
}

/** The remedy that errors give when a worker runs out of host or GPU memory. */
export const LESS_MEMORY =
  'reduce the micro-batch size (batch.microBatchSize), turn on activation checkpointing (model.recompute), or run fewer workers on its host';

/** Returns the changes that would save GPU memory, for a run that has no smaller plan than this one. */
export function gpuMemoryAdvice(recipe: Recipe, plan: MemoryPlan): string {
  const { model, batch } = recipe;
  const stages = withMemoryPlan(recipe, { ...plan, checkpointing: true }).model.recompute;
  const canCheckpoint =
    !plan.checkpointing && model.recompute.length < stages.length && !needsPlugin('backbone', model.backbone);
  const size = Math.ceil(batch.global / plan.numMicroBatches);
  const setting = allAtOnceSetting(recipe);
  return [
    setting !== null && `turn off ${setting}, which runs all micro-batches at once`,
    model.batchNorm === 'synchronised' && 'divide the batch among more GPUs with --workers',
    setting === null && size > 1 && `set batch.microBatchSize below the present micro-batch size of ${size}`,
    canCheckpoint && `set model.recompute to [${stages.join(',')}] for activation checkpointing`,
    'use a smaller model or image size, or a GPU with more free memory',
  ]
    .filter((advice) => advice !== false)
    .join(', or ');
}

/** Returns the setting that makes a worker run all its micro-batches at once, so that smaller ones save nothing. */
function allAtOnceSetting({ model, batch, deterministic }: Recipe): string | null {
  if (model.batchNorm === 'synchronised') return 'model.batchNorm: synchronised';
  return batch.keepActivations && !deterministic ? 'batch.keepActivations' : null;
}
