// Decides whether `circlet prepare` starts a prepared set in a folder, resumes one, or finds it complete.
// A complete set has a manifest, and an interrupted one has `preparing.json`. Both files store two hashes of the source
// data set, which must still match: `fingerprint` covers its names and labels, and `content` its images and crops.
import { existsSync, readFileSync } from 'node:fs';
import { readFile, writeFile } from 'node:fs/promises';
import { hostname } from 'node:os';
import { basename, join, resolve } from 'node:path';
import { isAlive } from '@circlet/common';
import { pathsIn, sha256OfFile } from '@circlet/common/internal';
import { acquireLock } from '@circlet/common/shared-cache';
import type { ImageShape } from '../../contract.ts';
import type { ImageDataset } from '../../core/image-dataset.ts';
import { READER_VERSION, type ReaderVersion } from '../../core/reader-version.ts';
import { PrepareError } from '../../errors.ts';
import { RESIZE_OPTIONS, type ResizeOptions } from '../../image/resize.ts';
import { type Known, SHAPE_KEYS } from '../../known-options.ts';
import { type Manifest, MANIFEST, readManifest } from './manifest.ts';
import {
  type Preparation,
  type Settings,
  asWriteError,
  closeAll,
  CORRUPT_LOG,
  IN_PROGRESS_FILE,
  openSetWriter,
} from './set-writer.ts';
import { recoverCorruptLog } from './recover.ts';
import { diskWatcher, retryScan } from '../../core/retry-read.ts';

const LOCK_FILE = '.preparing.lock';

export interface PrepareOptions {
  /** The output folder, which is created and must hold nothing else. */
  readonly folder: string;
  /** Stores raw pixels of this size. By default the encoded image files are stored. */
  readonly pixels?: ImageShape;
  /** For a data set from `withFaces`, this hash makes the set one of aligned faces, by default of 112×112 pixels. */
  readonly detectorSha256?: string | undefined;
  /** Says how images are resized to `pixels`. */
  // A crop fraction is applied when the set is read. Applied here too, it would crop twice.
  readonly resize?: Omit<ResizeOptions, 'cropFraction'> & { readonly cropFraction?: never };
  /** The approximate size of a shard file. Default: 1 GiB. */
  readonly shardBytes?: number;
  /** The number of images that are read and decoded concurrently. Default: 8. */
  readonly atOnce?: number;
  /** Stops after the current images. Repeating the call resumes from there. */
  readonly signal?: AbortSignal;
  readonly onProgress?: (progress: PrepareProgress) => void;
  /** Is called if another process is preparing the folder, with a text such as `process 4711 on node1`. */
  readonly onWait?: (holder: string) => void;
}

export const PREPARE_OPTIONS: Known<PrepareOptions> = {
  folder: true,
  pixels: SHAPE_KEYS,
  resize: { ...RESIZE_OPTIONS, cropFraction: true },
  detectorSha256: true,
  shardBytes: true,
  atOnce: true,
  signal: true,
  onProgress: true,
  onWait: true,
};

export interface PrepareProgress {
  /** This many of the `numItems` images have been processed. */
  readonly numDone: number;
  readonly numItems: number;
  readonly numBroken: number;
  readonly numDuplicates: number;
  /** The number of images that an earlier call had already processed. */
  readonly numBefore: number;
}

interface SourceChecks {
  /** Compares any stored images with the source's, and returns the fault if one cannot be read. @throws PrepareError */
  readonly assertSameRecords: () => Promise<Error | undefined>;
  readonly canRead: (itemIndex: number) => Promise<boolean>;
}

/**
 * Opens the folder for writing. It first waits for any process, on any host, that is preparing it. If an image that was
 * left out can now be read, an unfinished set is written again from that image on. A complete one never changes.
 *
 * @param content Is absent if a fault of the disk has kept an image from being hashed.
 * @throws PrepareError, PrepareWriteError
 */
export async function openPreparation(
  dataset: ImageDataset,
  content: string | undefined,
  options: PrepareOptions,
  source: SourceChecks,
): Promise<Preparation> {
  const folder = resolve(options.folder);
  const opened: AsyncDisposable[] = [];
  const settings = { ...settingsOf(dataset, options), content };

  /** Checks the folder against the source, and returns its manifest and the first image that it need no longer lack. */
  async function examine(): Promise<{ manifest: Manifest | null; firstMissed: number }> {
    const manifest = existsSync(join(folder, MANIFEST)) ? await checkedManifest(folder, dataset, settings) : null;
    // A new folder has neither a hash nor records to compare, so it passes.
    const stored = manifest === null ? await resumedContentDigest(folder, settings) : manifest.from.content;
    const leftOut = await recoverCorruptLog(join(folder, CORRUPT_LOG), Infinity);
    let unread: Error | undefined;
    if (stored === undefined || stored !== content) {
      // The hashes also differ if only an image that was left out has been repaired.
      if (stored === undefined || content === undefined || leftOut.length > 0)
        unread = await source.assertSameRecords();
      else throw changedSincePrepared(folder, 'an image or a crop');
    }
    for (const { place } of leftOut) {
      if (!(await source.canRead(place))) continue;
      // Writing the set again would cost it an image of which it has an intact copy.
      if (unread !== undefined && manifest === null) throw unread;
      return { manifest, firstMissed: place };
    }
    return { manifest, firstMissed: Infinity };
  }

  try {
    // A complete set needs no lock, so it may lie in a read-only folder.
    let found = existsSync(join(folder, MANIFEST)) ? await examine() : null;
    if (found?.manifest == null) {
      opened.push(await acquireLock(join(folder, LOCK_FILE), options));
      // Another process may have completed the set while this one waited for the lock.
      found = await examine();
    }
    if (found.manifest !== null) {
      if (found.firstMissed < Infinity) {
        diskWatcher().warn(
          `Images that ${folder} lacks can now be read. The set stays as it is, so that the runs which train on it can resume. To include those images in a new run, prepare the data with another --out.`,
        );
      }
      await closeAll(opened);
      return finishedPreparation(folder, found.manifest);
    }
    const owner = { host: hostname(), process: process.pid };
    const text = `${JSON.stringify({ ...settings, owner }, null, 2)}\n`;
    await writeFile(join(folder, IN_PROGRESS_FILE), text, { flush: true });
    return await openSetWriter(folder, dataset, settings, opened, found.firstMissed);
  } catch (error) {
    await closeAll(opened);
    throw asWriteError(folder, error);
  }
}

