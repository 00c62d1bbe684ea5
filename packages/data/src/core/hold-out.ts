import type { ImageDataset } from './image-dataset.ts';
import { type DatasetSplit, type EvaluationSplit, splitByParts, splitClasses } from './split.ts';
import { subset } from './subset.ts';

/** A recipe's `data.unseenEvery` and `data.unseenBy`. */
export interface HoldOutRule {
  readonly unseenEvery: number;
  readonly unseenBy: 'class' | 'folder' | 'image';
}

/**
 * Splits a data set as training does: by its own splits if it has any, or else by holding out every n-th class, folder of classes, or
 * image of each class. An `unseenEvery` of 0 holds out nothing.
 *
 * @throws TooFewClassesError when one side would be empty
 */
export function splitDataset(
  dataset: ImageDataset,
  { unseenEvery: every, unseenBy: by }: HoldOutRule,
  preferred: EvaluationSplit = 'validation',
): DatasetSplit {
  const predefined = splitByParts(dataset, preferred);
  if (predefined !== null) return predefined;
  if (every === 0) return splitClasses(dataset, { kind: 'none' });
  return by === 'image' ? splitImages(dataset, every) : splitClasses(dataset, { kind: 'every-nth', every, by });
}

/** Holds out the last n-th of each class. Neighbouring files are often near-duplicates, so they stay on the same side. */
function splitImages(dataset: ImageDataset, every: number): DatasetSplit {
  const sizes = new Int32Array(dataset.classes.length);
  const positions = dataset.items.map(({ classIndex }) => (sizes[classIndex] = (sizes[classIndex] as number) + 1));
  const isHeldOut = (classIndex: number, index: number): boolean => {
    const size = sizes[classIndex] as number;
    return (positions[index] as number) > size - Math.floor(size / every);
  };
  const all = [...sizes.keys()];
  const evaluated = all.filter((classIndex) => (sizes[classIndex] as number) >= every);
  const note = `split: one image in ${every} of each class is held out`;
  const side = (classes: number[], name: string, heldOut: boolean): ImageDataset =>
    subset(
      dataset,
      classes,
      `${dataset.name} (${name})`,
      note,
      (item, index) => isHeldOut(item.classIndex, index) === heldOut,
    );
  return { train: side(all, 'train', false), unseen: side(evaluated, 'held out', true) };
}
