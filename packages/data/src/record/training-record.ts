// A training record says what a model, and those that it started from (its ancestors), were trained on. It holds
// hashes, so it names no class, and it depends on no path or position (docs/use/file-formats.md).
import { createHash } from 'node:crypto';
import { isRecord } from '@circlet/common';
import { type DecodingOptions, FINGERPRINT_BYTES, gatherImages, imageFingerprints } from '../copies/fingerprints.ts';
import { indexByClass, itemsOfClass } from '../core/class-index.ts';
import { wrapperDepth } from '../core/class-level.ts';
import { looseClassKey } from '../core/describe.ts';
import type { ImageDataset, Images } from '../core/image-dataset.ts';
import { evenIndices, pickEvenly } from '../core/pick-evenly.ts';
import { type DatasetSplit, sharedClasses } from '../core/split.ts';
import { partOfName } from '../core/split-names.ts';
import { TooManyBrokenImagesError } from '../errors.ts';
import { type DigestOptions, imageDigests } from '../image/digest.ts';
import { skipOf } from '../core/read-or-skip.ts';

export interface RecordedClass {
  /** This is the hash of the class's name. */
  readonly name: string;
  /** These are the concatenated digests of some or all of its images, or of none in a very large data set. */
  readonly images: string;
  /** This is the perceptual fingerprint of the first of them in base64, by which a resized copy is recognized. */
  readonly thumbnail?: string | undefined;
}

export interface RecordedRun {
  /** Classes that were used for validation count as trained. */
  readonly trained: readonly RecordedClass[];
  readonly heldOut: readonly RecordedClass[];
  /** Whether every trained image has its digest here. */
  readonly hasAllImages: boolean;
}

export interface TrainingRecord {
  readonly format: 1;
  readonly runs: readonly RecordedRun[];
  /** This is false if it is unknown what one of the runs was trained on. */
  readonly isComplete: boolean;
}

/** Names and digests are cut to this many hex digits. */
export const HASH_DIGITS = 12;
/** The trained and the held-out classes each keep about this many digests in all, or else one for each class. */
const MAX_DIGESTS = 20_000;
/** At most this many classes, sampled evenly, get a digest, because each costs a seek. The others have only their name. */
const MAX_CLASSES_READ = 100_000;
const MAX_THUMBNAILS = 500;

export const UNKNOWN_TRAINING: TrainingRecord = { format: 1, runs: [], isComplete: false };

/** Records a run's training and held-out (`unseen`) classes. @throws DiskFaultError, DataStorageError */
export async function recordTraining(
  { train, unseen }: DatasetSplit,
  options: DigestOptions & DecodingOptions = {},
): Promise<TrainingRecord> {
  const trainedSide = await recordClasses(train, new Set(), options);
  const heldOutSide = unseen && (await recordClasses(unseen, new Set(sharedClasses(train, unseen)), options));
  const withThumbnail = [trainedSide, heldOutSide].flatMap((side) => pickEvenly(side?.sampled ?? [], MAX_THUMBNAILS));
  const images = gatherImages(withThumbnail.length, (at) => (withThumbnail[at] as SampledClass).firstImage);
  const thumbnails = await thumbnailsOf(images, options);
  withThumbnail.forEach(({ recorded }, at) => {
    recorded.thumbnail = thumbnails.toString('base64', at * FINGERPRINT_BYTES, (at + 1) * FINGERPRINT_BYTES);
  });
  const run = {
    trained: trainedSide.all,
    heldOut: heldOutSide?.all ?? [],
    hasAllImages: train.items.length <= MAX_DIGESTS && !trainedSide.hasUnread,
  };
  return { format: 1, runs: [run], isComplete: true };
}

/** Returns the images' thumbnails, which are blank if hardly any image can be decoded. */
export async function thumbnailsOf(images: Images, options: DecodingOptions): Promise<Buffer> {
  try {
    return Buffer.from(await imageFingerprints(images, options));
  } catch (error) {
    if (error instanceof TooManyBrokenImagesError) return Buffer.alloc(images.items.length * FINGERPRINT_BYTES);
    throw error;
  }
}

/** A class of which images were read. */
interface SampledClass {
  readonly recorded: RecordedClass & { thumbnail?: string };
  /** This is the data set and the index of the class's first readable image. */
  readonly firstImage: readonly [ImageDataset, number];
}

