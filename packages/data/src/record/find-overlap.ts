// This file compares a data set with a training record. Content decides first, because folders get renamed and
// renumbered, and names decide for the classes of which no recorded image is left.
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
  /** These have the name of a trained class, such as `17`, in data that has no image in common with its data. */
  readonly namesakes: ReadonlySet<string>;
}

/** An image of the class `label` has this digest. */
export interface Sighting {
  readonly label: string;
  readonly digest?: string | null | undefined;
}

/** At most this many images are decoded in search of resized copies. */
const MAX_DECODED = 10_000;

/** Finds the classes of a data set that a model was trained on. It reads one image of such a class, and all of the others. */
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
  const known = new Set(recorded.flatMap(digestsOf));
  const within = (begin: number, end: number): DecodingOptions => ({
    ...options,
    onShare: (share) => options.onShare?.(begin + share * (end - begin)),
  });
  const sightIn = async (wanted: readonly number[], stage: DecodingOptions): Promise<Sighting[]> =>
    (await shortDigests(dataset, wanted, stage)).flatMap((digest, at) =>
      known.has(digest) ? [{ label: labelOf(wanted[at] as number), digest }] : [],
    );
  const itemsWhere = (isWanted: (index: number) => boolean, begin = 0, end?: number): number[] =>
    classes.flatMap((_, index) => (isWanted(index) ? [...itemsOfClass(byClass, index).subarray(begin, end)] : []));

  const names = nameKeys(classes).map(hashOfName);
  const hashOfLabel = new Map(classes.map((label, index) => [label, names[index] as string]));
  const trainedImages = new Set(
    record.runs.flatMap(({ trained }) =>
      trained.flatMap((each) => digestsOf(each).map((digest) => each.name + digest)),
    ),
  );
  const firsts = await sightIn(
    itemsWhere(() => true, 0, 1),
    within(0, 0.1),
  );
  const settled = new Set(
    firsts
      .filter(({ label, digest }) => trainedImages.has(`${hashOfLabel.get(label)}${digest}`))
      .map(({ label }) => label),
  );
  const sightings = firsts.concat(
    await sightIn(
      itemsWhere((index) => !settled.has(classes[index] as string), 1),
      within(0.1, 0.6),
    ),
  );

  // Classes without a known file may have been resized or re-encoded.
  const sighted = new Set(sightings.map(({ label }) => label));
  const sightedDigests = new Set(sightings.map(({ digest }) => digest));
  const missing = recorded.filter(
    (each) => each.thumbnail !== undefined && !digestsOf(each).some((digest) => sightedDigests.has(digest)),
  );
  const isUnsighted = (index: number): boolean => !sighted.has(classes[index] as string);
  let candidates = missing.length === 0 ? [] : itemsWhere(isUnsighted);
  if (candidates.length > MAX_DECODED) {
    const missingNames = new Set(missing.map(({ name }) => name));
    candidates = itemsWhere((index) => isUnsighted(index) && missingNames.has(names[index] as string)).slice(
      0,
      MAX_DECODED,
    );
  }
  if (candidates.length === 0) return overlapOf(record, classes, sightings);
  const originals = await matchFingerprints(
    Buffer.concat([
      ...missing.map(({ thumbnail }) => Buffer.concat([Buffer.from(thumbnail as string, 'base64')], FINGERPRINT_BYTES)),
      await thumbnailsOf(
        gatherImages(candidates.length, (at) => [dataset, candidates[at] as number]),
        within(0.6, 1),
      ),
    ]),
  );
  const copies = candidates.map((item, at) => ({
    label: labelOf(item),
    digest: missing[originals[missing.length + at] as number]?.images,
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
    const votes = votesOf(run, sightings, nameOfLabel);
    const numConfirmed = named.filter(({ label, name }) => votes.get(label)?.names.has(name) === true).length;
    const keepsNames = numConfirmed > 0 && 2 * numConfirmed >= votes.size;
    const [trainedNames, heldOutNames] = [run.trained, run.heldOut].map(
      (side) => new Set(side.map(({ name }) => name)),
    );
    for (const { label, name, isWord } of named) {
      const vote = votes.get(label);
      if (vote !== undefined) {
        // One stray copy of a trained image does not outweigh the images that a run held out.
        (vote.trained >= 2 || vote.trained >= vote.heldOut ? trained : heldOut).add(label);
      } else if (trainedNames?.has(name) === true) {
        if (isWord || keepsNames) trained.add(label);
        else if (votes.size === 0) namesakes.add(label);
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
  const known = new Set(record.runs.flatMap(({ trained }) => trained.flatMap(digestsOf)));
  const digests = known.size === 0 ? [] : await shortDigests(dataset, items, options);
  return new Set(digests.flatMap((digest, at) => (known.has(digest) ? (items[at] as number) : [])));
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

/** A class has this many images on each side of a run, where they were in the classes `names`. */
interface Vote {
  trained: number;
  heldOut: number;
  readonly names: Set<string>;
}

function votesOf(
  run: RecordedRun,
  sightings: readonly Sighting[],
  nameOfLabel: ReadonlyMap<string, string>,
): Map<string, Vote> {
  const namesOn = (side: readonly RecordedClass[]): Map<string, string> =>
    new Map(side.flatMap((each) => digestsOf(each).map((digest) => [digest, each.name])));
  const nameOfImage = { trained: namesOn(run.trained), heldOut: namesOn(run.heldOut) };
  const votes = new Map<string, Vote>();
  for (const { label, digest } of sightings) {
    const found = (['trained', 'heldOut'] as const).flatMap((side) => {
      const name = nameOfImage[side].get(digest?.slice(0, HASH_DIGITS) ?? '');
      return name === undefined ? [] : [{ side, name }];
    });
    // An image that the run had on both sides counts for the side on which its class had this name.
    const own = found.filter(({ name }) => name === nameOfLabel.get(label));
    for (const { side, name } of own.length > 0 ? own : found) {
      const vote = votes.get(label) ?? { trained: 0, heldOut: 0, names: new Set() };
      votes.set(label, vote);
      vote[side]++;
      vote.names.add(name);
    }
  }
  return votes;
}

function digestsOf({ images }: RecordedClass): string[] {
  return images.match(new RegExp(`.{${HASH_DIGITS}}`, 'g')) ?? [];
}
