import type { Part } from '../contract.ts';
import { DataLayoutError } from '../errors.ts';
import { type ClassLevel, wrapperDepth } from './class-level.ts';
import { fileNameOf, parentOf } from './file-names.ts';
import { type NameReader, patternReader, recognizeNames } from './name-labels.ts';
import type { SkipReason } from './skipped-files.ts';
import { isFullTrainingSet, partOfName, resolveSplitRoles, splitsAmong } from './split-names.ts';

/**
 * How the paths of images become classes and splits:
 *
 * - `classes`: every folder that holds images is a class.
 * - `splits`: folders such as `train` and `val` are splits, and the folders in them are classes.
 * - `names`: file names give the identity and the camera, within splits if there are any.
 * - `auto`: whichever fits, and an error if several do.
 */
export const LAYOUTS = ['auto', 'classes', 'splits', 'names'] as const;

export type Layout = (typeof LAYOUTS)[number];

export interface LayoutOptions {
  /** Default: `auto` in `openDataset`, and `classes` in `openFolder` and `openZip`. */
  readonly layout?: Layout;
  /** Finds the identity and the camera in a file name, for example `^(?<id>\d+)_cam(?<camera>\d+)`. */
  readonly namePattern?: string | RegExp;
  /** Which of several levels of folders is the class. Default: `auto`, but `last` with the layout `classes`. */
  readonly classLevel?: ClassLevel | undefined;
}

export interface ImageLabel {
  readonly className: string;
  readonly part?: Part | undefined;
  readonly camera?: string | undefined;
}

export interface Labeling {
  /** This tells the user how the labels were derived. */
  readonly description: string;
  /** Whether the class names are paths of folders, which may have several levels. */
  readonly isByFolders: boolean;
  readonly labelOf: (path: string) => ImageLabel | SkipReason;
}

/** Where a folder of images lies: in which split (`part`), and at which path `below` that split's folder, or ''. */
interface Placement {
  readonly part: Part | undefined;
  readonly below: string;
}

/** The placement of each folder that holds images. A folder outside the splits has none. */
type Placements = ReadonlyMap<string, Placement>;

const AS_CLASSES = '--layout=classes reads every folder of images as a class';
const SKIPPING_OTHERS = '--layout=splits reads the splits and skips the other folders';
const BY_PATTERN = "--name-pattern='^(?<id>[^_]+)_' takes the classes from the file names";

/** These folders stand beside the splits in well-known layouts, and repeat their images or have no labels. */
const EXTRA_FOLDER = /^(?:multi[_-]?query|gt_(?:bbox|query)|unlabell?ed|(?:\w+_)?pred(?:ict(?:ions?)?)?)$/i;

/** A split whose only folder has such a name has no classes. */
const NOT_A_CLASS = /^(?:images?|imgs?|photos?|data|all|unknown|unlabell?ed)$/i;

/** A class may keep its images in a folder of such a name, as in Tiny ImageNet. */
const IMAGE_FOLDER = /^(?:images?|imgs?|photos?|pictures?|data)$/i;

export const classFolders: Labeling = {
  description: 'one folder per class',
  isByFolders: true,
  labelOf: (path) => (path.includes('/') ? { className: parentOf(path) } : 'outsideClasses'),
};

/**
 * Decides how the paths below a root give each image its class, its camera and its split, which the code calls `part`.
 * It finds the split folders first. The classes then come from the user's name pattern, or from a known re-ID naming
 * scheme if that is requested or class folders are missing, or else from the folders.
 *
 * @param paths - The path of every image below the root, with `/` separators.
 * @throws DataLayoutError if several layouts fit the paths, or the requested one does not; DataOptionsError
 */
