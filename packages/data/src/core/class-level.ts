// Nested folders do not say which level is the class. The class of `anna/visit1` is `anna` (level 1), that of
// `smith/father` is the whole path (`last`), and that of `visit1/anna` is `anna` across all visits (`name`).
// This file guesses the level from the folders' names, unless the user gives it.
import { readable } from '@circlet/common';
import { DataOptionsError } from '../errors.ts';
import { fileNameOf, parentOf } from './file-names.ts';
import type { ImageDataset } from './image-dataset.ts';

/**
 * Which of several levels of folders is the class. Levels count from 1, below split folders and folders that wrap
 * everything. A number makes one class of each folder at that level, with all its subfolders. `last` makes one of each
 * folder that holds images, and `name` joins those of the same name, as in VISIT/PERSON. `auto` guesses by the names.
 */
export type ClassLevel = 'auto' | 'last' | 'name' | number;

/** How nested folders become classes. */
export interface FolderReading {
  readonly classOf: (folder: string) => string;
  /** This says how the folders were read and how to get the other readings. It is null for a single level. */
  readonly description: string | null;
}

/** A folder of such a name holds the images of one occasion, such as `visit2`, `cam_01` or `2024-05-17`. */
const OCCASION =
  /^(?:(?:visit|session|sess|day|date|week|month|year|cam|camera|video|vid|clip|track|tracklet|seq|sequence|take|shoot|encounter|sighting|trip|survey)[\s_-]*(?:[\d\s_-]+|[a-z])|(?:19|20)\d\d(?:[01]\d[0-3]\d|[._-][01]\d(?:[._-][0-3]\d)?)(?:[\s_T].*)?|\d\d?[._-]\d\d?[._-](?:19|20)\d\d)$/i;

/** A folder of such a name holds one view of its parent, or simply its images. */
const VIEW =
  /^(?:front(?:al)?|profile|left|right|back|rear|side|top|bottom|view|pose|angle|scan|indoors?|outdoors?|before|after|day|night|images?|imgs?|photos?|pictures?|crops?)(?:[\s_-]*(?:\d+|view|side|flank))?$/i;

/** Subfolders of these names recur in every parent, but are separate classes, such as forgeries or relatives. */
const SEPARATE_CLASS = /forg|fake|spoof|father|mother|parent|child|^son|daughter|husband|wife|brother|sister/i;

/** A rule decides if more than this fraction of the folders follow it. */
const MOST = 2 / 3;
/** More top folders than this are not taken for views, such as `Visible` and `Thermal`. */
const MAX_VIEWS = 3;

/** Parses `--class-level`. @throws DataOptionsError */
export function classLevelOf(text: string | number): ClassLevel {
  if (text === 'auto' || text === 'last' || text === 'name') return text;
  if (/^[1-9]\d?$/.test(String(text))) return Number(text);
  throw new DataOptionsError([`--class-level must be auto, last, name or a level from 1, got '${text}'`]);
}

/** Warns if `--class-level` cannot apply to a data set. Pass the user's flag, not a level from a model's recipe. */
export function unusedLevelWarnings(dataset: ImageDataset, requested: string | number = 'auto'): string[] {
  if (requested === 'auto' || dataset.isByFolders === true || dataset.usesClassLevel === true) return [];
  const remedy =
    dataset.items.length > 0 && dataset.locate(0).kind === 'prepared'
      ? 'Prepare the folders again with that flag'
      : 'Give the folder of the images, with --layout=classes or splits, to use its subfolders';
  return [
    `--class-level=${requested} has no effect, because the labels of ${readable(dataset.name, 200)} are not read from folders. ${remedy}`,
  ];
}

interface FolderTree {
  readonly folders: readonly string[];
  /** The number of leading folders that all paths share. They do not count as levels. */
  readonly numWrappers: number;
  /** The number of levels. */
  readonly depth: number;
}

/** Decides which folders are one class. `folders` are those that hold images, as paths below their split. */
export function readFolders(folders: readonly string[], requested: ClassLevel): FolderReading {
  const numWrappers = wrapperDepth(folders);
  const depth = folders.reduce((deepest, folder) => Math.max(deepest, levelOf(folder, numWrappers)), 0);
  if (depth < 2) return { classOf: (folder) => folder, description: null };
  const tree = { folders, numWrappers, depth };
  let level = requested === 'auto' ? guessLevel(tree) : requested;
  if (typeof level === 'number' && level >= depth) level = 'last';
  return { classOf: (folder) => className(folder, level, numWrappers), description: describeChoice(tree, level) };
}

