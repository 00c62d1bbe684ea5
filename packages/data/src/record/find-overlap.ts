// This file finds which classes of a data set a model has seen. The model's training record lists each run's trained
// and held-out classes, with a hash of the name, digests (hashes) of images, and perhaps the first image's thumbnail.
// Images are compared first, because folders get renamed. Names decide only for classes without a recorded image.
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
  type RecordedRun,
  thumbnailsOf,
  type TrainingRecord,
} from './training-record.ts';

/** What a model has seen of some classes. The classes in none of these sets are new to it. */
export interface Overlap {
  readonly trained: ReadonlySet<string>;
  /** A run held these out, and none trained them. */
  readonly heldOut: ReadonlySet<string>;
  /** These share only a generic name, such as `17`, with a trained class, and the two data sets share no image. */
  readonly namesakes: ReadonlySet<string>;
}

/** An image of the class `label` has this digest. */
export interface Sighting {
  readonly label: string;
  readonly digest?: string | null | undefined;
}

/** At most this many images are decoded in search of resized copies. Beyond it, the class names must match too. */
const MAX_DECODED = 10_000;

/**
 * Finds the classes of a data set that a model was trained on. It hashes the first image of each class, then the other
 * images of the classes that this leaves open, and last compares the thumbnails of classes without any match.
 */
export async function findOverlap(
  record: TrainingRecord,
  dataset: ImageDataset,
  options: DecodingOptions = {},
): Promise<Overlap> {
  const { classes, items } = dataset;
  if (record.runs.length === 0) return overlapOf(record, [], []);
  const byClass = indexByClass(dataset);
  const labelOf = (item: number): string => classes[items.at(item)?.classIndex as number] as string;
  const recorded = record.runs.flatMap(({ trained, heldOut }) => [...trained, ...heldOut]);
  const recordedDigests = new Set(recorded.flatMap(digestsOf));
  const progressBetween = (begin: number, end: number): DecodingOptions => ({
    ...options,
    onShare: (share) => options.onShare?.(begin + share * (end - begin)),
  });
  const findRecordedAmong = async (wanted: readonly number[], stage: DecodingOptions): Promise<Sighting[]> =>
    (await shortDigests(dataset, wanted, stage)).flatMap((digest, at) =>
      recordedDigests.has(digest) ? [{ label: labelOf(wanted[at] as number), digest }] : [],
    );
  // This lists the images of the wanted classes. `begin` and `end` slice each class's images.
  const itemsWhere = (isWanted: (index: number) => boolean, begin = 0, end?: number): number[] =>
    classes.flatMap((_, index) => (isWanted(index) ? [...itemsOfClass(byClass, index).subarray(begin, end)] : []));

  const nameHashes = nameKeys(classes).map(hashOfName);
  const hashOfLabel = new Map(classes.map((label, index) => [label, nameHashes[index] as string]));
  const trainedNameDigestPairs = new Set(
    record.runs.flatMap(({ trained }) =>
      trained.flatMap((each) => digestsOf(each).map((digest) => each.name + digest)),
    ),
  );
  const firstImageMatches = await findRecordedAmong(
    itemsWhere(() => true, 0, 1),
    progressBetween(0, 0.1),
  );
  // A class is settled if its first image was trained under the same class name. The others have all images hashed.
  const settled = new Set(
    firstImageMatches
      .filter(({ label, digest }) => trainedNameDigestPairs.has(`${hashOfLabel.get(label)}${digest}`))
      .map(({ label }) => label),
  );
  const sightings = firstImageMatches.concat(
    await findRecordedAmong(
      itemsWhere((index) => !settled.has(classes[index] as string), 1),
      progressBetween(0.1, 0.6),
    ),
  );

  // Classes without a known file may have been resized or re-encoded.
  const matchedLabels = new Set(sightings.map(({ label }) => label));
  const matchedDigests = new Set(sightings.map(({ digest }) => digest));
  const unmatchedRecorded = recorded.filter(
    (each) => each.thumbnail !== undefined && !digestsOf(each).some((digest) => matchedDigests.has(digest)),
  );
  const isUnmatched = (index: number): boolean => !matchedLabels.has(classes[index] as string);
  let candidates = unmatchedRecorded.length === 0 ? [] : itemsWhere(isUnmatched);
  if (candidates.length > MAX_DECODED) {
    const missingNames = new Set(unmatchedRecorded.map(({ name }) => name));
    candidates = itemsWhere((index) => isUnmatched(index) && missingNames.has(nameHashes[index] as string)).slice(
      0,
      MAX_DECODED,
    );
  }
  if (candidates.length === 0) return overlapOf(record, classes, sightings);
  // The input is [recorded thumbnails…, candidates…]. Each entry gets the index of its first copy, or else its own.
  const originals = await matchFingerprints(
    Buffer.concat([
      ...unmatchedRecorded.map(({ thumbnail }) =>
        Buffer.concat([Buffer.from(thumbnail as string, 'base64')], FINGERPRINT_BYTES),
      ),
      await thumbnailsOf(
        gatherImages(candidates.length, (at) => [dataset, candidates[at] as number]),
        progressBetween(0.6, 1),
      ),
    ]),
  );
  // A copy of a recorded thumbnail takes that class's digests, of which only the first is read. Others get undefined.
  const copies = candidates.map((item, at) => ({
    label: labelOf(item),
    digest: unmatchedRecorded[originals[unmatchedRecorded.length + at] as number]?.images,
  }));
  return overlapOf(record, classes, sightings.concat(copies));
}

