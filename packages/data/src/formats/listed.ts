import { statSync } from 'node:fs';
import { basename, isAbsolute, join } from 'node:path';
import type { Item, Part } from '../contract.ts';
import type { DataFolder } from '../core/data-folder.ts';
import { describeParts } from '../core/describe.ts';
import { FileFinder } from '../core/file-finder.ts';
import { type DatasetList, fingerprintOf, imageDataset, type ImageDataset } from '../core/image-dataset.ts';
import type { ReaderVersion } from '../core/reader-version.ts';
import { SkipLog } from '../core/skipped-files.ts';
import { DataError, FormatError, type FormatFault, NoImagesError } from '../errors.ts';
import { asDataError } from './folder.ts';

/** This is an image with the labels that a list file or a naming scheme gives it. */
export interface ListedImage {
  /** The id is normally the path below the folder, with `/` separators. */
  readonly id: string;
  readonly className: string;
  /** This names the camera that took the image. */
  readonly source?: string | undefined;
  /** This is the image's predefined split, such as `train`. */
  readonly part?: Part | undefined;
  /** This is the image's path if that differs from the id. */
  readonly file?: string;
  /** The face is aligned by these five points. Without them, the image is cropped to `box`, if there is one. */
  readonly landmarks?: readonly number[] | undefined;
  readonly box?: readonly number[] | undefined;
}

export interface ListedImages {
  /** This is the path that the user gave, for messages. */
  readonly path: string;
  /** Default: the folder's name. */
  readonly name?: string;
  readonly folder: DataFolder;
  readonly images: readonly ListedImage[];
  /** These are warnings for the user. */
  readonly caveats?: readonly string[];
  /** The caller has left out this many images, such as junk images, besides those in `skipLog`. */
  readonly numIgnored?: number;
  readonly skipLog?: SkipLog;
  /** This is true if the caller has already checked the paths, which may then lie outside the folder. */
  readonly isLocated?: boolean;
  /** These are the metadata files that the benchmark's evaluation needs. */
  readonly lists?: readonly DatasetList[];
  /** Only lists whose labels may mix numbers and words need this. */
  readonly readerVersion?: ReaderVersion;
}

/**
 * Builds a data set from listed images. Classes are sorted, with numbers by value, and items keep the list's order.
 * Every file must exist and lie inside the folder.
 *
 * @throws NoImagesError, FormatError, OutsideLinkError
 */
export function listedDataset(listed: ListedImages): ImageDataset {
  const { path, folder, name = basename(folder.path), images, caveats = [], numIgnored = 0, lists = [] } = listed;
  const { skipLog = new SkipLog(), isLocated = false, readerVersion = 1 } = listed;
  const compare = readerVersion >= 5 ? compareNumbersFirst : compareNatural;
  if (images.length === 0) throw new NoImagesError(path, 'nothing is listed');
  const classes = [...new Set(images.map(({ className }) => className))].sort(compare);
  const classIndexOf = new Map(classes.map((className, index) => [className, index]));
  const cameras = [...new Set(images.flatMap(({ source }) => source ?? []))].sort(compare);
  const cameraIndexOf = new Map(cameras.map((camera, index) => [camera, index]));
  const sizes = new Float64Array(images.length);
  const seen = new Set<string>();
  const finder = new FileFinder(folder.path);
  // This holds the name on disk of each file that the list spells differently, such as in another letter case.
  const respelled = new Map<number, string>();
  const items = images.map((image, index): Item => {
    const { id, className, source, part, file = id } = image;
    if (seen.has(id)) throw new FormatError(path, `a list of images in ${folder.path}`, `it names ${id} twice`);
    seen.add(id);
    if (!isLocated && !isInside(file)) throw listError(path, folder, file, 'outside-folder');
    let size = maybeSizeOf(folder, file);
    if (size === null) {
      const found = finder.find(file.replaceAll('\\', '/').replace(/^\.\//, ''));
      size = found === null ? null : maybeSizeOf(folder, found);
      if (found === null || size === null) throw listError(path, folder, file, 'missing-file');
      respelled.set(index, found);
    }
    sizes[index] = size;
    return {
      id,
      classIndex: classIndexOf.get(className) as number,
      ...(source === undefined ? {} : { sourceIndex: cameraIndexOf.get(source) as number }),
      ...(part === undefined ? {} : { part }),
    };
  });
  const { ignored, skipped, lines } = skipLog;
  return imageDataset({
    name,
    classes,
    items,
    sources: cameras,
    notes: [`${name}: ${classes.length} classes, ${items.length} images${describeParts(items)}`],
    caveats: [...caveats, ...lines],
    fingerprint: fingerprintOf(classes, items, (index) => sizes[index] as number),
    // The summary counts hidden files, and the images that the caller left out, as `notAnImage`.
    ignored: { ...ignored, hidden: 0, notAnImage: ignored.hidden + ignored.notAnImage + numIgnored },
    skipped,
    lists,
    locate(index) {
      const { id, file = id, landmarks, box } = images[index] as ListedImage;
      const stored = isAbsolute(file) ? file : join(folder.path, respelled.get(index) ?? file);
      return { kind: 'file', path: stored, ...(landmarks && { landmarks }), ...(box && { box }) };
    },
  });
}

function isInside(file: string): boolean {
  return file !== '' && !isAbsolute(file) && !file.split(/[/\\]/).includes('..') && !file.includes('\0');
}

function maybeSizeOf(folder: DataFolder, file: string): number | null {
  try {
    // On Windows, a file on another drive has no relative path.
    const stats = isAbsolute(file) ? statSync(file) : folder.statsOf(file);
    return stats.isFile() ? stats.size : null;
  } catch (error) {
    const { code } = error as NodeJS.ErrnoException;
    if (error instanceof DataError || code === 'EACCES' || code === 'EIO') {
      throw asDataError(join(folder.path, file), error);
    }
    return null;
  }
}

function listError(path: string, folder: DataFolder, file: string, fault: FormatFault): FormatError {
  const found = `it names ${file}, which is not ${fault === 'missing-file' ? 'there' : 'below it'}`;
  return new FormatError(path, `a list of images in ${folder.path}`, found, { fault });
}

const NUMBER = /^\d{1,15}$/;

/** Puts numbers first, in the order of their values, and anything else after them. */
function compareNumbersFirst(a: string, b: string): number {
  return Number(NUMBER.test(b)) - Number(NUMBER.test(a)) || compareNatural(a, b);
}

/**
 * Compares two numbers by value, and anything else by code unit. On mixed labels that is no order (2 < 10 < 1a < 2), so
 * their sorting depends on the rows' order. Runs of reader versions before 5 keep it.
 */
function compareNatural(a: string, b: string): number {
  if (NUMBER.test(a) && NUMBER.test(b)) return Number(a) - Number(b) || (a < b ? -1 : 1);
  return a < b ? -1 : a > b ? 1 : 0;
}