export function chooseLayout(root: string, paths: readonly string[], options: LayoutOptions): Labeling {
  const { namePattern, layout = namePattern === undefined ? 'classes' : 'auto' } = options;
  if (layout === 'classes') return classFolders;
  const folders = new Set<string>();
  for (const path of paths) folders.add(parentOf(path));
  const splits = findSplits(root, [...folders], layout !== 'auto' || namePattern !== undefined);
  if (splits === null && layout === 'splits') {
    throw new DataLayoutError(root, 'has no split folders such as train, val, test, query and gallery', [AS_CLASSES]);
  }
  const placements = splits ?? new Map([...folders].map((below) => [below, { part: undefined, below }]));
  if (namePattern !== undefined) return byNames(placements, patternReader('--name-pattern', namePattern));

  const placedPaths = splits === null ? paths : paths.filter((path) => splits.has(parentOf(path)));
  const readName = recognizeNames(placedPaths);
  if (readName === null && layout === 'names') {
    throw new DataLayoutError(root, `has file names of no known scheme, such as ${placedPaths[0]}`, [BY_PATTERN]);
  }
  const classPlacements = splits === null ? placements : new Map([...splits].filter(([, { below }]) => below !== ''));
  const hasClassFolders = splits === null ? folders.size > 1 : classPlacements.size > 0;
  // A flat split holds its images directly, without class folders.
  const isAnySplitFlat = partsOf(classPlacements).size < partsOf(placements).size;
  if (readName !== null && (layout === 'names' || !hasClassFolders || isAnySplitFlat))
    return byNames(placements, readName);
  if (splits !== null && !hasClassFolders) {
    throw new DataLayoutError(root, `has split folders (${listOf(splits.keys())}) without class folders in them`, [
      'A table with the columns path and label, given as the data, labels the images',
      BY_PATTERN,
      AS_CLASSES,
    ]);
  }
  if (readName !== null && layout === 'auto') {
    assertNamesMatchFolders(root, placedPaths, readName, splits === null ? 'classes' : 'splits');
  }
  const readCamera = readName !== null && hasSeveralCameras(placedPaths, readName) ? readName : null;
  return byFolders(placements, classPlacements, readCamera);
}

function byNames(placements: Placements, readName: NameReader): Labeling {
  const resolveSplit = splitResolver(placements);
  return {
    description: `identities in file names${describeSplits(placements)}`,
    isByFolders: false,
    labelOf(path) {
      const placement = placements.get(parentOf(path));
      if (placement === undefined) return 'outsideSplits';
      const name = readName(path);
      if (name === null) return 'noMatch';
      // Re-identification data sets such as Market-1501 give unusable (junk) images the identity −1.
      if (name.identity === '-1') return 'junk';
      return { className: name.identity, camera: name.camera, part: resolveSplit(placement.part) };
    },
  };
}

/** Labels images by their folders. `classPlacements` holds those of the `placements` that are class folders. */
function byFolders(placements: Placements, classPlacements: Placements, readName: NameReader | null): Labeling {
  const cameraNote = readName === null ? '' : ', cameras in file names';
  const resolveSplit = splitResolver(classPlacements);
  return {
    description: `one folder per class${describeSplits(classPlacements)}${cameraNote}`,
    isByFolders: true,
    labelOf(path) {
      const folder = parentOf(path);
      if (!placements.has(folder)) return 'outsideSplits';
      const { below = '', part } = classPlacements.get(folder) ?? {};
      if (below === '') return 'outsideClasses';
      if (below === '-1' && part === 'gallery') return 'junk';
      return { className: below, part: resolveSplit(part), camera: readName?.(path)?.camera };
    },
  };
}

/**
 * Finds splits as `SPLIT/CLASS` or `CLASS/SPLIT`, below any folders that wrap the whole data set.
 *
 * @param isUserChoice - Whether the user gave a layout or a pattern. Other folders are then skipped, not refused.
 * @returns null if the folders are not splits
 */
