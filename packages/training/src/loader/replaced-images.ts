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
 * Finds the replaced images of a micro-batch, by comparing its planned items with the loaded ones.
 *
 * @param firstPosition The micro-batch's first position in the global sample order.
 * @param skipped The corrupt images found so far, with their reasons.
 */
export function replacedImages(
  firstPosition: number,
  planned: Int32Array,
  loaded: Int32Array,
  items: { at(index: number): Pick<Item, 'id'> | undefined },
  skipped: readonly { readonly id: string; readonly reason: string }[],
): ReplacedImage[] {
  return [...planned].flatMap((itemIndex, index) => {
    const loadedIndex = loaded[index] as number;
    if (loadedIndex === itemIndex) return [];
    const image = (items.at(itemIndex) as Item).id;
    const replacement = (items.at(loadedIndex) as Item).id;
    const reason = skipped.find(({ id }) => id === image)?.reason ?? '';
    return [{ position: firstPosition + index, image, replacement, reason }];
  });
}
