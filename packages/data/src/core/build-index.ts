import type { Item } from '../contract.ts';
import { EmptyClassError, NoImagesError } from '../errors.ts';
import type { Known } from '../known-options.ts';
import { describeParts, similarClassWarnings } from './describe.ts';
import { fileNameOf, isImageName, isSystemFile, isTableName, isUnsupportedImageName, parentOf } from './file-names.ts';
import {
  fingerprintOf,
  type IgnoredReason,
  imageDataset,
  type ImageDataset,
  type ImageLocation,
} from './image-dataset.ts';
import { labelImages } from './label-images.ts';
import type { ImageLabel, LayoutOptions } from './layout.ts';
import { checkCameraPattern, patternReader } from './name-labels.ts';
import { READER_VERSION, type ReaderOptions, type ReaderVersion } from './reader-version.ts';
import type { SkipLog, SkipReason } from './skipped-files.ts';
import type { UnknownLabelOptions } from './unknown-labels.ts';

export interface IndexOptions extends ReaderOptions, LayoutOptions, UnknownLabelOptions {
  /** A class folder without any file is an error unless this is true. Default: false. */
  readonly allowEmptyClasses?: boolean;
  /**
   * Finds the camera (re-ID) in an image's file name: the first group of the pattern, for example `/_c(\d)/` for
   * Market-1501. Images whose name does not match have no `sourceIndex`. Default: none.
   */
  readonly sourcePattern?: RegExp | string;
  /**
   * Accepts images outside any class folder, with '' as their class name, and accepts a single image file as a data
   * set. This is for commands that embed images and need no labels. Default: false.
   */
  readonly allowLooseImages?: boolean;
}

export const INDEX_OPTIONS: Known<IndexOptions> = {
  layout: true,
  namePattern: true,
  sourcePattern: true,
  classLevel: true,
  unknownLabels: true,
  allowEmptyClasses: true,
  allowLooseImages: true,
  readerVersion: true,
};

/** A regular file below the data set's root. */
export interface FoundFile {
  /** Path below the root with `/`, for example `Greek/character01/0394_01.png`. */
  readonly path: string;
  readonly bytes: number;
}

/** A listing holds the files and folders that were found in a folder or an archive. */
export interface Listing<File extends FoundFile> {
  /** The path that the user gave, for messages. */
  readonly root: string;
  readonly name: string;
  readonly files: readonly File[];
  /** The paths of all folders below the root. */
  readonly folders: Iterable<string>;
  /** These hidden or system folders were not entered. */
  readonly systemFolders?: readonly string[];
  /** This records the files that were skipped while listing. The index adds to it. */
  readonly skipLog: SkipLog;
  /** These are warnings that qualify the data set's metrics. Its `notes` only describe it. */
  readonly caveats?: readonly string[];
  locate(this: void, file: File): ImageLocation;
}

/** File managers give these names to a folder that was created by accident. */
const UNNAMED_FOLDER = /^(?:new|untitled) folder/i;

/**
 * Makes a data set of the files in a folder or an archive. Their layout, such as `CLASS/x.jpg` or `train/CLASS/x.jpg`,
 * gives each image's class and its `part`. Classes and the files in them are sorted by UTF-16 code unit, not by a
 * locale, so that item indices are the same everywhere. Reader version 1 keeps the simpler rules that older runs used.
 *
 * @throws NoImagesError, EmptyClassError, DataLayoutError, DataOptionsError
 */
export function buildIndex<File extends FoundFile>(listing: Listing<File>, options: IndexOptions): ImageDataset {
  const { root, name, skipLog, locate } = listing;
  const { readerVersion = READER_VERSION, sourcePattern } = options;
  const images = selectImages(listing, readerVersion);
  const paths = images.map(({ path }) => path);
  const { labels, layout, isByFolders, notes, caveats } = labelImages(root, paths, options, skipLog);
  const { byClass, cameras, hasParts } = groupByClass(images, labels, options);
  if (byClass.size === 0) throw new NoImagesError(root, skipLog.lines.join('; ') || 'it is empty');
  // A data set with splits may have empty folders, because a class need not have images in every split.
  checkEmptyFolders(listing, images, readerVersion, options.allowEmptyClasses === true || hasParts);

  const classes = [...byClass.keys()].sort();
  // A data set calls its cameras `sources`.
  const sources = [...cameras].filter((camera) => camera !== undefined).sort();
  const sourceIndexOf = new Map<string | undefined, number>(sources.map((source, index) => [source, index]));
  const files: File[] = [];
  const items: Item[] = [];
  classes.forEach((className, classIndex) => {
    for (const { file, label } of byClass.get(className) ?? []) {
      const sourceIndex = sourceIndexOf.get(label.camera);
      files.push(file);
      items.push({
        id: file.path,
        classIndex,
        ...(sourceIndex !== undefined && { sourceIndex }),
        ...(label.part !== undefined && { part: label.part }),
      });
    }
    byClass.delete(className); // This frees memory early in a large data set.
  });
  const cameraWarnings = readerVersion === 1 ? [] : checkCameraPattern(sourcePattern, items);
  const { ignored, skipped, lines } = skipLog;
  const size = `${classes.length} classes, ${items.length} images${describeParts(items)}`;
  return imageDataset({
    name,
    classes,
    items,
    sources,
    ignored,
    skipped,
    layout,
    isByFolders,
    notes: [`${name}: ${size}; ignored: ${describeIgnored(ignored)}`, ...notes],
    caveats: [...lines, ...caveats, ...(listing.caveats ?? []), ...cameraWarnings, ...similarClassWarnings(classes)],
    fingerprint: fingerprintOf(classes, items, (index) => (files[index] as File).bytes),
    locate: (index) => locate(files[index] as File),
  });
}

