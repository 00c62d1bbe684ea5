// This file finds the folders that are a data set's splits, which the code calls parts. Both `pets/train/cat` and
// `pets/cat/train` get the placement { part: 'train', below: 'cat' }. An ambiguous tree is refused, with remedies.
import type { Part } from '../contract.ts';
import { DataLayoutError } from '../errors.ts';
import { wrapperDepth } from './class-level.ts';
import { fileNameOf, parentOf } from './file-names.ts';
import type { ReaderVersion } from './reader-version.ts';
import { isFullTrainingSet, partOfName, splitsAmong } from './split-names.ts';

/** Where a folder of images lies: in which split, and at which path `below` that split's folder, or ''. */
interface Placement {
  readonly part: Part | undefined;
  readonly below: string;
}

/** The placement of each folder that holds images. A folder outside the splits has none. */
export type Placements = ReadonlyMap<string, Placement>;

/** The image folders in one top-level folder, with their path segments below it: `train/cat/a` → ['cat', 'a']. */
type Subtree = Map<string, readonly string[]>;

export const AS_CLASSES = '--layout=classes reads every folder of images as a class';
const SKIPPING_OTHERS = '--layout=splits reads the splits and skips the other folders';

/** These folders stand beside the splits in well-known layouts, and repeat their images or have no labels. */
const EXTRA_FOLDER = /^(?:multi[_-]?query|gt_(?:bbox|query)|unlabell?ed|(?:\w+_)?pred(?:ict(?:ions?)?)?)$/i;

/** Occluded-REID and Partial-REID name their queries and their gallery after what the images show. */
const BODY_FOLDERS: Readonly<Record<string, Part>> = {
  occluded_body_images: 'query',
  partial_body_images: 'query',
  whole_body_images: 'gallery',
};

/** A split whose only folder has such a name has no classes. */
const NOT_A_CLASS = /^(?:images?|imgs?|photos?|data|all|unknown|unlabell?ed)$/i;

/** A class may keep its images in a folder of such a name, as in Tiny ImageNet. */
const IMAGE_FOLDER = /^(?:images?|imgs?|photos?|pictures?|data)$/i;

/**
 * Finds splits as `SPLIT/CLASS` or `CLASS/SPLIT`, below any folders that wrap the whole data set.
 *
 * @param isUserChoice - Whether the user gave a layout or a pattern. Other folders are then skipped, not refused.
 * @returns null if the folders are not splits
 */
export function findSplits(
  root: string,
  folders: readonly string[],
  isUserChoice: boolean,
  version: ReaderVersion,
): Placements | null {
  const numWrappers = wrapperDepth(folders);
  const subtrees = groupByTopFolder(folders, numWrappers);
  const partByName = topLevelSplits([...subtrees.keys()]);
  for (const [name, part] of Object.entries(BODY_FOLDERS)) {
    if (version >= 6 && subtrees.has(name)) partByName.set(name, part);
  }
  if (partByName.size === 0) return splitsWithinClasses(root, folders, numWrappers, isUserChoice);

  const subtreeOf = (name: string): Subtree => subtrees.get(name) as Subtree;
  const others = [...subtrees.keys()].filter((name) => !partByName.has(name) && !isExtra(name, partByName));
  if (others.length > 0) {
    // Among `bus`, `car` and `train`, a `train` without subfolders is just another class.
    const mayBeCoincidence = partByName.size === 1 || partByName.size < others.length;
    const areClasses = mayBeCoincidence && [...partByName.keys()].map(subtreeOf).every(isFlat);
    if (areClasses && !isUserChoice) return null;
    assertMaySkip(root, others, partByName, isUserChoice);
  }
  if (!isUserChoice) assertOneFolderPerSplit(root, partByName);

  const evaluatedPart = [...partByName.values()].includes('test') ? 'test' : 'validation';
  return new Map(
    [...partByName].flatMap(([top, part]) => placeTree(top, part, subtreeOf(top), part === evaluatedPart)),
  );
}

function groupByTopFolder(folders: readonly string[], numWrappers: number): Map<string, Subtree> {
  const subtrees = new Map<string, Subtree>();
  for (const folder of folders) {
    const [top = '', ...below] = folder.split('/').slice(numWrappers);
    const subtree = subtrees.get(top) ?? new Map<string, readonly string[]>();
    if (top !== '') subtrees.set(top, subtree.set(folder, below));
  }
  return subtrees;
}

function topLevelSplits(topFolders: readonly string[]): Map<string, Part> {
  const partByName = splitsAmong(topFolders);
  const names = [...partByName.keys()];
  // Beside a test folder, `eval` is the validation split.
  const evalFolder = names.find((name) => /eval/i.test(name));
  if (evalFolder !== undefined && names.some((name) => /test/i.test(name))) partByName.set(evalFolder, 'validation');
  return partByName;
}

function isFlat(subtree: Subtree): boolean {
  return [...subtree.values()].every((below) => below.length === 0);
}

/**
 * Folders beside the splits are skipped only by the user's choice. Even then, `my_train` beside `test` is refused:
 * a single split counts as the whole data set, so the model would train on the test images.
 */
