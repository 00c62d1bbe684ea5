import { readdir, stat } from 'node:fs/promises';
import { basename, dirname, extname, join, resolve } from 'node:path';
import type { Item, Items } from '../../contract.ts';
import { column } from '../../core/columns.ts';
import { dataFolder, type LinkOptions } from '../../core/data-folder.ts';
import { pathExists } from '../../core/disk-faults.ts';
import { fingerprintOf, imageDataset, type ImageDataset } from '../../core/image-dataset.ts';
import { cachedIndex } from '../../core/index-cache.ts';
import { itemTable, lazyItem } from '../../core/item-table.ts';
import { classOfFloat, numberClasses } from '../../core/labels.ts';
import { READER_VERSION, type ReaderOptions } from '../../core/reader-version.ts';
import { textLines } from '../../core/text-lines.ts';
import { type ProgressOptions, walkProgress } from '../../core/walk-progress.ts';
import { FormatError, NoImagesError } from '../../errors.ts';
import { defaultCacheDir } from '../../core/cache-dir.ts';
import { asDataError } from '../folder.ts';
import { keysInFileOrder } from './keys.ts';
import { type WalkedRecord, walkRecords } from './walk.ts';

/**
 * Opens images in MXNet's RecordIO: one .rec file, or a folder of them, such as InsightFace's `train.rec`, `train.idx`
 * and `property`. A key is a record's number in the .idx file, or without that file its byte offset. Classes come from
 * the labels of the image records. InsightFace's records without an image give each class's range of keys. Those ranges
 * are floats and wrong beyond 2^24, so they only serve as a check.
 *
 * The index takes 22 bytes for each image. That of a large set is kept in `cacheDir`.
 *
 * @throws DataMissingError, DataUnreadableError, FormatError, NoImagesError, OutsideLinkError
 */
export async function openRecordIO(
  path: string,
  options: LinkOptions & ProgressOptions & ReaderOptions & { readonly cacheDir?: string } = {},
): Promise<ImageDataset> {
  const { readerVersion = READER_VERSION, cacheDir = defaultCacheDir() } = options;
  const allFiles = await recordFiles(path, options);
  // Like arcface_torch, this reads train.rec alone. Files beside it, such as val.rec, number their classes from 0 too.
  const training = allFiles.filter((file) => basename(file).toLowerCase() === 'train.rec');
  // Older runs keep the file-reading rules before version 4, which read every .rec file.
  const files = readerVersion >= 4 && training.length > 0 ? training : allFiles;
  const name = basename(path);
  const index = await cachedIndex({
    format: 'recordio-2',
    files: files.flatMap((rec) => [rec, idxPathOf(rec)]),
    cacheDir,
    build: () => indexRecords(path, files, options),
    countImages: ({ classIndex }) => classIndex.length,
  });
  const { classes, fingerprint, numShared, numWrong, numWithoutImage, numDescriptive, numUnindexed } = index;
  const items = itemsOf(files, index);

  const caveats: string[] = [];
  const unread = allFiles.filter((file) => !files.includes(file)).map((file) => basename(file));
  if (unread.length > 0) {
    caveats.push(
      `${name}: only train.rec is read, and not ${unread.join(', ')}. To use such a file, pass it as --data`,
    );
  }
  if (numShared > 0) {
    caveats.push(
      `${name}: ${numShared} labels occur in several .rec files, and each counts as one class. If the files number their classes separately, pass each as its own --data`,
    );
  }
  const numInexact = classes.filter((label) => Number(label) >= MAX_EXACT_FLOAT32).length;
  if (numInexact > 0) {
    caveats.push(
      `${name}: ${numInexact} labels are 2^24 = 16,777,216 or more. RecordIO stores a label as float32, so neighbouring numbers that large may have merged into one class. Number the classes from 0, and pack the file again`,
    );
  }
  const numEmpty = numWithoutImage - numDescriptive;
  if (numEmpty > 0) caveats.push(`${name}: ${numEmpty} records without an image are skipped`);
  if (numUnindexed > 0) caveats.push(`${name}: ${numUnindexed} records are not in the index and are skipped`);
  if (numWrong > 0)
    caveats.push(`${name}: ${numWrong} class ranges do not agree with the images' labels, so the labels are used`);
  caveats.push(...(await propertyWarnings(path, classes.length)));
  return imageDataset({
    name,
    classes,
    items,
    notes: [`${name}: ${classes.length} classes, ${items.length} images in RecordIO`],
    caveats,
    fingerprint,
    ignored: { hidden: 0, notAnImage: numWithoutImage + numUnindexed, outsideClasses: 0, duplicate: 0 },
    locate: (item) => ({
      kind: 'recordio',
      path: files[index.fileOf[item] as number] as string,
      offset: index.offsets[item] as number,
    }),
  });
}

