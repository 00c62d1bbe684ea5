import { statSync } from 'node:fs';
import { hostname } from 'node:os';
import { resolve } from 'node:path';
import type { Group } from '@circlet/collective';
import { isOnNetworkDisk } from '@circlet/common/system';
import { combineDigests, type ImageDataset, imageDigests } from '@circlet/data';
import { retryRead, skipOf } from '@circlet/data/internal';

// A checkpoint stores a hash of the images, so that a resumed run notices if they have changed. Each host may have its
// own copy of them on a local disk, so the copies must be equal too.
//
// One copy is the reference. Its ranks divide its images, and all-gather their digests. The ranks of each other copy
// divide theirs in the same way, and compare. With ranks 0 and 1 on host A and rank 2 on host B, the first two read half
// of A's images each, rank 2 reads all of B's, and only A's digests travel.

/** At most this many images of a copy are read. A larger data set is sampled evenly. */
const MAX_HASHED_IMAGES = 100_000;

export interface HashOptions {
  /** All ranks of this group must make the call. Without one, this process reads all the images. */
  readonly group?: Pick<Group, 'rank' | 'size' | 'allGather'>;
  /** The hash and the copies that an earlier group has agreed on. One of them is read again only to compare a new copy. */
  readonly checked?: { readonly hash: string; readonly copies: readonly string[] } | undefined;
  readonly signal?: AbortSignal;
  /** Receives the fraction of its images that this rank has read. */
  readonly onShare?: (share: number) => void;
  readonly warn?: (text: string) => void;
}

/** One rank's result of comparing the copies of the data. */
export interface ContentCheck {
  /** The ranks that read the same files have the same ID. */
  readonly copy: string;
  /**
   * The hash of the reference. It is empty for the output of `circlet prepare`, whose fingerprint covers the images, for
   * a plugin's data set, and if a fault of the disk has kept an image from being hashed.
   */
  readonly hash: string;
  readonly isReference: boolean;
  /** Whether all copies are equal. */
  readonly isSame: boolean;
  /** Whether this rank's copy is the one with the first difference. */
  readonly differs: boolean;
  /** This copy's image at the position of the first difference. It is empty if there is none. */
  readonly differingImage: string;
}

/** A digest has 32 hex digits. Null means that there is none, as for a damaged image. */
type Digest = string | null;
/** This stands for the digest of an image that the disk has withheld. It may equal any other. */
const UNREAD = '0'.repeat(32);

/** The ID of each rank's copy, and what the group does with this rank's. */
interface Copies {
  readonly ids: readonly string[];
  readonly own: string;
  readonly reference: string;
  readonly isRead: boolean;
}

/**
 * Hashes the images' bytes and crops, and compares the ranks' copies. The hash does not depend on the number of ranks.
 *
 * @throws DiskFaultError, DataStorageError, and the errors of a collective op
 */
export async function checkContent(datasets: readonly ImageDataset[], options: HashOptions): Promise<ContentCheck> {
  const { checked } = options;
  const own = await retryRead((datasets[0] as ImageDataset).locate(0).path, () => copyIdOf(datasets));
  const counts = new Array<number>(options.group?.size ?? 1).fill(1);
  const ids = (await gatherDigests('data hash', [own], counts, options)) as string[];
  const checkedIds = new Set(checked?.copies);
  const reference = ids.find((id) => checkedIds.has(id)) ?? (ids[0] as string);
  const knownHash = checkedIds.has(reference) ? checked?.hash : undefined;
  const same = { copy: own, isReference: own === reference, isSame: true, differs: false, differingImage: '' };
  if (knownHash !== undefined && ids.every((id) => checkedIds.has(id))) return { ...same, hash: knownHash };

  const copies = { ids, own, reference, isRead: own === reference || !checkedIds.has(own) };
  const results: Comparison[] = [];
  for (const dataset of datasets) results.push(await compareCopies(dataset, copies, options));
  const hashes = results.map((result) => result.hash);
  const isKnown = !hashes.includes(null);
  if (!isKnown && (options.group?.rank ?? 0) === 0)
    options.warn?.(
      'An image cannot be read, so this job cannot tell whether any image has changed since a checkpoint.',
    );
  const hash = knownHash ?? (isKnown ? hashes.join('+') : '');
  const difference = results.find((result) => result.difference !== null)?.difference ?? null;
  if (difference === null) return { ...same, hash };
  return { ...same, hash, isSame: false, differs: difference.copy === own, differingImage: difference.image };
}

