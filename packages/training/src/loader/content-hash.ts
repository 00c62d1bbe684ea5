import { hostname } from 'node:os';
import { resolve } from 'node:path';
import type { Group } from '@circlet/collective';
import { isOnNetworkDisk } from '@circlet/common/system';
import { combineDigests, type ImageDataset, imageDigests } from '@circlet/data';

// A checkpoint stores a hash of the images, so that a resumed run notices if they have changed. The ranks share the
// reading: of four ranks, each digests a quarter of the images, and they all-gather the digests.
//
// Each host may have its own copy of the data set on a local disk. With ranks 0 and 1 on host A, nobody reads the
// second half of A's copy, so a changed image there would be missed. Before a resume (`checksCopies`), a second pass
// therefore has ranks 0 and 1 read half of A's copy each. The rank that reads a changed image gets a different hash.

/** The workers together read at most this many images for a hash. A larger data set is sampled evenly. */
const MAX_HASHED_IMAGES = 100_000;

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
  /** It is absent for the output of `circlet prepare`, which is already hashed, and for a plugin's data set. */
  readonly hash?: string;
  /** Whether this rank's copy of the data has been read in full, so that it needs no second pass. */
  readonly coversCopy: boolean;
}

/** A digest has 32 hex digits. Null means that there is none, as for an unreadable image. */
type Digest = string | null;

/** Each rank tells the others which data it reads, and its earlier result. */
interface RankReport {
  readonly datasetId: Digest;
  readonly copyId: Digest;
  readonly hash: Digest;
  readonly coversCopy: boolean;
}

/**
 * Hashes the images' bytes and crops. The result does not depend on the number of ranks.
 *
 * @param previous - This rank's result in an earlier process group. It is reused, unless a copy must be checked.
 * @throws DataStorageError, and the errors of a collective op
 */
export async function contentHash(
  dataset: ImageDataset,
  previous: ContentHash | undefined,
  options: HashOptions,
): Promise<ContentHash> {
  const { group, checksCopies = false, ...withoutGroup } = options;
  const { rank = 0, size = 1 } = group ?? {};
  const firstImage = dataset.locate(0);
  const isHashed = firstImage.kind !== 'prepared' && firstImage.kind !== 'plugin';
  const own: RankReport = {
    datasetId: combineDigests([dataset.fingerprint]),
    copyId: isHashed ? copyIdOf(firstImage.path) : null,
    hash: previous?.hash ?? null,
    coversCopy: previous?.coversCopy === true,
  };
  // The all-gather comes before any return, because the other ranks wait in it.
  const reports = await gatherReports(own, size, options);
  if (!isHashed) return { coversCopy: true };

  // Ranks with different data sets cannot share the work, so each hashes alone. The coordinator will refuse them.
  const isSameDataset = reports.every(({ datasetId }) => datasetId === own.datasetId);
  if (!isSameDataset) return await contentHash(dataset, previous, withoutGroup);

  // After a worker has joined or left, some rank usually knows the hash already.
  const earlierHash = own.hash ?? reports.map(({ hash }) => hash).find((hash) => hash !== null);
  const mustReadAgain = checksCopies && reports.some(({ coversCopy }) => !coversCopy);
  if (earlierHash !== undefined && !mustReadAgain) return previous ?? { hash: earlierHash, coversCopy: false };

  const numHashed = Math.min(MAX_HASHED_IMAGES, dataset.items.length);
  const counts = reports.map((_, other) => partOf(numHashed, other, size).length);
  const ownDigests = await digestPart(dataset, partOf(numHashed, rank, size), options);
  const digests = await gatherDigests('image digests', ownDigests, counts, options);

  const ranksOfCopy = [...reports.keys()].filter((other) => reports[other]?.copyId === own.copyId);
  const allShareOneCopy = ranksOfCopy.length === size;
  if (checksCopies && !allShareOneCopy) {
    // This is the second pass. If the copies are equal, overwriting the gathered digests changes nothing.
    const part = partOf(numHashed, ranksOfCopy.indexOf(rank), ranksOfCopy.length);
    const copyDigests = await digestPart(dataset, part, options);
    copyDigests.forEach((digest, index) => (digests[part.begin + index] = digest));
  }
  return { hash: combineDigests(digests), coversCopy: checksCopies || allShareOneCopy };
}

type Part = ReturnType<typeof partOf>;

/** Divides the `numHashed` images that the hash covers into equal ranges, and returns one of them. */
function partOf(numHashed: number, part: number, parts: number): { begin: number; length: number; numHashed: number } {
  const begin = Math.floor((part * numHashed) / parts);
  const end = Math.floor(((part + 1) * numHashed) / parts);
  return { begin, length: end - begin, numHashed };
}

function digestPart(dataset: ImageDataset, part: Part, { signal, onShare }: HashOptions): Promise<Digest[]> {
  // The hashed images are spread evenly over the data set.
  const itemAt = (index: number): number => Math.floor((index * dataset.items.length) / part.numHashed);
  const items = Int32Array.from({ length: part.length }, (_, offset) => itemAt(part.begin + offset));
  return imageDigests(dataset, { items, signal, onProgress: (numDone) => onShare?.(numDone / items.length) });
}

/** Returns a digest that is equal on the ranks that read the same file under this path. */
function copyIdOf(path: string): string {
  return combineDigests([isOnNetworkDisk(path) ? '' : hostname(), resolve(path)]);
}

/** Returns every rank's report. A report travels as four digests, of which the last is null unless `coversCopy`. */
async function gatherReports(own: RankReport, numRanks: number, options: HashOptions): Promise<RankReport[]> {
  const fields = [own.datasetId, own.copyId, own.hash, own.coversCopy ? own.copyId : null];
  const counts = new Array<number>(numRanks).fill(fields.length);
  const gathered = await gatherDigests('data hash', fields, counts, options);
  return counts.map((count, rank) => {
    const rankFields = gathered.slice(rank * count, (rank + 1) * count);
    const [datasetId = null, copyId = null, hash = null, checkedCopyId = null] = rankFields;
    return { datasetId, copyId, hash, coversCopy: checkedCopyId !== null };
  });
}

/** A digest travels as a byte that says whether there is one, and its 16 bytes. */
const RECORD_BYTES = 17;

/** Concatenates the digests of all ranks. Rank r contributes `counts[r]` of them. */
async function gatherDigests(name: string, own: Digest[], counts: number[], options: HashOptions): Promise<Digest[]> {
  const { group, signal } = options;
  if (group === undefined || group.size === 1) return own;
  const numBytes = counts.map((count) => count * RECORD_BYTES);
  return unpack(await group.allGather(pack(own), numBytes, { name, ...(signal && { signal }) }));
}

function pack(digests: readonly Digest[]): Uint8Array {
  const bytes = new Uint8Array(digests.length * RECORD_BYTES);
  digests.forEach((digest, index) => {
    if (digest !== null) bytes.set(Buffer.from(`01${digest}`, 'hex'), index * RECORD_BYTES);
  });
  return bytes;
}

function unpack(records: Uint8Array): Digest[] {
  const bytes = Buffer.from(records.buffer, records.byteOffset, records.length);
  return Array.from({ length: bytes.length / RECORD_BYTES }, (_, index) => {
    const at = index * RECORD_BYTES;
    return bytes[at] === 0 ? null : bytes.toString('hex', at + 1, at + RECORD_BYTES);
  });
}