function findSplits(root: string, folders: readonly string[], isUserChoice: boolean): Placements | null {
  const depth = wrapperDepth(folders);
  // This maps each top-level folder to the image folders in it, and each of those to its path segments below the top.
  const trees = new Map<string, Map<string, string[]>>();
  for (const folder of folders) {
    const [top = '', ...below] = folder.split('/').slice(depth);
    if (top !== '') trees.set(top, (trees.get(top) ?? new Map<string, string[]>()).set(folder, below));
  }
  const splits = splitsAmong([...trees.keys()]);
  if (splits.size === 0) return splitsWithinClasses(root, folders, depth, isUserChoice);
  const names = [...splits.keys()];
  // Beside a test folder, `eval` is the validation split.
  const evalFolder = names.find((name) => /eval/i.test(name));
  if (evalFolder !== undefined && names.some((name) => /test/i.test(name))) splits.set(evalFolder, 'validation');

  const others = [...trees.keys()].filter((name) => !splits.has(name) && !isExtra(name, splits));
  // A single split counts as no split, so training would divide its classes and train on evaluation images.
  const wouldTrainOnEvaluation = new Set(splits.values()).size === 1 && ![...splits.values()].includes('train');
  const isTrainingLeftOut = wouldTrainOnEvaluation && others.some((name) => /train/i.test(name));
  if (others.length > 0 && (!isUserChoice || isTrainingLeftOut)) {
    const isFlat = (name: string): boolean =>
      [...(trees.get(name)?.values() ?? [])].every(({ length }) => length === 0);
    // A few such names without subfolders are classes that happen to be called "train" or "gallery".
    const areFewSplitNames = splits.size === 1 || others.length > splits.size;
    if (!isUserChoice && names.every(isFlat) && areFewSplitNames) return null;
    throw new DataLayoutError(root, `has split folders (${listOf(names)}) beside other folders (${listOf(others)})`, [
      wouldTrainOnEvaluation
        ? `Rename the folder of training images to train, or give the folder ${names[0]} as the data to use it alone`
        : SKIPPING_OTHERS,
      AS_CLASSES,
    ]);
  }
  const sameSplitFolders = names.filter((name) =>
    names.some((other) => other !== name && splits.get(other) === splits.get(name)),
  );
  if (sameSplitFolders.some((name) => splits.get(name) !== 'train') && !isUserChoice) {
    throw new DataLayoutError(root, `has several folders for one split (${listOf(sameSplitFolders)})`, [
      '--layout=splits merges them',
      AS_CLASSES,
    ]);
  }
  const evaluatedPart = [...splits.values()].includes('test') ? 'test' : 'validation';
  return new Map(
    [...splits].flatMap(([top, part]) => placeTree(top, part, trees.get(top) ?? new Map(), part === evaluatedPart)),
  );
}

/** Tells whether a folder beside the splits is skipped without an error, as `val` is if `trainval` has its images. */
function isExtra(name: string, splits: ReadonlyMap<string, Part>): boolean {
  const isTrainingCopy = isFullTrainingSet(name) || partOfName(name) === 'validation';
  return EXTRA_FOLDER.test(name) || (isTrainingCopy && [...splits.values()].includes('train'));
}

/** Places each folder in the split `top`. Its `query` and `gallery` folders become splits if it `isEvaluated`. */
function placeTree(
  top: string,
  part: Part,
  tree: ReadonlyMap<string, readonly string[]>,
  isEvaluated: boolean,
): [string, Placement][] {
  const children = [...new Set([...tree.values()].flatMap((below) => below.slice(0, 1)))];
  const childParts = new Map(children.map((child) => [child, partOfName(child)]));
  const hasChild = (childPart: Part): boolean => [...childParts.values()].includes(childPart);
  const isRetrieval = children.length === 2 && hasChild('query') && hasChild('gallery');
  const [only = ''] = children;
  // A single child as in `train/train` or `train/images` is not a class.
  const isWrapper = children.length === 1 && (only === top || partOfName(only) === part || NOT_A_CLASS.test(only));
  const numChildren = new Map<string, number>();
  for (const folder of tree.keys()) numChildren.set(parentOf(folder), (numChildren.get(parentOf(folder)) ?? 0) + 1);
  return [...tree].map(([folder, below]) => {
    const names = below.slice(isRetrieval || isWrapper ? 1 : 0);
    const isImageFolderOfClass =
      names.length > 1 && IMAGE_FOLDER.test(fileNameOf(folder)) && numChildren.get(parentOf(folder)) === 1;
    if (isImageFolderOfClass) names.pop();
    const folderPart = isRetrieval && isEvaluated ? (childParts.get(below[0] ?? '') ?? part) : part;
    return [folder, { part: folderPart, below: names.join('/') }];
  });
}

