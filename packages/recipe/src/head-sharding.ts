import { needsWholeHead } from './cross-checks.ts';
import { builtInLoss, isPairLevel } from './loss-schema.ts';
import type { Recipe, WrittenRecipe } from './recipe.ts';

/**
 * The head is the classifier's weight matrix. Workers either replicate it, or shard it by class. `head.sharded: auto`
 * shards it from this many weights: 32,768 classes of 512 dimensions, or 67 MB of gradient in every step. A smaller
 * head stays replicated, because a worker that dies with its shard costs the steps since the last checkpoint.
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
  return isHeadLarge(recipe, numClasses) ? { ...recipe, head: { ...recipe.head, sharded: true } } : recipe;
}

function isHeadLarge({ losses, model }: Recipe, numClasses: number): boolean {
  const weightsPerClass = Math.max(...losses.map((loss) => ('centers' in loss ? loss.centers : 1)));
  return numClasses * weightsPerClass * model.embeddingDimension >= LARGE_HEAD_WEIGHTS;
}

/**
 * Says which layout a large head has, and why. It returns null for any other head.
 * @param written - The recipe before `head.sharded: auto` was decided.
 */
export function largeHeadNote(
  recipe: Recipe,
  written: WrittenRecipe,
  numClasses: number,
  numWorkers: number,
): string | null {
  if (recipe.losses.every(isPairLevel) || !isHeadLarge(recipe, numClasses)) return null;
  if (!recipe.head.sharded)
    return `The head is large, but it is replicated on every worker, because ${whyReplicated(written, numWorkers)}.`;
  const cost = 'A worker that dies costs the steps since the last checkpoint';
  if (needsShardedHead(written))
    return `The head is sharded over the workers, because ${recipe.head.sampleRate < 1 ? 'head.sampleRate' : 'its loss'} needs that. ${cost}.`;
  const why = written.head.sharded === 'auto' ? 'it is large' : 'head.sharded is true';
  return `The head is sharded over the workers, because ${why}. ${cost}, or only one step with --set=head.sharded=false.`;
}

function whyReplicated(written: WrittenRecipe, numWorkers: number): string {
  if (written.deterministic) return 'the run is deterministic';
  if (needsWholeHead(written)) return "a plugin's loss needs all classes";
  if (written.head.sharded === false) return 'head.sharded is false';
  return numWorkers === 1
    ? 'the job begins with one worker. If others will join, pass --set=head.sharded=true'
    : 'gradient accumulation would have to gather both embeddings and features. To shard it anyway, pass --set=head.sharded=true';
}
