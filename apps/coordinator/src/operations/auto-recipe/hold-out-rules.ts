// A hold-out rule moves part of the data from training to the test or validation split (a "side"). It takes either
// whole classes by a hash of their name, or some images of each class. A "paired" class has at least two images.
import type { HeldOutSide, HoldOutRule, ImageDataset } from '@circlet/data';
import { classSizes, countPaired, nameRank } from '@circlet/data';

/** `defaultEvery` halves the held-out fraction of large data only while that covers this many paired classes. */
const MIN_CLASSES_TO_HALVE = 20;

/**
 * Each side takes one class or image in `every`, and at least `minClasses` paired classes. It takes a smaller fraction
 * beyond `maxImages`, where a metric gets slower but hardly more precise.
 */
export const SIDES = {
  test: { every: 4, minClasses: 3, maxImages: 4000 },
  validation: { every: 5, minClasses: 5, maxImages: 1000 },
} as const;

/** These are the classes of the data that the starting model and its ancestors trained, and that they held out. */
export interface InheritedSides {
  readonly trained: ReadonlySet<string>;
  readonly heldOut: ReadonlySet<string>;
}

/**
 * Returns a rule that holds out one class in `every`: with 4, those whose name hashes to less than 0.25. Where
 * `pickHeldOut` overrules the hash, the rule lists the class as an exception in `classSides`.
 */
export function ruleByName(
  dataset: ImageDataset,
  side: HeldOutSide,
  inherited: InheritedSides,
  givenEvery?: number,
): HoldOutRule {
  const sizes = classSizes(dataset);
  const every = givenEvery ?? defaultEvery(side, dataset.items.length, countPaired(sizes));
  const classes = dataset.classes
    .map((name, index) => {
      // `nameRank` hashes a name to a number from 0 to 1.
      const hash = nameRank(name, side);
      return { name, hash, hasLowHash: hash < 1 / every, isPaired: (sizes[index] as number) >= 2 };
    })
    .sort((a, b) => a.hash - b.hash);
  const heldOut = pickHeldOut(classes, inherited, SIDES[side].minClasses);

  const exceptions = classes.filter(({ name, hasLowHash }) => heldOut.has(name) !== hasLowHash);
  if (exceptions.length === 0) return { unseenEvery: every, unseenBy: 'name' };
  const classSides: Record<'train' | HeldOutSide, string[]> = { train: [], validation: [], test: [] };
  for (const name of exceptions.map((each) => each.name).sort())
    classSides[heldOut.has(name) ? side : 'train'].push(name);
  return { unseenEvery: every, unseenBy: 'name', classSides };
}

/** The held-out fraction only ever halves as the data grows, so that no trained class becomes held out. */
function defaultEvery(side: HeldOutSide, numImages: number, numPaired: number): number {
  let every: number = SIDES[side].every;
  while (numImages / every > SIDES[side].maxImages && numPaired / every >= MIN_CLASSES_TO_HALVE) every *= 2;
  return every;
}

/**
 * Returns the names to hold out. Classes that the starting model knows keep their side. New classes are held out if
 * their hash is low or `minPaired` is not reached yet, but at least half of the new paired ones stay in training.
 */
function pickHeldOut(
  classes: readonly { name: string; hasLowHash: boolean; isPaired: boolean }[],
  { trained, heldOut }: InheritedSides,
  minPaired: number,
): Set<string> {
  const newClasses = classes.filter(({ name }) => !trained.has(name) && !heldOut.has(name));
  const picked = new Set(heldOut);
  let numPaired = classes.filter(({ name, isPaired }) => isPaired && picked.has(name)).length;
  const maxPaired = numPaired + Math.floor(newClasses.filter(({ isPaired }) => isPaired).length / 2);
  for (const { name, hasLowHash, isPaired } of newClasses) {
    if (!isPaired) {
      if (hasLowHash) picked.add(name);
    } else if (numPaired < maxPaired && (hasLowHash || numPaired < minPaired)) {
      picked.add(name);
      numPaired++;
    }
  }
  return picked;
}

/** Returns rules that hold out ever more images of each class, because a small fraction of small classes has no pairs. */
export function rulesByImage(numImages: number, side: HeldOutSide): HoldOutRule[] {
  const { every, maxImages } = SIDES[side];
  // With `every` = 5, divisorsFrom(24) is [24, 12, 6, 5, 4, 3, 2].
  const divisorsFrom = (first: number): number[] =>
    first <= every ? [...new Set([every, 4, 3, 2])] : [first, ...divisorsFrom(Math.floor(first / 2))];
  return divisorsFrom(Math.ceil(numImages / maxImages)).map((unseenEvery) => ({ unseenEvery, unseenBy: 'image' }));
}
