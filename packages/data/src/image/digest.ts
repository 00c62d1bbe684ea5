import { createHash } from 'node:crypto';
import { isInstance } from '@circlet/common/internal/realms';
import { throwIfStorageFault } from '../core/disk-faults.ts';
import type { Images } from '../core/image-dataset.ts';
import { readsOf, skipOf } from '../core/read-or-skip.ts';
import type { StoredImage } from '../formats/prepared/record.ts';
import { type Known, warnOfUnknown } from '../known-options.ts';
import { storedReader } from './read-stored.ts';

/** This many images are read at once, so that the waits for a disk or a network overlap. */
const CONCURRENT_READS = 16;

/** The parts of a location that select or turn what the model sees of an image. */
export interface ImageRegion {
  readonly quarterTurns?: number | undefined;
  readonly landmarks?: readonly number[] | undefined;
  readonly box?: readonly number[] | undefined;
}

/**
 * Identifies an image by its content and its crop, in 32 hex digits. For a whole file they are the first digits that
 * `sha256sum` prints, whatever its name and whichever archive or prepared set holds it.
 */
export function imageDigest(image: Uint8Array | StoredImage, region: ImageRegion = {}): string {
  const hash = createHash('sha256');
  if (isInstance(image, Uint8Array)) hash.update(image);
  else if (image.kind === 'encoded') hash.update(image.bytes);
  else hash.update(image.pixels.values).update(`\0${image.pixels.height} ${image.pixels.width}`);
  const { landmarks, box, quarterTurns } = region;
  if ((landmarks ?? box ?? quarterTurns) !== undefined) hash.update(JSON.stringify({ landmarks, box, quarterTurns }));
  return hash.digest().toString('hex', 0, 16);
}

export interface DigestOptions {
  /** The indices of the images to read. The default is all. */
  readonly items?: ArrayLike<number> | undefined;
  readonly signal?: AbortSignal | undefined;
  /** Receives the number of images that have been read. */
  readonly onProgress?: ((numDone: number) => void) | undefined;
}

/**
 * Returns the {@link imageDigest} of each image, or null for an unreadable or damaged one. It reads every byte, since a name,
 * a size and a modification time all survive a replacement, but it decodes nothing.
 *
 * @throws DiskFaultError, DataStorageError
 */
export async function imageDigests(dataset: Images, options: DigestOptions = {}): Promise<(string | null)[]> {
  const digests: (string | null)[] = [];
  await contentDigest(dataset, options, (digest) => digests.push(digest));
  if (readsOf(dataset).lastSkip() === undefined) return digests;
  // A skipped image may have returned during the pass.
  for (const [position, digest] of digests.entries()) {
    const item = options.items?.[position] ?? position;
    if (digest !== null || skipOf(dataset, item) === undefined) continue;
    await contentDigest(dataset, { items: [item] }, (again) => (digests[position] = again));
  }
  return digests;
}

/** Returns the {@link contentDigest}, or nothing if a fault of the disk has left an image out of it. */
export async function maybeContentDigest(dataset: Images, options: DigestOptions): Promise<string | undefined> {
  const before = readsOf(dataset).lastSkip();
  const digest = await contentDigest(dataset, options);
  return readsOf(dataset).lastSkip() === before ? digest : undefined;
}

/** Returns the {@link contentDigest} of images whose {@link imageDigests} are known. */
export function combineDigests(digests: readonly (string | null)[]): string {
  const hash = createHash('sha256');
  for (const digest of digests) hash.update(`${digest ?? ''}\n`);
  return hash.digest().toString('hex', 0, 16);
}

/**
 * Returns one hash for a whole data set: that of its {@link imageDigests} in order, computed in constant memory. Names
 * and labels are not included, since they are in the data set's `fingerprint`.
 *
 * @param onDigest Receives each image's digest, in order.
 * @throws DiskFaultError, DataStorageError
 */
export async function contentDigest(
  dataset: Images,
  options: DigestOptions = {},
  onDigest?: (digest: string | null) => void,
): Promise<string> {
  warnOfUnknown('contentDigest', options, {
    items: true,
    signal: true,
    onProgress: true,
  } satisfies Known<DigestOptions>);
  const { items, signal, onProgress } = options;
  const numImages = items?.length ?? dataset.items.length;
  const hash = createHash('sha256');
  using reader = storedReader({ images: dataset });
  const digestAt = async (position: number): Promise<string | null> => {
    const location = dataset.locate(items?.[position] ?? position);
    try {
      return imageDigest(await reader.stored(location), location);
    } catch (error) {
      throwIfStorageFault(error);
      return null;
    }
  };
  let lastYieldMs = performance.now();
  for (let begin = 0; begin < numImages; begin += CONCURRENT_READS) {
    const length = Math.min(CONCURRENT_READS, numImages - begin);
    const digests = await Promise.all(Array.from({ length }, (_, offset) => digestAt(begin + offset)));
    hash.update(`${digests.join('\n')}\n`); // `join` writes null as '', as `combineDigests` does.
    for (const digest of digests) onDigest?.(digest);
    if (performance.now() - lastYieldMs < 100) continue;
    // Images that are in memory never wait, and would starve signals and heartbeats.
    await new Promise(setImmediate);
    signal?.throwIfAborted();
    onProgress?.(begin + length);
    lastYieldMs = performance.now();
  }
  return hash.digest().toString('hex', 0, 16);
}
