import type { Part } from '../contract.ts';
import { DataLayoutError } from '../errors.ts';
import type { ClassLevel } from './class-level.ts';
import { parentOf } from './file-names.ts';
import { type NameReader, patternReader, recognizeNames } from './name-labels.ts';
import { READER_VERSION, type ReaderOptions } from './reader-version.ts';
import type { SkipReason } from './skipped-files.ts';
import { AS_CLASSES, findSplits, listOf, partsOf, type Placements } from './split-folders.ts';
import { resolveSplitRoles } from './split-names.ts';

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

const BY_PATTERN = "--name-pattern='^(?<id>[^_]+)_' takes the classes from the file names";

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
export function chooseLayout(root: string, paths: readonly string[], options: LayoutOptions & ReaderOptions): Labeling {
  const { namePattern, layout = namePattern === undefined ? 'classes' : 'auto' } = options;
  if (layout === 'classes') return classFolders;
  const folders = new Set<string>();
  for (const path of paths) folders.add(parentOf(path));
  const isUserChoice = layout !== 'auto' || namePattern !== undefined;
  // A placement gives a folder's split and its path below that: `train/cat` has { part: 'train', below: 'cat' }.
  const inSplits = findSplits(root, [...folders], isUserChoice, options.readerVersion ?? READER_VERSION);
  if (inSplits === null && layout === 'splits') {
    throw new DataLayoutError(root, 'has no split folders such as train, val, test, query and gallery', [AS_CLASSES]);
  }
  const placements = inSplits ?? new Map([...folders].map((below) => [below, { part: undefined, below }]));
  if (namePattern !== undefined) return byNames(placements, patternReader('--name-pattern', namePattern));
  if (inSplits === null) return labelWithoutSplits(root, paths, placements, layout);
  const pathsInSplits = paths.filter((path) => inSplits.has(parentOf(path)));
  return labelWithSplits(root, pathsInSplits, placements, layout);
}

function labelWithoutSplits(root: string, paths: readonly string[], placements: Placements, layout: Layout): Labeling {
  const readName = findNamingScheme(root, paths, layout);
  const hasClassFolders = placements.size > 1;
  if (readName !== null) {
    if (layout === 'names' || !hasClassFolders) return byNames(placements, readName);
    if (layout === 'auto') assertNamesMatchFolders(root, paths, readName, 'classes');
  }
  // Without splits, every folder is a class folder, so the same placements are passed twice.
  return byFolders(placements, placements, cameraReader(paths, readName));
}

function labelWithSplits(root: string, paths: readonly string[], placements: Placements, layout: Layout): Labeling {
  const readName = findNamingScheme(root, paths, layout);
  const classPlacements = new Map([...placements].filter(([, { below }]) => below !== ''));
  const hasClassFolders = classPlacements.size > 0;
  if (readName !== null) {
    // A flat split holds its images directly, without class folders.
    const isAnySplitFlat = partsOf(classPlacements).size < partsOf(placements).size;
    if (layout === 'names' || !hasClassFolders || isAnySplitFlat) return byNames(placements, readName);
    if (layout === 'auto') assertNamesMatchFolders(root, paths, readName, 'splits');
  }
  if (hasClassFolders) return byFolders(placements, classPlacements, cameraReader(paths, readName));
  throw new DataLayoutError(root, `has split folders (${listOf(placements.keys())}) without class folders in them`, [
    'A table with the columns path and label, given as the data, labels the images',
    BY_PATTERN,
    AS_CLASSES,
  ]);
}

/** Returns a parser of identity and camera if the file names follow a known scheme, such as Market-1501's. */
function findNamingScheme(root: string, paths: readonly string[], layout: Layout): NameReader | null {
  const readName = recognizeNames(paths);
  if (readName !== null || layout !== 'names') return readName;
  throw new DataLayoutError(root, `has file names of no known scheme, such as ${paths[0]}`, [BY_PATTERN]);
}

function byNames(placements: Placements, readName: NameReader): Labeling {
  const roleOfSplit = splitRoleResolver(placements);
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
      return { className: name.identity, camera: name.camera, part: roleOfSplit(placement.part) };
    },
  };
}

/** Labels images by their folders. `classPlacements` holds those of the `placements` that are class folders. */
function byFolders(placements: Placements, classPlacements: Placements, readName: NameReader | null): Labeling {
  const cameraNote = readName === null ? '' : ', cameras in file names';
  const roleOfSplit = splitRoleResolver(classPlacements);
  return {
    description: `one folder per class${describeSplits(classPlacements)}${cameraNote}`,
    isByFolders: true,
    labelOf(path) {
      const folder = parentOf(path);
      if (!placements.has(folder)) return 'outsideSplits';
      const { below = '', part } = classPlacements.get(folder) ?? {};
      if (below === '') return 'outsideClasses';
      if (below === '-1' && part === 'gallery') return 'junk';
      return { className: below, part: roleOfSplit(part), camera: readName?.(path)?.camera };
    },
  };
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

/** Returns `readName` if it finds several cameras. Retrieval drops same-camera matches, so one would leave none. */
function cameraReader(paths: readonly string[], readName: NameReader | null): NameReader | null {
  if (readName === null) return null;
  const cameras = new Set<string | undefined>();
  for (const path of paths) cameras.add(readName(path)?.camera);
  cameras.delete(undefined);
  return cameras.size > 1 ? readName : null;
}

/** Maps each split to its role in evaluation. For example, `test` may stand in for a missing gallery. */
function splitRoleResolver(placements: Placements): (part: Part | undefined) => Part | undefined {
  const roleOfSplit = resolveSplitRoles(partsOf(placements));
  return (part) => (part === undefined ? undefined : roleOfSplit(part));
}

function describeSplits(placements: Placements): string {
  return partsOf(placements).size > 1 ? ', in split folders' : '';
}