function assertMaySkip(
  root: string,
  others: readonly string[],
  partByName: ReadonlyMap<string, Part>,
  isUserChoice: boolean,
): void {
  const parts = new Set(partByName.values());
  const hasOnlyEvaluation = parts.size === 1 && !parts.has('train');
  const skipsTraining = hasOnlyEvaluation && others.some((name) => /train/i.test(name));
  if (isUserChoice && !skipsTraining) return;
  const names = [...partByName.keys()];
  const rename = `Rename the folder of training images to train, or give the folder ${names[0]} as the data to use it alone`;
  const found = `has split folders (${listOf(names)}) beside other folders (${listOf(others)})`;
  throw new DataLayoutError(root, found, [hasOnlyEvaluation ? rename : SKIPPING_OTHERS, AS_CLASSES]);
}

/** Refuses `val` beside `dev`, for example. Only the training split may have several folders. */
function assertOneFolderPerSplit(root: string, partByName: ReadonlyMap<string, Part>): void {
  const parts = [...partByName.values()];
  const repeated = [...partByName].filter(([, part]) => parts.indexOf(part) !== parts.lastIndexOf(part));
  if (repeated.every(([, part]) => part === 'train')) return;
  const found = `has several folders for one split (${listOf(repeated.map(([name]) => name))})`;
  throw new DataLayoutError(root, found, ['--layout=splits merges them', AS_CLASSES]);
}

/** Tells whether a folder that is not among `splits` can be skipped without an error. */
function isExtra(name: string, splits: ReadonlyMap<string, Part>): boolean {
  // `splits` lacks `trainval` if there is a `train`, and lacks `val` if `trainval` is the training split.
  const isTrainingCopy = isFullTrainingSet(name) || partOfName(name) === 'validation';
  return EXTRA_FOLDER.test(name) || (isTrainingCopy && [...splits.values()].includes('train'));
}

/**
 * Places each image folder of the split folder `top`. Its path is the class, without the levels that name no class:
 *
 *   train/images/cat → cat in train   (a wrapper around all classes)
 *   train/cat/images → cat in train   (a class's only subfolder)
 *   test/query/cat   → cat in query   (beside test/gallery, if `top` is the split on which the model `isEvaluated`)
 */
function placeTree(top: string, part: Part, tree: Subtree, isEvaluated: boolean): [string, Placement][] {
  const children = [...new Set([...tree.values()].flatMap((below) => below.slice(0, 1)))];
  const hasChild = (childPart: Part): boolean => children.some((child) => partOfName(child) === childPart);
  const hasQueryAndGallery = children.length === 2 && hasChild('query') && hasChild('gallery');
  const [only = ''] = children;
  const isWrapper = children.length === 1 && (only === top || partOfName(only) === part || NOT_A_CLASS.test(only));
  const numFoldersIn = new Map<string, number>();
  for (const parent of [...tree.keys()].map(parentOf)) numFoldersIn.set(parent, (numFoldersIn.get(parent) ?? 0) + 1);

  const childParts = new Map(children.map((child) => [child, partOfName(child)]));
  return [...tree].map(([folder, below]) => {
    const [child = '', ...belowChild] = below;
    const classPath = hasQueryAndGallery || isWrapper ? belowChild : [...below];
    const isOnlySubfolder = classPath.length > 1 && numFoldersIn.get(parentOf(folder)) === 1;
    if (isOnlySubfolder && IMAGE_FOLDER.test(fileNameOf(folder))) classPath.pop();
    const childPart = hasQueryAndGallery && isEvaluated ? childParts.get(child) : undefined;
    return [folder, { part: childPart ?? part, below: classPath.join('/') }];
  });
}

/** Finds splits that are laid out as `CLASS/SPLIT`. Returns null unless most folders follow that layout. */
function splitsWithinClasses(
  root: string,
  folders: readonly string[],
  numWrappers: number,
  isUserChoice: boolean,
): Placements | null {
  const nested = folders.filter((folder) => folder.split('/').length >= numWrappers + 2);
  const names = [...new Set(nested.map(fileNameOf))];
  const splits = splitsAmong(names.filter((name) => partOfName(name) !== undefined || isFullTrainingSet(name)));
  const placements = new Map<string, Placement>();
  for (const folder of nested) {
    const part = splits.get(fileNameOf(folder));
    if (part !== undefined) placements.set(folder, { part, below: folder.split('/').slice(numWrappers, -1).join('/') });
  }
  if (partsOf(placements).size < 2) return null;
  const others = nested.filter((folder) => !placements.has(folder) && !isExtra(fileNameOf(folder), splits));
  const numTooShallow = folders.length - nested.length;
  const areMostInSplits = placements.size > others.length + numTooShallow;
  if (!areMostInSplits) return null;
  if (others.length === 0 || isUserChoice) return placements;
  const found = `has split folders (${listOf(splits.keys())}) in its classes, beside other folders (${listOf(others)})`;
  throw new DataLayoutError(root, found, [SKIPPING_OTHERS, AS_CLASSES]);
}

export function partsOf(placements: Placements): Set<Part> {
  return new Set([...placements.values()].flatMap(({ part }) => part ?? []));
}

export function listOf(names: Iterable<string>): string {
  const all = [...names].sort();
  return all.length > 6 ? `${all.slice(0, 6).join(', ')} and ${all.length - 6} more` : all.join(', ');
}