/** A few top folders with the same numbered subfolders may be views of the same people, or groups of different ones. */
export function hasRecurringNumbers(folders: readonly string[]): boolean {
  const numWrappers = wrapperDepth(folders);
  const tree = { folders, numWrappers, depth: 2 };
  if (folders.some((folder) => levelOf(folder, numWrappers) !== 2) || guessLevel(tree) === 'name') return false;
  const names = classesAt(tree, 'name');
  const areFewParents = 2 * classesAt(tree, 1).length <= names.length && classesAt(tree, 1).length <= MAX_VIEWS;
  return areFewParents && names.length < MOST * folders.length && isTrueOfMost(names, (name) => /^\d+$/.test(name));
}

function levelOf(folder: string, numWrappers: number): number {
  return folder.split('/').length - numWrappers;
}

function className(folder: string, level: ClassLevel, numWrappers: number): string {
  if (typeof level === 'number') return folder.split('/', numWrappers + level).join('/');
  return level === 'name' ? fileNameOf(folder) : folder;
}

function classesAt({ folders, numWrappers }: FolderTree, level: ClassLevel): string[] {
  return [...new Set(folders.map((folder) => className(folder, level, numWrappers)))];
}

function guessLevel(tree: FolderTree): ClassLevel {
  const { folders, numWrappers, depth } = tree;
  // In VISIT/PERSON, the inner names are the classes if they recur, so that there are far fewer names than folders.
  if (depth === 2 && isTrueOfMost(classesAt(tree, 1), (folder) => OCCASION.test(fileNameOf(folder)))) {
    const innerNames = classesAt(tree, 'name');
    const areIdentities = !isTrueOfMost(innerNames, (name) => OCCASION.test(name) || VIEW.test(name));
    const areRecurring = innerNames.length < MOST * folders.length;
    return areIdentities && areRecurring ? 'name' : 'last';
  }
  // Otherwise the class is the deepest level that does not merely subdivide the one above it.
  for (let level = depth; level > 1; level--) {
    const foldersOfLevel = classesAt(tree, level).filter((folder) => levelOf(folder, numWrappers) === level);
    if (!subdividesParents(foldersOfLevel, new Set(folders))) return level;
  }
  return 1;
}

/** Tells whether folders of one level divide the images of their parents, as PERSON/VISIT does and FAMILY/MEMBER does not. */
function subdividesParents(folders: readonly string[], foldersWithImages: ReadonlySet<string>): boolean {
  const numParents = new Set(folders.map(parentOf)).size;
  const numParentsByName = new Map<string, number>();
  for (const name of folders.map(fileNameOf)) numParentsByName.set(name, (numParentsByName.get(name) ?? 0) + 1);
  // A few words that nearly every parent has, such as `glasses` and `mask`, are capture conditions and not classes.
  const isCondition = (name: string): boolean =>
    numParents >= 3 * numParentsByName.size &&
    (numParentsByName.get(name) ?? 0) > MOST * numParents &&
    !/\d/.test(name);
  const hasSeparateClasses = [...numParentsByName].some(
    ([name, count]) => count > numParents / 3 && SEPARATE_CLASS.test(name),
  );
  if (hasSeparateClasses) return false;
  return isTrueOfMost(folders, (folder) => {
    const name = fileNameOf(folder);
    // A parent with images of its own is a class, as with `anna/1.jpg` beside `anna/more/2.jpg`.
    const isParentAClass = foldersWithImages.has(parentOf(folder));
    return OCCASION.test(name) || VIEW.test(name) || isCondition(name) || isParentAClass;
  });
}

function describeChoice(tree: FolderTree, chosen: ClassLevel): string {
  const { folders, numWrappers, depth } = tree;
  const example = folders.find((folder) => levelOf(folder, numWrappers) === depth) as string;
  const describe = (level: ClassLevel): string =>
    `${classesAt(tree, level).length} classes such as ${readable(className(example, level, numWrappers), 100)}`;
  const levels: ClassLevel[] = [...Array.from({ length: depth - 1 }, (_, index) => index + 1), 'last'];
  if (classesAt(tree, 'name').length < folders.length) levels.push('name');
  const others = levels
    .filter((level) => level !== chosen)
    .map((level) => `--class-level=${level} gives ${describe(level)}`);
  return `the folders have ${depth} levels, and are read as ${describe(chosen)} (--class-level=${chosen}); ${others.join(', and ')}`;
}

function isTrueOfMost(names: readonly string[], test: (name: string) => boolean): boolean {
  return names.filter(test).length > MOST * names.length;
}

/** Counts the leading folders that all share. Images at the root do not count. */
export function wrapperDepth(folders: readonly string[]): number {
  const [first = [], ...rest] = folders.filter((folder) => folder !== '').map((folder) => folder.split('/'));
  let depth = 0;
  while (depth < first.length && rest.every((parts) => parts[depth] === first[depth])) depth++;
  return depth;
}
