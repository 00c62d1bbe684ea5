import type { Group } from '@circlet/collective';
import { combineDigests, type ImageDataset, imageDigests } from '@circlet/data';

/** The workers together read at most this many images. Those of a larger data set are spread evenly over it. */
const MAX_HASHED_IMAGES = 100_000;

/** A digest has 32 hex digits. It travels as a byte that says whether there is one, and its 16 bytes. */
const RECORD_BYTES = 17;

export interface HashOptions {
  /** All ranks of this group must make the call. Without one, this process reads all the images. */
  readonly group?: Pick<Group, 'rank' | 'size' | 'allGather'>;
  readonly signal?: AbortSignal;
  /** Receives the fraction of its images that this rank has read. */
  readonly onShare?: (share: number) => void;
}

/**
 * Returns the hash of the images' bytes and crops. Each rank reads one part of them, and the result does not depend on
 * the number of ranks. Nothing is read if any rank knows the hash from an earlier group.
 *
 * @param known - This rank's earlier result.
 * @throws DataStorageError, and the errors of a collective op
 */
export async function contentHash(
  dataset: ImageDataset,
  known: string | undefined,
  { group, signal, onShare }: HashOptions,
): Promise<string | undefined> {
  const { rank = 0, size = 1 } = group ?? {};
  const ranks = Array.from({ length: size }, (_, index) => index);
  const gather = async (name: string, local: (string | null)[], counts: number[]): Promise<(string | null)[]> => {
    if (group === undefined || size === 1) return local;
    const numBytes = counts.map((count) => count * RECORD_BYTES);
    return unpack(await group.allGather(pack(local), numBytes, { name, ...(signal && { signal }) }));
  };
  const identity = combineDigests([dataset.fingerprint]);
  const reports = await gather(
    'data hash',
    [identity, known ?? null],
    ranks.map(() => 2),
  );
  // A prepared set needs no hash, since its fingerprint covers its images. A plugin may fetch each image at a cost.
  if (['prepared', 'plugin'].includes(dataset.locate(0).kind)) return undefined;
  // The coordinator will refuse ranks whose data differ. Their parts would not fit together, so each is on its own.
  if (ranks.some((other) => reports[2 * other] !== identity))
    return await contentHash(dataset, known, { ...(signal && { signal }), ...(onShare && { onShare }) });
  const earlier = ranks.map((other) => reports[2 * other + 1]).find((hash) => hash !== null);
  if (earlier !== undefined) return earlier;

  const length = Math.min(MAX_HASHED_IMAGES, dataset.items.length);
  const firstOf = (part: number): number => Math.floor((part * length) / size);
  const counts = ranks.map((part) => firstOf(part + 1) - firstOf(part));
  const itemAt = (index: number): number => Math.floor(((firstOf(rank) + index) * dataset.items.length) / length);
  const items = Int32Array.from({ length: counts[rank] as number }, (_, index) => itemAt(index));
  const onProgress = (numDone: number): void => onShare?.(numDone / items.length);
  const local = await imageDigests(dataset, { items, signal, onProgress });
  return combineDigests(await gather('image digests', local, counts));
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
