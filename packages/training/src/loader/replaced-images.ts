import type { Item } from '@circlet/data';

/** A corrupt image, and the image that was trained in its place. */
export interface ReplacedImage {
  /** The position in the global sample order since the start of training. */
  readonly position: number;
  readonly image: string;
  readonly replacement: string;
  readonly reason: string;
}

/**
 * Compares what a shard asked for with what it got.
 *
 * @param firstPosition of the shard, in the global order since the start of training
 * @param wanted [B] item indices that the plan has there
 * @param got [B] item indices that were decoded
 * @param skipped broken images so far, with the reason
 */
export function replacedImages(
  firstPosition: number,
  wanted: Int32Array,
  got: Int32Array,
  items: { at(index: number): Pick<Item, 'id'> | undefined },
  skipped: readonly { readonly id: string; readonly reason: string }[],
): ReplacedImage[] {
  return [...wanted].flatMap((itemIndex, index) => {
    const takenIndex = got[index] as number;
    if (takenIndex === itemIndex) return [];
    const image = (items.at(itemIndex) as Item).id;
    const replacement = (items.at(takenIndex) as Item).id;
    const reason = skipped.find(({ id }) => id === image)?.reason ?? '';
    return [{ position: firstPosition + index, image, replacement, reason }];
  });
}
