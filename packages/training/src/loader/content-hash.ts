import { hostname } from 'node:os';
import { resolve } from 'node:path';
import type { Group } from '@circlet/collective';
import { isOnNetworkDisk } from '@circlet/common/system';
import { combineDigests, type ImageDataset, imageDigests } from '@circlet/data';

/** The workers together read at most this many images for a hash. A larger data set is sampled evenly. */
const MAX_HASHED_IMAGES = 100_000;

/** A digest has 32 hex digits. It travels as a byte that says whether there is one, and its 16 bytes. */
const RECORD_BYTES = 17;

export interface HashOptions {
  /** All ranks of this group must make the call. Without one, this process reads all the images. */
  readonly group?: Pick<Group, 'rank' | 'size' | 'allGather'>;
  /** Whether each disk's copy of the data is read in full, as before a resume. The ranks that share one divide it. */
  readonly checksCopies?: boolean;
  readonly signal?: AbortSignal;
  /** Receives the fraction of its images that this rank has read. */
  readonly onShare?: (share: number) => void;
}

export interface ContentHash {
  /** A prepared set has none, since its fingerprint covers its images. Nor has a plugin's, whose reads may be costly. */
  readonly hash?: string;
  /** Whether this rank and the others that share its copy of the data have read all the hashed images from that copy. */
  readonly coversCopy: boolean;
}

/**
 * Hashes the images' bytes and crops. Each rank reads one part of them, and the result does not depend on the number of
 * ranks. A copy is the data set as one disk stores it, so ranks on different hosts may read different copies.
 *
 * 1. The ranks exchange what they know. A hash from an earlier process group is reused, unless a copy must be checked.
 * 2. Each rank digests its part of the images, and the digests are all-gathered.
 * 3. With `checksCopies` and several copies, the ranks of each copy also divide all images among themselves.
 *
 * @param previous - This rank's earlier result.
 * @throws DataStorageError, and the errors of a collective op
 */
export async function contentHash(
  dataset: ImageDataset,
  previous: ContentHash | undefined,
  { group, checksCopies = false, ...withoutGroup }: HashOptions,
): Promise<ContentHash> {
  const { signal, onShare: onProgress } = withoutGroup;
  const { rank = 0, size = 1 } = group ?? {};
  const ranks = Array.from({ length: size }, (_, index) => index);
  const gather = async (name: string, local: (string | null)[], counts: number[]): Promise<(string | null)[]> => {
    if (group === undefined || size === 1) return local;
    const numBytes = counts.map((count) => count * RECORD_BYTES);
    return unpack(await group.allGather(pack(local), numBytes, { name, ...(signal && { signal }) }));
  };
  const first = dataset.locate(0);
  const isHashed = first.kind !== 'prepared' && first.kind !== 'plugin';
  const datasetId = combineDigests([dataset.fingerprint]);
  const copyId = isHashed ? copyIdOf(first.path) : null;
  // Each field travels as a digest or null, so the last one uses `copyId` for true.
  const report = [datasetId, copyId, previous?.hash ?? null, previous?.coversCopy === true ? copyId : null];
  const reports = await gather(
    'data hash',
    report,
    ranks.map(() => report.length),
  );
  const fieldOfAllRanks = (at: number): (string | null)[] =>
    ranks.map((other) => reports[report.length * other + at] ?? null);
  const [datasetIds, copyIds, hashes, coveredCopies] = [
    fieldOfAllRanks(0),
    fieldOfAllRanks(1),
    fieldOfAllRanks(2),
    fieldOfAllRanks(3),
  ];
  if (!isHashed) return { coversCopy: true };
  // The coordinator will refuse ranks whose data differ. Their parts would not fit together, so each is on its own.
  if (datasetIds.some((other) => other !== datasetId)) return await contentHash(dataset, previous, withoutGroup);
  const earlierHash = previous?.hash ?? hashes.find((hash) => hash !== null);
  const mustCheckSomeCopy = checksCopies && coveredCopies.includes(null);
  if (earlierHash !== undefined && !mustCheckSomeCopy) {
    return previous ?? { hash: earlierHash, coversCopy: false };
  }

  const numHashed = Math.min(MAX_HASHED_IMAGES, dataset.items.length);
  const startOfPart = (part: number, numParts: number): number => Math.floor((part * numHashed) / numParts);
  const readPart = (part: number, numParts: number): Promise<(string | null)[]> => {
    const [begin, end] = [startOfPart(part, numParts), startOfPart(part + 1, numParts)];
    // The hashed images are spread evenly over the data set.
    const itemAt = (index: number): number => Math.floor(((begin + index) * dataset.items.length) / numHashed);
    const items = Int32Array.from({ length: end - begin }, (_, index) => itemAt(index));
    return imageDigests(dataset, { items, signal, onProgress: (numDone) => onProgress?.(numDone / items.length) });
  };
  const counts = ranks.map((part) => startOfPart(part + 1, size) - startOfPart(part, size));
  const digests = await gather('image digests', await readPart(rank, size), counts);
  const ranksOfCopy = ranks.filter((other) => copyIds[other] === copyId);
  if (checksCopies && ranksOfCopy.length < size) {
    // If an image of this copy was replaced, the rank that reads it gets another hash than the checkpoint has.
    const part = ranksOfCopy.indexOf(rank);
    const begin = startOfPart(part, ranksOfCopy.length);
    (await readPart(part, ranksOfCopy.length)).forEach((digest, index) => (digests[begin + index] = digest));
  }
  return { hash: combineDigests(digests), coversCopy: checksCopies || ranksOfCopy.length === size };
}

/** Returns a digest that is equal on the ranks that read the same file under this path. */
function copyIdOf(path: string): string {
  return combineDigests([isOnNetworkDisk(path) ? '' : hostname(), resolve(path)]);
}

function pack(digests: readonly (string | null)[]): Uint8Array {
  const bytes = new Uint8Array(digests.length * RECORD_BYTES);
  digests.forEach((digest, index) => {
    if (digest !== null) bytes.set(Buffer.from(`01${digest}`, 'hex'), index * RECORD_BYTES);
  });
  return bytes;
}

function unpack(records: Uint8Array): (string | null)[] {
  const bytes = Buffer.from(records.buffer, records.byteOffset, records.length);
  return Array.from({ length: bytes.length / RECORD_BYTES }, (_, index) => {
    const at = index * RECORD_BYTES;
    return bytes[at] === 0 ? null : bytes.toString('hex', at + 1, at + RECORD_BYTES);
  });
}