type LabeledFile<File> = { readonly file: File; readonly label: ImageLabel };

/** Groups the labeled images by class name, collects their cameras, and tells whether any image has a split. */
function groupByClass<File extends FoundFile>(
  images: readonly File[],
  labels: readonly (ImageLabel | undefined)[],
  { readerVersion = READER_VERSION, sourcePattern }: IndexOptions,
): { byClass: Map<string, LabeledFile<File>[]>; cameras: Set<string | undefined>; hasParts: boolean } {
  // A pattern reader returns the pattern's group as `identity`, which here is the camera.
  const readCamera = sourcePattern === undefined ? null : patternReader('--camera-pattern', sourcePattern);
  const byClass = new Map<string, LabeledFile<File>[]>();
  const cameras = new Set<string | undefined>();
  let hasParts = false;
  for (const [index, file] of images.entries()) {
    const found = labels[index];
    if (found === undefined) continue;
    const label = readCamera === null ? found : { ...found, camera: readCamera(file.path)?.identity };
    const className = readerVersion === 1 ? label.className : label.className.normalize('NFC');
    const members = byClass.get(className) ?? [];
    byClass.set(className, members);
    members.push({ file, label });
    cameras.add(label.camera);
    hasParts ||= label.part !== undefined;
  }
  return { byClass, cameras, hasParts };
}

/** Returns why a file is not read as an image, or null if it is. `litter` means a hidden or system file. */
export function reasonToSkip(path: string, version: ReaderVersion): SkipReason | null {
  if (isSystemFile(path, version)) return 'litter';
  if (isImageName(path, version)) return null;
  if (isImageName(path, READER_VERSION)) return 'newerReader';
  if (isUnsupportedImageName(path, version)) return 'unsupportedImage';
  return isTableName(path) ? 'table' : 'notAnImage';
}

/** Returns the images sorted by path. A zip file may hold a name twice, and then the first entry counts. */
function selectImages<File extends FoundFile>({ files, skipLog }: Listing<File>, version: ReaderVersion): File[] {
  const sorted = files.toSorted((a, b) => (a.path < b.path ? -1 : a.path > b.path ? 1 : 0));
  return sorted.filter(({ path }, index) => {
    const reason = reasonToSkip(path, version) ?? (sorted[index - 1]?.path === path ? 'duplicate' : null);
    if (reason !== null) skipLog.add(reason, path);
    return reason === null;
  });
}

/**
 * Reports the outermost folders without any image below them. Folders of annotations or notes are skipped, but a folder without
 * any file is refused, because it is usually a class whose copy failed.
 */
function checkEmptyFolders(
  { root, folders, systemFolders = [], files, skipLog }: Listing<FoundFile>,
  images: readonly FoundFile[],
  version: ReaderVersion,
  allowsEmptyClasses: boolean,
): void {
  const withImages = foldersAbove(images);
  const empty = [...folders]
    .filter((path) => !withImages.has(path) && withImages.has(parentOf(path)) && !isSystemFile(path, version))
    .sort();
  if (empty.length === 0) return;
  const withFiles = foldersAbove(files);
  for (const path of systemFolders) addFolder(withFiles, path);
  const isMissingClass = (path: string): boolean => !withFiles.has(path) && !UNNAMED_FOLDER.test(fileNameOf(path));
  if (!allowsEmptyClasses && empty.some(isMissingClass)) throw new EmptyClassError(root, empty);
  for (const path of empty) skipLog.add('emptyFolder', path);
}

function foldersAbove(files: readonly FoundFile[]): Set<string> {
  const folders = new Set(['']);
  for (const file of files) addFolder(folders, parentOf(file.path));
  return folders;
}

/** Adds a folder and all above it. Many archives have no entries for folders. */
export function addFolder(folders: Set<string>, folder: string): void {
  for (let path = folder; path !== '' && !folders.has(path); path = parentOf(path)) folders.add(path);
}

function describeIgnored(ignored: Readonly<Record<IgnoredReason, number>>): string {
  const parts = [
    ignored.hidden > 0 ? `${ignored.hidden} hidden` : '',
    ignored.notAnImage > 0 ? `${ignored.notAnImage} not images` : '',
    ignored.outsideClasses > 0 ? `${ignored.outsideClasses} outside any class folder` : '',
    ignored.duplicate > 0 ? `${ignored.duplicate} duplicate names` : '',
  ].filter((part) => part !== '');
  return parts.length > 0 ? parts.join(', ') : 'nothing';
}
