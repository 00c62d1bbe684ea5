import { statSync } from 'node:fs';
import { basename, isAbsolute, join } from 'node:path';
import type { Item, Part } from '../contract.ts';
import { column, Dictionary, TextSet } from '../core/columns.ts';
import { type DataFolder, pathBelow } from '../core/data-folder.ts';
import { describeParts } from '../core/describe.ts';
import { diskFaultOf } from '../core/disk-faults.ts';
import { FileFinder } from '../core/file-finder.ts';
import { type DatasetList, fingerprintOf, imageDataset, type ImageDataset } from '../core/image-dataset.ts';
import { ImagePacker, unpackImages } from '../core/packed-images.ts';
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
  /** These remarks follow the line that counts the classes and the images. */
  readonly notes?: readonly string[];
  /** These are warnings for the user. */
  readonly caveats?: readonly string[];
  /** The caller has left out this many images, such as junk images, besides those in `skipLog`. */
  readonly numIgnored?: number;
  readonly skipLog?: SkipLog;
  /** This is true if the caller has already checked the ids and the paths, which may then lie outside the folder. */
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
export function listedDataset({ images, ...listed }: ListedImages): ImageDataset {
  const list = new ImageList(listed);
  for (const image of images) list.add(image, list.find(image));
  return list.finish();
}

/** A listed image's file. */
interface FoundImage {
  readonly path: string;
  readonly bytes: number;
}

/** Does the work of {@link listedDataset} one image at a time, for lists of millions. */
export class ImageList {
  readonly #listed: Omit<ListedImages, 'images'>;
  readonly #finder: FileFinder;
  readonly #ids = new TextSet();
  readonly #packer = new ImagePacker();
  readonly #sizes = column(Float64Array);
  readonly #classes = new Dictionary();
  readonly #cameras = new Dictionary();

  constructor(listed: Omit<ListedImages, 'images'>) {
    this.#listed = listed;
    this.#finder = new FileFinder(listed.folder.path);
  }

  /** Finds an image's file, which the list may spell differently, such as in another letter case. It changes nothing. */
  find({ id, file = id }: Pick<ListedImage, 'id' | 'file'>): FoundImage {
    const { path, folder, isLocated = false } = this.#listed;
    if (!isLocated && !isInside(file)) throw listError(path, folder, file, 'outside-folder');
    let name: string | null = file;
    let bytes = maybeSizeOf(folder, file);
    if (bytes === null) {
      name = this.#finder.find(file.replaceAll('\\', '/').replace(/^\.\//, ''));
      bytes = name === null ? null : maybeSizeOf(folder, name);
    }
    if (name === null || bytes === null) throw listError(path, folder, file, 'missing-file');
    return { path: isAbsolute(file) ? file : pathBelow(folder.path, name), bytes };
  }

  add({ id, className, source, part, landmarks, box }: ListedImage, found: FoundImage): void {
    const { path, folder, isLocated = false } = this.#listed;
    if (!isLocated) {
      if (this.#ids.has(id)) throw new FormatError(path, `a list of images in ${folder.path}`, `it names ${id} twice`);
      this.#ids.add(id);
    }
    // The classes and cameras get their final numbers when all are known.
    const item: Item = {
      id,
      classIndex: this.#classes.add(className),
      ...(source !== undefined && { sourceIndex: this.#cameras.add(source) }),
      ...(part !== undefined && { part }),
    };
    this.#packer.push(item, { kind: 'file', path: found.path, ...(landmarks && { landmarks }), ...(box && { box }) });
    this.#sizes.push(found.bytes);
  }

  finish(): ImageDataset {
    const { path, folder, name = basename(folder.path), caveats = [], numIgnored = 0, lists = [] } = this.#listed;
    const { skipLog = new SkipLog(), readerVersion = 1, notes = [] } = this.#listed;
    const packed = this.#packer.packed();
    if (packed.classIndex.length === 0) throw new NoImagesError(path, 'nothing is listed');
    const compare = readerVersion >= 5 ? compareNumbersFirst : compareNatural;
    const classes = sortColumn(this.#classes, compare, packed.classIndex, /* firstCode */ 0);
    const cameras = sortColumn(this.#cameras, compare, packed.source, /* firstCode */ 1);
    const { items, locate } = unpackImages(packed);
    const { ignored, skipped, lines } = skipLog;
    return imageDataset({
      name,
      classes,
      items,
      sources: cameras,
      notes: [`${name}: ${classes.length} classes, ${items.length} images${describeParts(items)}`, ...notes],
      caveats: [...caveats, ...lines],
      fingerprint: fingerprintOf(classes, items, (index) => this.#sizes.at(index)),
      // The summary counts hidden files, and the images that the caller left out, as `notAnImage`.
      ignored: { ...ignored, hidden: 0, notAnImage: ignored.hidden + ignored.notAnImage + numIgnored },
      skipped,
      lists,
      locate,
    });
  }
}

/** Returns a dictionary's texts in order, and renumbers its `codes` in place. A code below `firstCode` means no text. */
function sortColumn(
  { texts }: Dictionary,
  compare: (a: string, b: string) => number,
  codes: Int32Array,
  firstCode: number,
): string[] {
  const sorted = texts.toSorted(compare);
  const placeOf = new Map(sorted.map((text, place) => [text, place]));
  const newCodes = texts.map((text) => firstCode + (placeOf.get(text) as number));
  codes.forEach((code, index) => (codes[index] = code < firstCode ? code : (newCodes[code - firstCode] as number)));
  return sorted;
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
    if (error instanceof DataError || code === 'EACCES' || diskFaultOf(error) !== null) {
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