/** All that follows from the files' contents. */
interface RecordIndex extends Omit<ScannedRecords, 'sizes' | 'labels' | 'ranges'> {
  readonly classes: readonly string[];
  readonly classIndex: Int32Array;
  readonly fingerprint: string;
  /** The number of classes with images in several files, and of class ranges that disagree with the labels. */
  readonly numShared: number;
  readonly numWrong: number;
}

async function indexRecords(path: string, files: string[], options: ProgressOptions): Promise<RecordIndex> {
  const { labels, ranges, sizes, ...scanned } = await scanRecords(files, options);
  if (labels.length === 0) throw new NoImagesError(path, `${scanned.numWithoutImage} records without an image`);
  const { classes, classIndex } = numberClasses(labels);
  const items = itemsOf(files, { ...scanned, classIndex }, /* readsAllIds */ true);
  return {
    ...scanned,
    classes,
    classIndex,
    fingerprint: fingerprintOf(classes, items, (item) => sizes[item] as number),
    numShared: countSharedClasses(classIndex, scanned.fileOf, classes.length),
    numWrong: countWrongRanges(ranges, scanned.keys, labels),
  };
}

/** @param readsAllIds - Whether ids are computed at once, which is faster than a getter if every one is read. */
function itemsOf(
  files: string[],
  { fileOf, keys, classIndex }: Pick<RecordIndex, 'fileOf' | 'keys' | 'classIndex'>,
  readsAllIds = false,
): Items {
  const prefixes = files.map((rec) => `${basename(rec)}${pathExists(idxPathOf(rec)) ? '#' : '@'}`);
  const idOf = (item: number): string => `${prefixes[fileOf[item] as number]}${keys[item]}`;
  const itemAt = (item: number): Item =>
    readsAllIds
      ? { id: idOf(item), classIndex: classIndex[item] as number }
      : lazyItem(() => idOf(item), { classIndex: classIndex[item] as number });
  return { ...itemTable(classIndex.length, itemAt), classIndices: classIndex };
}

/** Each typed array has one entry for each image. `fileOf` is the index of its .rec file. */
interface ScannedRecords {
  readonly offsets: Float64Array;
  readonly sizes: Uint32Array;
  readonly labels: Int32Array;
  readonly fileOf: Uint16Array;
  readonly keys: Float64Array;
  readonly ranges: readonly ClassRange[];
  readonly numWithoutImage: number;
  /** This many of those are InsightFace's header and class ranges, which lack no image. */
  readonly numDescriptive: number;
  /** The number of records that the .idx file does not list. */
  readonly numUnindexed: number;
}

async function scanRecords(files: string[], options: ProgressOptions): Promise<ScannedRecords> {
  const offsets = column(Float64Array);
  const sizes = column(Uint32Array);
  const labels = column(Int32Array);
  const fileOf = column(Uint16Array);
  const keys = column(Float64Array);
  const ranges: ClassRange[] = [];
  const reportProgress = walkProgress(files, options);
  let numWithoutImage = 0;
  let numDescriptive = 0;
  let numUnindexed = 0;
  for (const [fileIndex, rec] of files.entries()) {
    const idx = idxPathOf(rec);
    const idxKeys = pathExists(idx) ? await keysInFileOrder(idx) : null;
    const addRecord = (record: WalkedRecord): void => {
      const key = idxKeys === null ? record.offset : idxKeys.keyOf(record.offset);
      if (key === null) {
        numUnindexed++;
        return;
      }
      if (record.imageBytes === 0) {
        numWithoutImage++;
        // Record 0 is InsightFace's header. The labels of any other record without an image are a class's key range.
        const [first, end] = record.labels;
        if (first === undefined || end === undefined) return;
        numDescriptive++;
        if (key > 0 && files.length === 1) ranges.push({ first, end });
        return;
      }
      const label = classOfFloat(record.label);
      if (label === null) {
        const found = `the record at byte ${record.offset} has label ${record.label}, expected a non-negative integer`;
        throw new FormatError(rec, 'a RecordIO file of images', found);
      }
      offsets.push(record.offset);
      sizes.push(record.imageBytes);
      labels.push(label);
      fileOf.push(fileIndex);
      keys.push(key);
    };
    for await (const records of walkRecords(rec)) {
      records.forEach(addRecord);
      const last = records.at(-1);
      if (last !== undefined) reportProgress(fileIndex, last.offset + last.imageBytes);
    }
    idxKeys?.assertExhausted();
  }
  const table = { offsets: offsets.values(), sizes: sizes.values(), fileOf: fileOf.values(), keys: keys.values() };
  return { ...table, labels: labels.values(), ranges, numWithoutImage, numDescriptive, numUnindexed };
}