function settingsOf(dataset: ImageDataset, options: PrepareOptions): Omit<Settings, 'content'> {
  const { pixels, resize = {}, shardBytes = 2 ** 30, detectorSha256 } = options;
  const { fit = 'fill', kernel = 'linear', valueRange } = resize;
  const size = pixels && `${pixels.height}×${pixels.width}×${pixels.channels}`;
  const faceFormat = detectorSha256 && `${size ?? 'aligned'} faces, by the detector ${detectorSha256.slice(0, 12)}`;
  const imageFormat = size === undefined ? 'as encoded' : `${size} ${fit} ${kernel}`;
  const format = faceFormat ?? imageFormat;
  return {
    fingerprint: dataset.fingerprint,
    pixels: typeof valueRange === 'object' ? `${format}, values from ${valueRange.join(' to ')}` : format,
    shardBytes,
    decoding: dataset.locate(0).decoding ?? 'viewer', // The default applies the EXIF orientation, like a photo viewer.
    ...(faceFormat !== undefined && { faces: true }),
  };
}

/** Returns the version of the file-reading rules that a folder's set was begun with, or the newest if it has no set. */
export function readerVersionOfPrepared(folder: string): ReaderVersion {
  const path = [MANIFEST, IN_PROGRESS_FILE].map((name) => join(folder, name)).find((file) => existsSync(file));
  if (path === undefined) return READER_VERSION;
  try {
    const { decoding = 'version-1' } = JSON.parse(readFileSync(path, 'utf8')) as Partial<Settings>;
    return decoding === 'version-1' ? 1 : READER_VERSION;
  } catch {
    // The error is ignored here, because `openPreparation` reports a damaged file or replaces it.
    return READER_VERSION;
  }
}

/** Reads a complete set's manifest, and checks that the set was made from this data with these settings. */
async function checkedManifest(folder: string, dataset: ImageDataset, settings: Settings): Promise<Manifest> {
  const manifest = readManifest(folder);
  if (manifest.from.fingerprint !== settings.fingerprint || manifest.from.stored !== settings.pixels) {
    throw new PrepareError(folder, 'another set was prepared there');
  }
  for (const { name, path } of dataset.lists) {
    const copy = manifest.lists?.find(({ file }) => file === name);
    if (copy !== undefined && copy.sha256 !== (await retryScan(path, () => sha256OfFile(path))))
      throw changedSincePrepared(folder, name);
  }
  return manifest;
}

function finishedPreparation(folder: string, manifest: Manifest): Preparation {
  const reject = (): Promise<never> => Promise.reject(new PrepareError(folder, 'it is prepared already'));
  return {
    finished: manifest,
    nextItemIndex: 0,
    numBroken: manifest.broken,
    numDuplicates: manifest.duplicates,
    addCorrupt: reject,
    addRecord: reject,
    finish: () => Promise.resolve(manifest),
    [Symbol.asyncDispose]: () => Promise.resolve(),
  };
}

export function changedSincePrepared(folder: string, what: string): PrepareError {
  return new PrepareError(folder, `${what} has changed since the set there was prepared`);
}

/**
 * Returns the `content` hash that an interrupted preparation was begun with, if it stores one.
 * @throws PrepareError unless the folder is empty, or holds such a preparation with the same options
 */
async function resumedContentDigest(folder: string, settings: Settings): Promise<string | undefined> {
  const file = join(folder, IN_PROGRESS_FILE);
  const text = existsSync(file) ? await readFile(file, 'utf8') : '';
  let begun: Partial<Settings> & { owner?: { host?: string; process?: number } };
  try {
    begun = (JSON.parse(text) ?? {}) as typeof begun;
  } catch {
    // A process that was killed while it wrote its first file has left that empty.
    const own = text === '' ? [LOCK_FILE, IN_PROGRESS_FILE] : [LOCK_FILE];
    const foreign = pathsIn(folder).find((path) => !own.includes(basename(path)));
    if (foreign === undefined) return undefined;
    throw new PrepareError(folder, `it has files already, ${basename(foreign)} among them`);
  }
  for (const key of ['fingerprint', 'pixels', 'shardBytes'] as const) {
    const found: unknown = begun[key];
    if (found === settings[key]) continue;
    const previous = typeof found === 'string' || typeof found === 'number' ? found : 'none';
    const problem = `a preparation with another ${key} was begun there (${previous} instead of ${settings[key]})`;
    throw new PrepareError(folder, problem);
  }
  // The lock is held by now. This also catches a writer on this host that is still alive without holding it.
  const owner = begun.owner?.process ?? process.pid;
  if (begun.owner?.host === hostname() && owner !== process.pid && isAlive(owner)) {
    throw new PrepareError(folder, `process ${owner} is preparing it`);
  }
  return begun.content;
}