async function recordClasses(
  dataset: ImageDataset,
  skippedClasses: ReadonlySet<string>,
  options: DigestOptions & DecodingOptions,
): Promise<{ all: RecordedClass[]; sampled: SampledClass[]; hasUnread: boolean }> {
  const { classes, items } = dataset;
  const byClass = indexByClass(dataset);
  const perClass = items.length <= MAX_DIGESTS ? Infinity : Math.max(1, Math.floor(MAX_DIGESTS / classes.length));
  const isRecorded = (index: number): boolean => !skippedClasses.has(classes[index] as string);
  const classesToRead = evenIndices(classes.length, MAX_CLASSES_READ).filter(isRecorded);
  const samples = new Map(classesToRead.map((index) => [index, pickEvenly(itemsOfClass(byClass, index), perClass)]));
  const toRead = [...samples.values()].flat();
  const onProgress = (numDone: number): void => {
    options.onProgress?.(numDone);
    options.onShare?.(numDone / toRead.length);
  };
  const digests = await imageDigests(dataset, { items: toRead, signal: options.signal, onProgress });
  // An image that the disk has withheld may be trained on later, so its class is recorded.
  const isUnread = (item: number): boolean => skipOf(dataset, item) !== undefined;
  const [all, sampled]: [RecordedClass[], SampledClass[]] = [[], []];
  let nextDigestIndex = 0;
  for (const [index, key] of nameKeys(classes).entries()) {
    const readable = samples.get(index)?.flatMap((item) => {
      const digest = digests[nextDigestIndex++]?.slice(0, HASH_DIGITS);
      return digest === undefined ? [] : [{ item, digest }];
    });
    if (!isRecorded(index) || (readable?.length === 0 && samples.get(index)?.some(isUnread) !== true)) continue;
    const recorded = { name: hashOfName(key), images: readable?.map(({ digest }) => digest).join('') ?? '' };
    all.push(recorded);
    if (readable?.[0] !== undefined) sampled.push({ recorded, firstImage: [dataset, readable[0].item] });
  }
  return { all, sampled, hasUnread: toRead.some(isUnread) };
}

/** Returns class names without what differs between copies of a data set: outer and split folders, case and leading zeros. */
export function nameKeys(classes: readonly string[]): string[] {
  const numOuterFolders = classes.length > 1 ? wrapperDepth(classes) : 0;
  const withoutZeros = (name: string): string => looseClassKey(name).replace(/^0+(?=\d+$)/, '');
  return classes.map((name) => {
    if (!name.includes('/')) return withoutZeros(name);
    // `partOfName` recognizes split folders such as `train`. The innermost folder names the class, so it always stays.
    const folders = name
      .split('/')
      .slice(numOuterFolders)
      .filter((folder, at, all) => at === all.length - 1 || partOfName(folder) === undefined);
    return withoutZeros(folders.join('/'));
  });
}

export function hashOfName(key: string): string {
  return createHash('sha256').update(key).digest('hex').slice(0, HASH_DIGITS);
}

/** Joins the records of a model and its ancestors. A run that occurs twice is kept once. */
export function mergeRecords(records: readonly TrainingRecord[]): TrainingRecord {
  const runs = new Map<string, RecordedRun>();
  for (const run of records.flatMap((record) => record.runs)) {
    const key = JSON.stringify(run, withoutThumbnails);
    if (!runs.has(key)) runs.set(key, run);
  }
  return { format: 1, runs: [...runs.values()], isComplete: records.every(({ isComplete }) => isComplete) };
}

/** This replacer for `JSON.stringify` leaves out the thumbnails, which must not travel with a model. */
export function withoutThumbnails(key: string, value: unknown): unknown {
  return key === 'thumbnail' ? undefined : value;
}

/** Parses a record. A damaged one, or one of a newer format, says that the training data is unknown. */
export function parseTrainingRecord(json: string): TrainingRecord {
  let record: unknown;
  try {
    record = JSON.parse(json);
  } catch {
    return UNKNOWN_TRAINING;
  }
  const isClass = (value: unknown): boolean =>
    isRecord(value) &&
    [value['name'], value['images'], value['thumbnail'] ?? ''].every((text) => typeof text === 'string');
  const isRun = (value: unknown): boolean =>
    isRecord(value) && [value['trained'], value['heldOut']].every((side) => Array.isArray(side) && side.every(isClass));
  const isValid =
    isRecord(record) && record['format'] === 1 && Array.isArray(record['runs']) && record['runs'].every(isRun);
  return isValid ? (record as TrainingRecord) : UNKNOWN_TRAINING;
}
