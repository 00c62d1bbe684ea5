import { needsWholeHead } from './cross-checks.ts';
import { builtInLoss, isPairLevel } from './loss-schema.ts';
import type { Recipe, WrittenRecipe } from './recipe.ts';

/**
 * The head is the classifier's weight matrix. Workers either replicate it, or shard it by class. `head.sharded: auto`
 * shards it from this many weights: 32,768 classes of 512 dimensions, or 67 MB of gradient in every step. A smaller
 * head stays replicated, because a run with a sharded one is not elastic.
 */
const LARGE_HEAD_WEIGHTS = 2 ** 24;

/** Tells whether the head must be sharded: the config samples classes (Partial FC), or a loss requires it. */
export function needsShardedHead({ head, losses }: WrittenRecipe): boolean {
  const isSampled = head.sampleRate < 1 && !losses.every(isPairLevel);
  return isSampled || losses.some(({ kind }) => builtInLoss(kind)?.needsShardedHead !== undefined);
}

/** Tells whether the choice is undecided: `head.sharded` is `auto` and both layouts work, so the size decides. */
export function isHeadLayoutOpen(written: WrittenRecipe): boolean {
  const { head, losses, deterministic } = written;
  const canShard = !losses.every(isPairLevel) && !deterministic && !needsWholeHead(written);
  return head.sharded === 'auto' && canShard && !needsShardedHead(written);
}

/** Returns the recipe with a sharded head if that many classes make the head large, and else the recipe itself. */
export function shardedIfLarge(recipe: Recipe, numClasses: number): Recipe {
  const weightsPerClass = Math.max(...recipe.losses.map((loss) => ('centers' in loss ? loss.centers : 1)));
  const isLarge = numClasses * weightsPerClass * recipe.model.embeddingDimension >= LARGE_HEAD_WEIGHTS;
  return isLarge ? { ...recipe, head: { ...recipe.head, sharded: true } } : recipe;
}
