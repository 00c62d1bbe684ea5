import { evaluatedParts, type ImageDataset, type Part } from '@circlet/data';

// An item is an image's index in the data set, and a part is a predefined split, such as `test`, `query` or `gallery`.

/** Returns the images to evaluate: those outside the training split if the data set has splits, and otherwise all. */
export function measuredItems(dataset: ImageDataset): Int32Array {
  const parts = evaluatedParts(dataset, /* preferred split */ 'test');
  return itemsWhere(dataset, (part) => part === undefined || parts.includes(part));
}

export function itemsOfPart(dataset: ImageDataset, wanted: Part): Int32Array {
  return itemsWhere(dataset, (part) => part === wanted);
}

function itemsWhere(dataset: ImageDataset, isWanted: (part: Part | undefined) => boolean): Int32Array {
  const wanted: number[] = [];
  dataset.items.forEach(({ part }, index) => {
    if (isWanted(part)) wanted.push(index);
  });
  return Int32Array.from(wanted);
}
