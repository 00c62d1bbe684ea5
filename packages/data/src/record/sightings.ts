// Searches a data set for the images in a model's training record. Each hit is a sighting. For each class, the record
// has a `name`, which is stored as a hash, the digests of some images, and perhaps a thumbnail of the first. A
// thumbnail is also called a fingerprint. `images` concatenates the digests, of HASH_DIGITS characters each.
import { type DecodingOptions, FINGERPRINT_BYTES, gatherImages } from '../copies/fingerprints.ts';
import { matchFingerprints } from '../copies/match-fingerprints.ts';
import { indexByClass, itemsOfClass } from '../core/class-index.ts';
import type { ImageDataset } from '../core/image-dataset.ts';
import { imageDigests } from '../image/digest.ts';
import {
  HASH_DIGITS,
  hashOfName,
  nameKeys,
  type RecordedClass,
  thumbnailsOf,
  type TrainingRecord,
} from './training-record.ts';

/** An image of the class `label` has this digest. */
export interface Sighting {
  readonly label: string;
  readonly digest?: string | null | undefined;
}

/** At most this many images are decoded in search of resized copies. Beyond it, the class names must match too. */
const MAX_DECODED = 10_000;

/** Searches in three passes, the cheapest first. Each pass skips the classes that an earlier one has identified. */
export async function findSightings(
  record: TrainingRecord,
  dataset: ImageDataset,
  options: DecodingOptions,
): Promise<Sighting[]> {
  const classes = classesOf(dataset);
  const recorded = record.runs.flatMap(({ trained, heldOut }) => [...trained, ...heldOut]);
  const recordedDigests = new Set(recorded.flatMap(digestsOf));
  const progressBetween = (begin: number, end: number): DecodingOptions => ({
    ...options,
    onShare: (share) => options.onShare?.(begin + share * (end - begin)),
  });

  // Pass 1 hashes the first image of each class, which is enough for a trained class that has not changed.
  const firstItems = classes.flatMap(({ items }) => [...items.subarray(0, 1)]);
  const firstCopies = await findExactCopies(recordedDigests, dataset, firstItems, progressBetween(0, 0.1));
  const knownTrained = trainedUnderSameName(record, classes, firstCopies);

  // Pass 2 hashes the other images.
  const otherItems = classes
    .filter(({ label }) => !knownTrained.has(label))
    .flatMap(({ items }) => [...items.subarray(1)]);
  const otherCopies = await findExactCopies(recordedDigests, dataset, otherItems, progressBetween(0.1, 0.6));
  const exactCopies = firstCopies.concat(otherCopies);

  // Pass 3 compares thumbnails, because resizing or re-encoding an image changes its digest.
  const foundDigests = new Set(exactCopies.map(({ digest }) => digest));
  const foundLabels = new Set(exactCopies.map(({ label }) => label));
  const isFound = (each: RecordedClass): boolean => digestsOf(each).some((digest) => foundDigests.has(digest));
  const missing = recorded.filter((each) => each.thumbnail !== undefined && !isFound(each));
  const unmatched = classes.filter(({ label }) => !foundLabels.has(label));
  const candidates = itemsToDecode(unmatched, missing);
  if (candidates.length === 0) return exactCopies;
  return exactCopies.concat(await findResizedCopies(missing, dataset, candidates, progressBetween(0.6, 1)));
}

interface DatasetClass {
  readonly label: string;
  readonly nameHash: string;
  /** The indices of its images in the data set. */
  readonly items: Int32Array;
}

function classesOf(dataset: ImageDataset): DatasetClass[] {
  const byClass = indexByClass(dataset);
  return nameKeys(dataset.classes).map((key, index) => ({
    label: dataset.classes[index] as string,
    nameHash: hashOfName(key),
    items: itemsOfClass(byClass, index),
  }));
}

async function findExactCopies(
  wanted: ReadonlySet<string>,
  dataset: ImageDataset,
  items: readonly number[],
  options: DecodingOptions,
): Promise<Sighting[]> {
  const digests = await shortDigests(dataset, items, options);
  return digests.flatMap((digest, at) =>
    wanted.has(digest) ? [{ label: labelOf(dataset, items[at] as number), digest }] : [],
  );
}

/** Returns the labels of the sightings whose image was trained under the class name that it still has. */
function trainedUnderSameName(
  record: TrainingRecord,
  classes: readonly DatasetClass[],
  sightings: readonly Sighting[],
): Set<string> {
  const trained = record.runs.flatMap((run) => run.trained);
  const nameDigestPairs = new Set(trained.flatMap((each) => digestsOf(each).map((digest) => each.name + digest)));
  const nameOfLabel = new Map(classes.map(({ label, nameHash }) => [label, nameHash]));
  const unchanged = sightings.filter(({ label, digest }) => nameDigestPairs.has(`${nameOfLabel.get(label)}${digest}`));
  return new Set(unchanged.map(({ label }) => label));
}

function itemsToDecode(classes: readonly DatasetClass[], missing: readonly RecordedClass[]): number[] {
  if (missing.length === 0) return [];
  const allItems = classes.flatMap(({ items }) => [...items]);
  if (allItems.length <= MAX_DECODED) return allItems;
  const missingNames = new Set(missing.map(({ name }) => name));
  const sameName = classes.filter(({ nameHash }) => missingNames.has(nameHash));
  return sameName.flatMap(({ items }) => [...items]).slice(0, MAX_DECODED);
}

/** An item that looks like the thumbnail of a missing class is reported with the digest of that thumbnail's image. */
async function findResizedCopies(
  missing: readonly RecordedClass[],
  dataset: ImageDataset,
  items: readonly number[],
  options: DecodingOptions,
): Promise<Sighting[]> {
  const padOrCut = (bytes: Buffer): Buffer => Buffer.concat([bytes], FINGERPRINT_BYTES);
  const recordedThumbnails = missing.map(({ thumbnail }) => padOrCut(Buffer.from(thumbnail as string, 'base64')));
  const images = gatherImages(items.length, (at) => [dataset, items[at] as number]);
  const itemThumbnails = await thumbnailsOf(images, options);
  // Each thumbnail gets the index of the first one that looks the same. The recorded ones have the lowest indices.
  const firstMatches = await matchFingerprints(Buffer.concat([...recordedThumbnails, itemThumbnails]));
  return items.flatMap((item, at) => {
    const firstMatch = firstMatches[missing.length + at] as number;
    const original = missing[firstMatch];
    return original === undefined
      ? []
      : [{ label: labelOf(dataset, item), digest: original.images.slice(0, HASH_DIGITS) }];
  });
}

function labelOf({ classes, items }: ImageDataset, item: number): string {
  return classes[items.at(item)?.classIndex as number] as string;
}

/** Returns digests as a record has them, and '' for an unreadable image. */
export async function shortDigests(
  dataset: ImageDataset,
  items: ArrayLike<number>,
  { signal, onShare }: DecodingOptions,
): Promise<string[]> {
  const onProgress = (numDone: number): void => onShare?.(numDone / items.length);
  return (await imageDigests(dataset, { items, signal, onProgress })).map(
    (digest) => digest?.slice(0, HASH_DIGITS) ?? '',
  );
}

/** A record stores the digests of a class as one concatenated string. */
export function digestsOf({ images }: RecordedClass): string[] {
  return images.match(new RegExp(`.{${HASH_DIGITS}}`, 'g')) ?? [];
}