/** Finds splits that are laid out as `CLASS/SPLIT`. Returns null unless most folders follow that layout. */
function splitsWithinClasses(
  root: string,
  folders: readonly string[],
  depth: number,
  isUserChoice: boolean,
): Placements | null {
  const nested = folders.filter((folder) => folder.split('/').length >= depth + 2);
  const names = [...new Set(nested.map(fileNameOf))];
  const splits = splitsAmong(names.filter((name) => partOfName(name) !== undefined || isFullTrainingSet(name)));
  const placements = new Map<string, Placement>();
  for (const folder of nested) {
    const part = splits.get(fileNameOf(folder));
    if (part !== undefined) placements.set(folder, { part, below: folder.split('/').slice(depth, -1).join('/') });
  }
  if (partsOf(placements).size < 2) return null;
  const others = nested.filter((folder) => !placements.has(folder) && !isExtra(fileNameOf(folder), splits));
  const numOutsideSplits = others.length + folders.length - nested.length;
  if (placements.size <= numOutsideSplits) return null;
  if (others.length === 0 || isUserChoice) return placements;
  const found = `has split folders (${listOf(splits.keys())}) in its classes, beside other folders (${listOf(others)})`;
  throw new DataLayoutError(root, found, [SKIPPING_OTHERS, AS_CLASSES]);
}

/** Rejects folders such as `cam1` and `cam2`, which would pass for classes although their file names give many identities. */
function assertNamesMatchFolders(root: string, paths: readonly string[], readName: NameReader, layout: Layout): void {
  const identityIn = new Map<string, string>();
  for (const path of paths) {
    const folder = parentOf(path);
    const identity = readName(path)?.identity;
    if (identity === undefined || folder === '') continue;
    const other = identityIn.get(folder) ?? identity;
    identityIn.set(folder, other);
    if (other === identity) continue;
    throw new DataLayoutError(root, `has file names with several identities (${other}, ${identity}) in ${folder}`, [
      '--layout=names takes the classes from the file names',
      `--layout=${layout} takes them from the folders`,
    ]);
  }
}

/** Retrieval leaves out matches from the query's own camera, so a single camera would leave none. */
function hasSeveralCameras(paths: readonly string[], readName: NameReader): boolean {
  const cameras = new Set<string | undefined>();
  for (const path of paths) cameras.add(readName(path)?.camera);
  cameras.delete(undefined);
  return cameras.size > 1;
}

function partsOf(placements: Placements): Set<Part> {
  return new Set([...placements.values()].flatMap(({ part }) => part ?? []));
}

function splitResolver(placements: Placements): (part: Part | undefined) => Part | undefined {
  const resolveSplit = resolveSplitRoles(partsOf(placements));
  return (part) => (part === undefined ? undefined : resolveSplit(part));
}

function describeSplits(placements: Placements): string {
  return partsOf(placements).size > 1 ? ', in split folders' : '';
}

function listOf(names: Iterable<string>): string {
  const all = [...names].sort();
  return all.length > 6 ? `${all.slice(0, 6).join(', ')} and ${all.length - 6} more` : all.join(', ');
}
