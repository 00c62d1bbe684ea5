import { createHash } from 'node:crypto';
import { createReadStream, existsSync, readFileSync } from 'node:fs';
import { mkdir, open, readdir, readFile, rm, writeFile } from 'node:fs/promises';
import { hostname } from 'node:os';
import { dirname, join, resolve } from 'node:path';
import { isAlive, writeWhole } from '@circlet/common';
import { acquireLock } from '@circlet/common/shared-cache';
import type { ImageShape, Item } from '../../contract.ts';
import { column } from '../../core/columns.ts';
import type { Decoding, ImageDataset } from '../../core/image-dataset.ts';
import { READER_VERSION, type ReaderVersion } from '../../core/reader-version.ts';
import { DataError, PrepareError, PrepareWriteError } from '../../errors.ts';
import type { ResizeOptions } from '../../image/decode.ts';
import { MAX_PREPARED_SHARDS } from '../../limits.ts';
import { findDuplicates } from './duplicates.ts';
import { encodeEntry } from './index-entry.ts';
import {
  CLASSES,
  INDEX,
  type Manifest,
  MANIFEST,
  PAIRS,
  PREPARED_VERSION,
  type PreparedList,
  readManifest,
} from './manifest.ts';
import { recoverCorruptLog, recoverShards } from './recover.ts';
import { maybeRecordHeader, type RecordHeader } from './record.ts';
import { shardWriter } from './shard-writer.ts';

const IN_PROGRESS_FILE = 'preparing.json';
const LOCK_FILE = '.preparing.lock';
const CORRUPT_LOG = 'broken.jsonl';
const DUPLICATES_LOG = 'duplicates.jsonl';

/** This writes a prepared set, the shard files and index of `circlet prepare`, and can resume after an interruption. */
export interface Preparation extends AsyncDisposable {
  /** This is the manifest if the set was already complete, and null otherwise. */
  readonly finished: Manifest | null;
  /** This is the index of the first item that has not been processed. */
  readonly nextItemIndex: number;
  readonly numBroken: number;
  readonly numDuplicates: number;
  addCorrupt(itemIndex: number, id: string, reason: string): Promise<void>;
  /** Appends one image's encoded record. Its header's `place` is the item's index in the original data set. */
  addRecord(record: Buffer): Promise<void>;
  finish(): Promise<Manifest>;
}

/**
 * Starts a prepared set in a folder, or resumes one that was started there with the same data and options. It first waits
 * for any process, on any host, that is preparing the folder.
 * @param content The data set's `contentDigest`, which is a hash of all its images' bytes and crops.
 * @param assertSameRecords Checks the folder's records against the data set, if the folder does not store that digest.
 * @throws PrepareError, PrepareWriteError
 */
export async function openPreparation(
  dataset: ImageDataset,
  content: string,
  options: PrepareOptions,
  assertSameRecords: () => Promise<void>,
): Promise<Preparation> {
  const folder = resolve(options.folder);
  const opened: AsyncDisposable[] = [];
  try {
    if (!existsSync(join(folder, MANIFEST))) opened.push(await acquireLock(join(folder, LOCK_FILE), options));
    const settings = { ...settingsOf(dataset, options), content };
    const complete = existsSync(join(folder, MANIFEST)) ? await finishedPreparation(folder, dataset, settings) : null;
    const storedContent = complete ? complete.finished?.from.content : await resumedContentDigest(folder, settings);
    if (storedContent === undefined) await assertSameRecords();
    else if (storedContent !== content) throw changedSincePrepared(folder, 'an image or a crop');
    if (complete !== null) {
      await closeAll(opened);
      return complete;
    }
    const owner = { host: hostname(), process: process.pid };
    const text = `${JSON.stringify({ ...settings, owner }, null, 2)}\n`;
    await writeFile(join(folder, IN_PROGRESS_FILE), text, { flush: true });
    return await unfinishedPreparation(folder, dataset, settings, opened);
  } catch (error) {
    await closeAll(opened);
    throw asWriteError(folder, error);
  }
}

/** These settings determine the output, so they must match for a resume. */
interface Settings {
  readonly fingerprint: string;
  readonly content: string;
  /** This is `as encoded`, or the size and resize settings of the stored raw pixels. */
  readonly pixels: string;
  readonly shardBytes: number;
  readonly decoding: Decoding;
  readonly faces?: true;
}