function idxPathOf(rec: string): string {
  return rec.replace(/\.rec$/i, '.idx');
}

async function recordFiles(path: string, options: LinkOptions): Promise<string[]> {
  try {
    const isFile = (await stat(path)).isFile();
    const folder = dataFolder(isFile ? dirname(path) : path, options);
    const names = isFile ? [basename(path)] : (await readdir(path)).filter((file) => /\.rec$/i.test(file)).sort();
    if (names.length === 0) throw new FormatError(path, 'a folder with RecordIO files', 'no file in it ends with .rec');
    // These files are read later. `pathOf` is called only because it throws for a link that leads out of the folder.
    [...names.map(idxPathOf), 'property'].forEach(folder.pathOf);
    return isFile ? [resolve(path)] : names.map(folder.pathOf);
  } catch (error) {
    throw asDataError(path, error);
  }
}

/** Counts the classes that have images in more than one file. */
function countSharedClasses(classIndex: ArrayLike<number>, fileOf: Uint16Array, numClasses: number): number {
  const firstFile = new Int32Array(numClasses).fill(-1);
  const shared = new Set<number>();
  fileOf.forEach((file, item) => {
    const label = classIndex[item] as number;
    if (firstFile[label] === -1) firstFile[label] = file;
    else if (firstFile[label] !== file) shared.add(label);
  });
  return shared.size;
}

/** One of InsightFace's class records says that a class has the keys from `first` up to, but excluding, `end`. */
interface ClassRange {
  readonly first: number;
  readonly end: number;
}

/** Labels and ranges are stored as float32, which holds integers exactly up to this value. */
const MAX_EXACT_FLOAT32 = 2 ** 24;

/**
 * Counts the ranges that do not hold exactly the images of one class. Ranges beyond 2^24 are inexact and are skipped.
 * @param keys The key of each image. Unless they ascend, nothing is compared and the result is 0.
 */
function countWrongRanges(ranges: readonly ClassRange[], keys: Float64Array, labels: Int32Array): number {
  for (let i = 1; i < keys.length; i++) if ((keys[i - 1] as number) >= (keys[i] as number)) return 0;
  return ranges.filter(({ first, end }) => {
    if (!(end <= MAX_EXACT_FLOAT32)) return false;
    const [from, to] = [lowerBound(keys, first), lowerBound(keys, end)];
    const hasEveryKey = to - from === end - first;
    if (!hasEveryKey) return true;
    const hasOtherClass = labels.subarray(from, to).some((label) => label !== labels[from]);
    const continuesOutside = labels[from - 1] === labels[from] || labels[to] === labels[from];
    return hasOtherClass || continuesOutside;
  }).length;
}

/** Returns the index of the first key that is at least `key`. */
function lowerBound(keys: Float64Array, key: number): number {
  let [low, high] = [0, keys.length];
  while (low < high) {
    const middle = (low + high) >>> 1;
    if ((keys[middle] as number) < key) low = middle + 1;
    else high = middle;
  }
  return low;
}

/** Warns if InsightFace's `property` file, which starts with `classes,height,width`, has another number of classes. */
async function propertyWarnings(path: string, numClasses: number): Promise<string[]> {
  const property = join(extname(path) === '.rec' ? dirname(path) : path, 'property');
  if (!pathExists(property)) return [];
  for await (const { text } of textLines(property, 'a property file')) {
    const declared = /^\s*(\d+)\s*,/.exec(text)?.[1];
    if (declared === undefined) return ['property: its first line is not classes,height,width and is ignored'];
    return Number(declared) === numClasses ? [] : [`property says ${declared} classes, the records have ${numClasses}`];
  }
  return [];
}
