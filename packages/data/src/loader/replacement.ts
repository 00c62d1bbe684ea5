import { type ClassIndex, itemsOfClass } from '../core/class-index.ts';
import { keyedRandom, randomUse } from '../random.ts';

/** The first draws come from the corrupt image's class, so that a P×K batch keeps its positives. */
const DRAWS_FROM_SAME_CLASS = 16;
/** Even if half the data set is corrupt, this many draws all fail for only 1 in 2^48 positions. */
export const maxDraws = 64;

/**
 * Draws a candidate to replace a corrupt image. The loader takes the first intact one, so the replacement depends on
 * the seed, the position and the files, and not on which corrupt images were found earlier.
 *
 * @param position The epoch, step, micro-batch and index in it. For evaluation it is the item index alone.
 * @param attempt The number of earlier draws for this position.
 */
export function replacementDraw(
  byClass: ClassIndex,
  itemClass: number,
  seed: number,
  position: readonly number[],
  attempt: number,
): number {
  const sameClass = itemsOfClass(byClass, itemClass);
  const pool = attempt < DRAWS_FROM_SAME_CLASS && sameClass.length > 1 ? sameClass : byClass.items;
  return pool[keyedRandom(seed, randomUse.replacement, ...position, attempt).below(pool.length)] as number;
}