/** Compares classes with a record, given the digests of some of their images. */
export function overlapOf(record: TrainingRecord, classes: readonly string[], sightings: readonly Sighting[]): Overlap {
  const keys = nameKeys(classes);
  const named = classes.map((label, index) => {
    const key = keys[index] as string;
    // Unrelated data sets share names such as `0`, `c01` and `a`, but hardly a word.
    return { label, name: hashOfName(key), isWord: key.length > 2 && !/\d/.test(key) };
  });
  const nameOfLabel = new Map(named.map(({ label, name }) => [label, name]));
  const [trained, heldOut, namesakes] = [new Set<string>(), new Set<string>(), new Set<string>()];
  for (const run of record.runs) {
    const countsByLabel = countMatches(run, sightings, nameOfLabel);
    const numConfirmed = named.filter(({ label, name }) => countsByLabel.get(label)?.names.has(name) === true).length;
    // Generic names are trusted if at least half of the classes with matching images still have their recorded name.
    const keepsNames = numConfirmed > 0 && 2 * numConfirmed >= countsByLabel.size;
    const [trainedNames, heldOutNames] = [run.trained, run.heldOut].map(
      (side) => new Set(side.map(({ name }) => name)),
    );
    for (const { label, name, isWord } of named) {
      const counts = countsByLabel.get(label);
      if (counts !== undefined) {
        // One stray copy of a trained image does not outweigh the images that a run held out.
        if (counts.trained >= 2 || counts.trained >= counts.heldOut) trained.add(label);
        else heldOut.add(label);
      } else if (trainedNames?.has(name) === true) {
        if (isWord || keepsNames) trained.add(label);
        else if (countsByLabel.size === 0) namesakes.add(label);
      } else if (heldOutNames?.has(name) === true && (isWord || keepsNames)) heldOut.add(label);
    }
  }
  const untrained = (labels: ReadonlySet<string>) => new Set([...labels].filter((label) => !trained.has(label)));
  return { trained, heldOut: untrained(heldOut), namesakes: untrained(namesakes) };
}

/** Returns those of the images that the record lists as trained. */
export async function findTrainedImages(
  record: TrainingRecord,
  dataset: ImageDataset,
  { items = Int32Array.from(dataset.items.keys()), ...options }: DecodingOptions & { readonly items?: Int32Array } = {},
): Promise<Set<number>> {
  const recordedDigests = new Set(record.runs.flatMap(({ trained }) => trained.flatMap(digestsOf)));
  const digests = recordedDigests.size === 0 ? [] : await shortDigests(dataset, items, options);
  return new Set(digests.flatMap((digest, at) => (recordedDigests.has(digest) ? (items[at] as number) : [])));
}

/** Returns digests as a record has them, and '' for an unreadable image. */
async function shortDigests(
  dataset: ImageDataset,
  items: ArrayLike<number>,
  { signal, onShare }: DecodingOptions,
): Promise<string[]> {
  const onProgress = (numDone: number): void => onShare?.(numDone / items.length);
  return (await imageDigests(dataset, { items, signal, onProgress })).map(
    (digest) => digest?.slice(0, HASH_DIGITS) ?? '',
  );
}

/** This counts the images of a class that a run trained and held out. `names` are their recorded classes' hashes. */
interface MatchCounts {
  trained: number;
  heldOut: number;
  readonly names: Set<string>;
}

function countMatches(
  run: RecordedRun,
  sightings: readonly Sighting[],
  nameOfLabel: ReadonlyMap<string, string>,
): Map<string, MatchCounts> {
  const namesOn = (side: readonly RecordedClass[]): Map<string, string> =>
    new Map(side.flatMap((each) => digestsOf(each).map((digest) => [digest, each.name])));
  const nameOfImage = { trained: namesOn(run.trained), heldOut: namesOn(run.heldOut) };
  const countsByLabel = new Map<string, MatchCounts>();
  for (const { label, digest } of sightings) {
    const found = (['trained', 'heldOut'] as const).flatMap((side) => {
      const name = nameOfImage[side].get(digest?.slice(0, HASH_DIGITS) ?? '');
      return name === undefined ? [] : [{ side, name }];
    });
    // An image that the run had on both sides counts for the side on which its class had this name.
    const own = found.filter(({ name }) => name === nameOfLabel.get(label));
    for (const { side, name } of own.length > 0 ? own : found) {
      const counts = countsByLabel.get(label) ?? { trained: 0, heldOut: 0, names: new Set() };
      countsByLabel.set(label, counts);
      counts[side]++;
      counts.names.add(name);
    }
  }
  return countsByLabel;
}

function digestsOf({ images }: RecordedClass): string[] {
  return images.match(new RegExp(`.{${HASH_DIGITS}}`, 'g')) ?? [];
}
