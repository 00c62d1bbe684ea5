// Finds which classes of a data set a model has seen. The model's training record lists the classes that each run
// trained or held out. Each has a `name`, which is stored as a hash, and the digests of some images.
//
// Images decide first, because folders get renamed: `fruit-7` is trained if it holds images that were trained as
// `kiwi`. A class without any recorded image is compared by its name.
import type { DecodingOptions } from '../copies/fingerprints.ts';
import type { ImageDataset } from '../core/image-dataset.ts';
import { digestsOf, findSightings, shortDigests, type Sighting } from './sightings.ts';
import {
  HASH_DIGITS,
  hashOfName,
  nameKeys,
  type RecordedClass,
  type RecordedRun,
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

/** Finds the classes of a data set that a model's runs trained or held out. */
export async function findOverlap(
  record: TrainingRecord,
  dataset: ImageDataset,
  options: DecodingOptions = {},
): Promise<Overlap> {
  if (record.runs.length === 0) return overlapOf(record, [], []);
  return overlapOf(record, dataset.classes, await findSightings(record, dataset, options));
}

/** Compares classes with a record, given `sightings`: the label and digest of some of their images. */
export function overlapOf(record: TrainingRecord, classes: readonly string[], sightings: readonly Sighting[]): Overlap {
  const named = nameKeys(classes).map((key, index) => ({
    label: classes[index] as string,
    nameHash: hashOfName(key),
    isGeneric: key.length <= 2 || /\d/.test(key),
  }));
  const [trained, heldOut, namesakes] = [new Set<string>(), new Set<string>(), new Set<string>()];
  for (const run of record.runs) {
    const overlap = overlapWithRun(run, named, sightings);
    for (const label of overlap.trained) trained.add(label);
    for (const label of overlap.heldOut) heldOut.add(label);
    for (const label of overlap.namesakes) namesakes.add(label);
  }
  const untrained = (labels: ReadonlySet<string>) => new Set([...labels].filter((label) => !trained.has(label)));
  return { trained, heldOut: untrained(heldOut), namesakes: untrained(namesakes) };
}

interface NamedClass {
  readonly label: string;
  readonly nameHash: string;
  /** Whether the name is one like `0`, `c01` or `a`, which unrelated data sets often share. */
  readonly isGeneric: boolean;
}

function overlapWithRun(run: RecordedRun, classes: readonly NamedClass[], sightings: readonly Sighting[]): Overlap {
  const countsByLabel = countMatches(run, classes, sightings);
  const numMatched = countsByLabel.size;
  const keptItsName = ({ label, nameHash }: NamedClass): boolean =>
    countsByLabel.get(label)?.nameHashes.has(nameHash) === true;
  // If at least half of the classes that match by image also match by name, the classes have not been renumbered.
  const trustsGenericNames = numMatched > 0 && classes.filter(keptItsName).length >= numMatched / 2;
  const trainedNames = new Set(run.trained.map(({ name }) => name));
  const heldOutNames = new Set(run.heldOut.map(({ name }) => name));

  const [trained, heldOut, namesakes] = [new Set<string>(), new Set<string>(), new Set<string>()];
  for (const { label, nameHash, isGeneric } of classes) {
    const counts = countsByLabel.get(label);
    if (counts !== undefined) {
      // One stray copy of a trained image does not outweigh the images that a run held out.
      if (counts.trained >= 2 || counts.trained >= counts.heldOut) trained.add(label);
      else heldOut.add(label);
    } else if (!isGeneric || trustsGenericNames) {
      if (trainedNames.has(nameHash)) trained.add(label);
      else if (heldOutNames.has(nameHash)) heldOut.add(label);
    } else if (numMatched === 0 && trainedNames.has(nameHash)) namesakes.add(label);
  }
  return { trained, heldOut, namesakes };
}

/** How many images of a class a run trained and held out, and under which class names. */
interface MatchCounts {
  trained: number;
  heldOut: number;
  readonly nameHashes: Set<string>;
}

/** Returns the counts by label. A class that shares no image with the run has no entry. */
function countMatches(
  run: RecordedRun,
  classes: readonly NamedClass[],
  sightings: readonly Sighting[],
): Map<string, MatchCounts> {
  const nameOfLabel = new Map(classes.map(({ label, nameHash }) => [label, nameHash]));
  const namesByDigest = (side: readonly RecordedClass[]): Map<string, string> =>
    new Map(side.flatMap((each) => digestsOf(each).map((digest) => [digest, each.name])));
  const nameOfImage = { trained: namesByDigest(run.trained), heldOut: namesByDigest(run.heldOut) };
  const countsByLabel = new Map<string, MatchCounts>();
  for (const { label, digest } of sightings) {
    const found = (['trained', 'heldOut'] as const).flatMap((side) => {
      const name = nameOfImage[side].get(digest?.slice(0, HASH_DIGITS) ?? '');
      return name === undefined ? [] : [{ side, name }];
    });
    // If the run both trained and held out this image, the entry with the same class name wins.
    const sameName = found.filter(({ name }) => name === nameOfLabel.get(label));
    for (const { side, name } of sameName.length > 0 ? sameName : found) {
      const counts = countsByLabel.get(label) ?? { trained: 0, heldOut: 0, nameHashes: new Set() };
      countsByLabel.set(label, counts);
      counts[side]++;
      counts.nameHashes.add(name);
    }
  }
  return countsByLabel;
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
