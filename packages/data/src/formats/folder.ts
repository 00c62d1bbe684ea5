import { stat } from 'node:fs/promises';
import { basename, resolve } from 'node:path';
import { buildIndex, type FoundFile, INDEX_OPTIONS, type IndexOptions, type Listing } from '../core/build-index.ts';
import type { LinkOptions } from '../core/data-folder.ts';
import type { ImageDataset } from '../core/image-dataset.ts';
import { retryScan } from '../core/retry-read.ts';
import { SkipLog } from '../core/skipped-files.ts';
import { walkFolder } from '../core/walk-folder.ts';
import { DataError, DataMissingError, DataUnreadableError } from '../errors.ts';
import { type Known, warnOfUnknown } from '../known-options.ts';

const FOLDER_OPTIONS: Known<IndexOptions & LinkOptions> = { ...INDEX_OPTIONS, outsideLinks: true };

/**
 * Opens a folder of images, like torchvision's `ImageFolder`. An image's class is its parent folder, at any depth, unless
 * `layout` says otherwise. Symbolic links are followed, but may leave the folder only with `outsideLinks`. A link to its own
 * ancestor is skipped.
 *
 * @throws DataMissingError, DataUnreadableError, OutsideLinkError, NoImagesError, EmptyClassError, DataLayoutError
 * @example
 * await using dataset = await openFolder('photos', { outsideLinks: true });
 */
export async function openFolder(path: string, options: IndexOptions & LinkOptions = {}): Promise<ImageDataset> {
  warnOfUnknown('openFolder', options, FOLDER_OPTIONS);
  return buildIndex(await retryScan(path, () => listFolder(path, options)), options);
}

/** @throws DataMissingError, DataUnreadableError, OutsideLinkError */
export function listFolder(path: string, options: IndexOptions & LinkOptions): Promise<Listing<FoundFile>> {
  return walkFolder(path, options).catch((error: unknown) => {
    throw asDataError(path, error);
  });
}

/** Opens a single image as a data set, which needs `allowLooseImages`. @throws DataMissingError, DataUnreadableError */
export async function openImageFile(path: string, options: IndexOptions): Promise<ImageDataset> {
  const file = resolve(path);
  try {
    const { size: bytes } = await stat(file);
    const name = basename(file);
    const listing = { root: path, name, files: [{ path: name, bytes }], folders: [], skipLog: new SkipLog() };
    return buildIndex({ ...listing, locate: () => ({ kind: 'file', path: file }) }, options);
  } catch (error) {
    throw asDataError(path, error);
  }
}

/** Converts a file system error to a DataError. */
export function asDataError(path: string, error: unknown): Error {
  if (error instanceof DataError) return error;
  const { code, message } = error as NodeJS.ErrnoException;
  if (code === 'ENOENT') return new DataMissingError(path, { cause: error });
  return new DataUnreadableError(path, message, { cause: error });
}