function settingsOf(
  dataset: ImageDataset,
  { pixels, resize = {}, shardBytes = 2 ** 30, detectorSha256 }: PrepareOptions,
): Omit<Settings, 'content'> {
  const { fit = 'fill', kernel = 'linear', valueRange } = resize;
  const size = pixels && `${pixels.height}×${pixels.width}×${pixels.channels}`;
  const faces = detectorSha256 && `${size ?? 'aligned'} faces, by the detector ${detectorSha256.slice(0, 12)}`;
  const form = faces ?? (size === undefined ? 'as encoded' : `${size} ${fit} ${kernel}`);
  return {
    fingerprint: dataset.fingerprint,
    pixels: typeof valueRange === 'object' ? `${form}, values from ${valueRange.join(' to ')}` : form,
    shardBytes,
    decoding: dataset.locate(0).decoding ?? 'viewer',
    ...(faces !== undefined && { faces: true }),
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

/** Checks that a complete set was made from this data, and returns a preparation that has nothing left to write. */
async function finishedPreparation(folder: string, dataset: ImageDataset, settings: Settings): Promise<Preparation> {
  const manifest = readManifest(folder);
  if (manifest.from.fingerprint !== settings.fingerprint || manifest.from.stored !== settings.pixels) {
    throw new PrepareError(folder, 'another set was prepared there');
  }
  for (const { name, path } of dataset.lists) {
    const copy = manifest.lists?.find(({ file }) => file === name);
    if (copy !== undefined && copy.sha256 !== (await sha256OfFile(path))) throw changedSincePrepared(folder, name);
  }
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
 * Returns the `contentDigest` that an interrupted preparation was begun with, if it stores one.
 * @throws PrepareError unless the folder is empty, or holds such a preparation with the same options
 */
async function resumedContentDigest(folder: string, settings: Settings): Promise<string | undefined> {
  const names = (await readdir(folder)).filter((name) => name !== LOCK_FILE);
  if (names.length === 0) return undefined;
  if (!names.includes(IN_PROGRESS_FILE)) throw new PrepareError(folder, `it has files already, ${names[0]} among them`);
  const text = await readFile(join(folder, IN_PROGRESS_FILE), 'utf8');
  let begun: Partial<Settings> & { owner?: { host?: string; process?: number } };
  try {
    begun = (JSON.parse(text) ?? {}) as typeof begun;
  } catch {
    return undefined; // The process was killed while writing its first file, so nothing else is there.
  }
  for (const key of ['fingerprint', 'pixels', 'shardBytes'] as const) {
    const found: unknown = begun[key];
    if (found === settings[key]) continue;
    const previous = typeof found === 'string' || typeof found === 'number' ? found : 'none';
    const problem = `a preparation with another ${key} was begun there (${previous} instead of ${settings[key]})`;
    throw new PrepareError(folder, problem);
  }
  const owner = begun.owner?.process ?? process.pid;
  if (begun.owner?.host === hostname() && owner !== process.pid && isAlive(owner)) {
    throw new PrepareError(folder, `process ${owner} is preparing it`);
  }
  return begun.content;
}

async function closeAll(opened: readonly AsyncDisposable[]): Promise<void> {
  await Promise.all(opened.map((file) => file[Symbol.asyncDispose]()));
}

/**
 * Rebuilds the index and the logs from the records that the folder's shards already hold, and appends after them.
 * @param opened Receives each file as it is opened, so that the caller can close them if the recovery fails.
 */
async function unfinishedPreparation(
  folder: string,
  dataset: ImageDataset,
  settings: Settings,
  opened: AsyncDisposable[],
): Promise<Preparation> {
  const { pixels, shardBytes, decoding } = settings;
  const index = await open(join(folder, INDEX), 'w');
  opened.push(index);
  const duplicatesFile = await open(join(folder, DUPLICATES_LOG), 'w');
  opened.push(duplicatesFile);
  const duplicates = findDuplicates();
  // This growable array holds each stored image's index in the original data set.
  const itemIndices = column(Uint32Array);
  let [numImages, numBroken, numDuplicates, numAcrossClasses] = [0, 0, 0, 0];
  const itemAt = (itemIndex: number): Item => dataset.items.at(itemIndex) as Item;

  // This adds a written record to the index, and logs it if its image is a duplicate.
  const indexRecord = async (header: RecordHeader, bytes: number, shard: number, offset: number): Promise<void> => {
    if (shard >= MAX_PREPARED_SHARDS)
      throw new PrepareError(folder, `it takes more than ${MAX_PREPARED_SHARDS} shards; make them larger`);
    await index.writeFile(encodeEntry({ ...header, bytes, shard, offset }));
    const firstCopyIndex = duplicates.add(header.contentHash, numImages);
    itemIndices.push(header.place);
    numImages++;
    if (firstCopyIndex === null) return;
    numDuplicates++;
    const [image, same] = [itemAt(header.place), itemAt(itemIndices.values()[firstCopyIndex] as number)];
    const isAcross = image.classIndex !== same.classIndex;
    if (isAcross) numAcrossClasses++;
    await duplicatesFile.writeFile(`${JSON.stringify({ image: image.id, sameAs: same.id, isOtherClass: isAcross })}\n`);
  };

  let lastItemIndex = -1;
  const recovered = await recoverShards(folder, async (record, shard) => {
    const { place: itemIndex, classIndex, bytes, offset } = record;
    if (itemIndex <= lastItemIndex || dataset.items.at(itemIndex)?.classIndex !== classIndex) {
      throw new PrepareError(folder, `record ${numImages + 1} there is not of the next image of this source`);
    }
    lastItemIndex = itemIndex;
    await indexRecord(record, bytes, shard, offset);
  });
  const brokenLines = await recoverCorruptLog(join(folder, CORRUPT_LOG), recovered.nextItemIndex);
  numBroken = brokenLines.length;
  await writeFile(join(folder, CORRUPT_LOG), brokenLines.map((line) => `${line}\n`).join(''));
  const corruptLog = await open(join(folder, CORRUPT_LOG), 'a');
  opened.push(corruptLog);
  const writer = await shardWriter(folder, shardBytes, recovered.shards);
  opened.push(writer);
  const withWriteErrors = async <T>(work: () => Promise<T>): Promise<T> => {
    try {
      return await work();
    } catch (error) {
      throw asWriteError(folder, error);
    }
  };
  return {
    finished: null,
    nextItemIndex: recovered.nextItemIndex,
    get numBroken() {
      return numBroken;
    },
    get numDuplicates() {
      return numDuplicates;
    },
    addCorrupt: (itemIndex, id, reason) =>
      withWriteErrors(async () => {
        numBroken++;
        await corruptLog.writeFile(`${JSON.stringify({ place: itemIndex, image: id, reason })}\n`);
      }),
    addRecord: (record) =>
      withWriteErrors(async () => {
        const { shard, offset } = await writer.append(record);
        await indexRecord(maybeRecordHeader(record) as RecordHeader, record.length, shard, offset);
      }),
    finish: () =>
      withWriteErrors(async () => {
        if (numImages === 0) throw new PrepareError(folder, `all ${numBroken} images of the source are unreadable`);
        const shards = await writer.finish();
        await index.sync();
        const classLines = dataset.classes.map((name) => `${JSON.stringify(name)}\n`);
        await writeFile(join(folder, CLASSES), classLines.join(''), { flush: true });
        const pairs = encodePairs(dataset, itemIndices.values());
        if (pairs !== null) await writeFile(join(folder, PAIRS), pairs, { flush: true });
        const manifest: Manifest = {
          version: PREPARED_VERSION,
          name: dataset.name,
          from: { fingerprint: dataset.fingerprint, content: settings.content, stored: pixels },
          decoding,
          ...(settings.faces && { faces: true }),
          images: numImages,
          classes: dataset.classes.length,
          sources: dataset.sources,
          // A verification pair takes 12 bytes: two image indices and whether they match.
          pairs: (pairs?.length ?? 0) / 12,
          broken: numBroken,
          duplicates: numDuplicates,
          duplicatesAcrossClasses: numAcrossClasses,
          ignored: dataset.ignored,
          lists: await copyLists(dataset, folder),
          shards,
          sha256: {
            index: await sha256OfFile(join(folder, INDEX)),
            classes: await sha256OfFile(join(folder, CLASSES)),
            pairs: pairs === null ? null : await sha256OfFile(join(folder, PAIRS)),
          },
        };
        await writeWhole(join(folder, MANIFEST), `${JSON.stringify(manifest, null, 2)}\n`);
        await rm(join(folder, IN_PROGRESS_FILE), { force: true });
        return manifest;
      }),
    [Symbol.asyncDispose]: () => closeAll(opened),
  };
}

/** Copies the list files that a benchmark's evaluation protocol needs besides the images. */
async function copyLists({ lists }: ImageDataset, folder: string): Promise<PreparedList[]> {
  const kept: PreparedList[] = [];
  for (const { name, path } of lists) {
    const copy = join(folder, name);
    await mkdir(dirname(copy), { recursive: true });
    await writeFile(copy, createReadStream(path), { flush: true });
    kept.push({ file: name, sha256: await sha256OfFile(copy) });
  }
  return kept;
}

/**
 * Encodes the verification pairs whose images were both stored, with their indices in the prepared set.
 * @param itemIndices The original index of each stored image, in ascending order.
 */
function encodePairs({ pairs, items }: ImageDataset, itemIndices: Uint32Array): Buffer | null {
  if (pairs === undefined) return null;
  const preparedIndexOf = new Int32Array(items.length).fill(-1);
  itemIndices.forEach((itemIndex, preparedIndex) => (preparedIndexOf[itemIndex] = preparedIndex));
  const kept: number[] = [];
  pairs.same.forEach((same, pair) => {
    const a = preparedIndexOf[pairs.items[2 * pair] as number] as number;
    const b = preparedIndexOf[pairs.items[2 * pair + 1] as number] as number;
    if (a >= 0 && b >= 0) kept.push(a, b, same);
  });
  const bytes = Buffer.alloc(Uint32Array.BYTES_PER_ELEMENT * kept.length);
  kept.forEach((value, position) => bytes.writeUInt32LE(value, Uint32Array.BYTES_PER_ELEMENT * position));
  return bytes;
}

async function sha256OfFile(path: string): Promise<string> {
  const hash = createHash('sha256');
  for await (const chunk of createReadStream(path)) hash.update(chunk as Buffer);
  return hash.digest('hex');
}

function asWriteError(folder: string, error: unknown): Error {
  if (error instanceof DataError) return error;
  return new PrepareWriteError(folder, (error as Error).message, { cause: error });
}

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

export interface PrepareProgress {
  /** This many of the `numItems` images have been processed. */
  readonly numDone: number;
  readonly numItems: number;
  readonly numBroken: number;
  readonly numDuplicates: number;
  /** The number of images that an earlier call had already processed. */
  readonly numBefore: number;
}
