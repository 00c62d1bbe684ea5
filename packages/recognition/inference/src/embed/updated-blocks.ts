// When `circlet embed` updates a file, an image with a known digest keeps its row. Only the other images go through the
// network. This file merges both kinds of rows into the order of the data set.
//
// An item is an image's index. Rows travel in blocks, and a block's `next` is the first item after it. If only item 2
// of five is new, the computed block {items: [2], next: 3} is filled up to [0, 1, 2], and a last block holds [3, 4].
import { statSync } from 'node:fs';
import { formatCount, progressDisplay, type ProgressStream } from '@circlet/common';
import { timestampMs } from '@circlet/common/internal/clocks';
import { contentDigest, type ImageDataset, imageDigests } from '@circlet/data';
import type { DigestedImages, EarlierRows } from './earlier-rows.ts';
import { type EmbeddedBlock, embeddedItem } from './embed-images.ts';

/** A data set with each image's digest at the time `readMs`. `content` is the hash of all digests. */
export interface ReadImages extends DigestedImages {
  readonly content: string;
  readonly readMs: number;
}

const DIGEST_BYTES = 16;
/** A file system may round a file's times to two seconds, and a file server's clock may differ from this host's. */
const CLOCK_SLACK_MS = 60_000;

export interface UpdateOptions {
  readonly images: ReadImages;
  /** Reads the reusable rows that an earlier call wrote. */
  readonly earlier: Pick<EarlierRows, 'read'>;
  /** The embeddings of all images from `first` on that `earlier` lacks. */
  readonly computed: AsyncIterable<EmbeddedBlock> | Iterable<EmbeddedBlock>;
  readonly first: number;
  readonly dimension: number;
}

/** Long stretches of reused rows are cut into blocks of this size. */
const MAX_BLOCK_IMAGES = 4_096;

/** Yields the rows of all images from `first` on, each with its image's digest. */
export async function* updatedBlocks(options: UpdateOptions): AsyncGenerator<EmbeddedBlock> {
  let { first } = options;
  for await (const block of options.computed) {
    yield* fillGaps(block, first, options);
    first = Math.max(first, block.next);
  }
  // All rows after the last computed block are reused.
  const numImages = options.images.dataset.items.length;
  const emptyBlock = { next: numImages, items: [], rows_BD: new Float32Array(), broken: [], numZero: 0 };
  yield* fillGaps(emptyBlock, first, options);
}

/** Yields the items from `first` to the end of a computed block. The rows that it lacks come from the earlier file. */
async function* fillGaps(block: EmbeddedBlock, first: number, options: UpdateOptions): AsyncGenerator<EmbeddedBlock> {
  const { images, earlier, dimension } = options;
  const { dataset, digestAt } = images;
  const computedRowOf = new Map(block.items.map(({ item }, row) => [item, row]));
  const embeddingOf = (item: number): ArrayLike<number> => {
    const row = computedRowOf.get(item);
    return row === undefined ? earlier.read(item) : block.rows_BD.subarray(row * dimension, (row + 1) * dimension);
  };
  // An image that has changed meanwhile is stored without a digest, so that its row is never reused.
  const changed = await changedSinceRead(images, [...computedRowOf.keys()]);
  const digestToStore = (item: number): string | undefined => (changed.has(item) ? undefined : digestAt(item));

  for (let begin = first; begin < block.next; begin += MAX_BLOCK_IMAGES) {
    const end = Math.min(block.next, begin + MAX_BLOCK_IMAGES);
    const broken = block.broken.filter(({ item }) => item >= begin && item < end);
    const brokenItems = new Set(broken.map(({ item }) => item));
    const allItems = Array.from({ length: end - begin }, (_, offset) => begin + offset);
    const readableItems = allItems.filter((item) => !brokenItems.has(item));
    const rows_BD = new Float32Array(readableItems.length * dimension);
    readableItems.forEach((item, row) => rows_BD.set(embeddingOf(item), row * dimension));
    yield {
      next: end,
      items: readableItems.map((item) => ({ ...embeddedItem(dataset, item), digest: digestToStore(item) })),
      rows_BD,
      broken: broken.map((image) => ({ ...image, digest: digestAt(image.item) })),
      // The block's all-zero embeddings are counted once, in its last piece.
      numZero: end === block.next ? block.numZero : 0,
    };
  }
}

/** Returns those of the images whose file was replaced after its digest was taken. */
async function changedSinceRead({ dataset, digestAt, readMs }: ReadImages, items: number[]): Promise<Set<number>> {
  const recent = items.filter((item) => {
    const { kind, path } = dataset.locate(item);
    return kind === 'file' && changedMsOf(path) > readMs - CLOCK_SLACK_MS;
  });
  const digests = await imageDigests(dataset, { items: recent });
  return new Set(recent.filter((item, index) => digests[index] !== digestAt(item)));
}

/** Unlike the modification time, the time of the last status change cannot be set back. */
function changedMsOf(path: string): number {
  try {
    return statSync(path).ctimeMs;
  } catch {
    return Infinity; // The file is then read again, which waits for its disk.
  }
}

/** Reads every image for its digest, and shows the progress. @throws DataStorageError */
export async function readDigests(dataset: ImageDataset, stream: ProgressStream): Promise<ReadImages> {
  const numImages = dataset.items.length;
  const [digests, isReadable] = [Buffer.alloc(DIGEST_BYTES * numImages), new Uint8Array(numImages)];
  const readMs = timestampMs();
  using display = progressDisplay(stream);
  display.isDue(0); // This starts the throttle's interval, so that a short read shows no progress.
  const onProgress = (numDone: number): void => {
    if (!display.isDue(display.isTerminal ? 200 : 10_000)) return;
    display.show(`reading ${formatCount(numDone)} of ${formatCount(numImages)} images`);
  };
  let next = 0;
  const content = await contentDigest(dataset, { onProgress }, (digest) => {
    if (digest !== null) digests.write(digest, DIGEST_BYTES * next, 'hex');
    isReadable[next++] = digest === null ? 0 : 1;
  });
  const digestAt = (item: number): string | undefined =>
    isReadable[item] === 1 ? digests.toString('hex', DIGEST_BYTES * item, DIGEST_BYTES * (item + 1)) : undefined;
  return { dataset, digestAt, content, readMs };
}