interface Comparison {
  /** This is null if an image of the reference is unread. */
  readonly hash: string | null;
  /** The copy with the first difference, and this rank's image at that position. */
  readonly difference: { readonly copy: string; readonly image: string } | null;
}

const NO_DIFFERENCE = 2 ** 31 - 1;

async function compareCopies(dataset: ImageDataset, copies: Copies, options: HashOptions): Promise<Comparison> {
  const { ids, own, reference, isRead } = copies;
  const { kind } = dataset.locate(0);
  const numOwn = kind === 'prepared' || kind === 'plugin' ? 0 : dataset.items.length;
  // Every rank samples the reference's positions, even if its copy has fewer or more images.
  const numImages = (await gatherIntegers('image counts', numOwn, options))[ids.indexOf(reference)] as number;
  if (numImages === 0) return { hash: '', difference: null };
  const numHashed = Math.min(MAX_HASHED_IMAGES, numImages);
  const parts = partsOf(ids, numHashed);
  const { begin, length } = parts[options.group?.rank ?? 0] as Part;
  const items = Int32Array.from({ length: isRead ? length : 0 }, (_, offset) =>
    Math.floor(((begin + offset) * numImages) / numHashed),
  );
  const digests = await digestItems(
    dataset,
    items.filter((item) => item < numOwn),
    options,
  );

  const counts = parts.map((part, rank) => (ids[rank] === reference ? part.length : 0));
  const expected = await gatherDigests('image digests', own === reference ? digests : [], counts, options);
  // A missing image has no digest at all, so it differs from a damaged one too.
  const differing = items.find((_, offset) => {
    const [found, wanted] = [digests[offset], expected[begin + offset]];
    return found !== wanted && found !== UNREAD && wanted !== UNREAD;
  });
  const ownFirst = numOwn === 0 ? NO_DIFFERENCE : (differing ?? (numOwn > numImages ? numImages : NO_DIFFERENCE));
  const firsts = await gatherIntegers('image differences', ownFirst, options);
  const first = firsts.reduce((a, b) => Math.min(a, b));
  const difference = { copy: ids[firsts.indexOf(first)] as string, image: dataset.items.at(first)?.id ?? '' };
  const hash = expected.includes(UNREAD) ? null : combineDigests(expected);
  return { hash, difference: first === NO_DIFFERENCE ? null : difference };
}

interface Part {
  readonly begin: number;
  readonly length: number;
}

/** Divides the sampled images of each copy evenly among the ranks that read it, and returns each rank's range. */
function partsOf(ids: readonly string[], numHashed: number): Part[] {
  const numReaders = new Map<string, number>();
  const places = ids.map((id) => {
    const place = numReaders.get(id) ?? 0;
    numReaders.set(id, place + 1);
    return place;
  });
  return ids.map((id, rank) => {
    const boundary = (place: number): number => Math.floor((place * numHashed) / (numReaders.get(id) as number));
    const begin = boundary(places[rank] as number);
    return { begin, length: boundary((places[rank] as number) + 1) - begin };
  });
}

async function digestItems(
  dataset: ImageDataset,
  items: Int32Array,
  { signal, onShare }: HashOptions,
): Promise<Digest[]> {
  const onProgress = (numDone: number): void => onShare?.(numDone / items.length);
  const digests = await imageDigests(dataset, { items, signal, onProgress });
  return digests.map((digest, at) => digest ?? (skipOf(dataset, items[at] as number) ? UNREAD : null));
}

/** Returns a digest that is equal on the ranks that read the same files. */
function copyIdOf(datasets: readonly ImageDataset[]): string {
  return combineDigests(
    datasets.flatMap((dataset) => {
      const first = dataset.locate(0);
      if (first.kind === 'prepared' || first.kind === 'plugin') return dataset.fingerprint;
      // Containers with one host name may mount different folders at one path, which the inode tells apart.
      const inode = statSync(first.path, { throwIfNoEntry: false })?.ino;
      return [dataset.fingerprint, isOnNetworkDisk(first.path) ? '' : hostname(), resolve(first.path), String(inode)];
    }),
  );
}

async function gatherIntegers(name: string, own: number, { group, signal }: HashOptions): Promise<number[]> {
  if (group === undefined || group.size === 1) return [own];
  const counts = new Array<number>(group.size).fill(1);
  return [...(await group.allGather(Int32Array.of(own), counts, { name, ...(signal && { signal }) }))];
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
