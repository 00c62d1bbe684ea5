import { statSync } from 'node:fs';
import { formatCount, progressDisplay, type ProgressStream } from '@circlet/common';
import { contentDigest, type ImageDataset, imageDigests } from '@circlet/data';
import type { DigestedImages, EarlierRows } from './earlier-rows.ts';
import { type EmbeddedBlock, embeddedItem } from './embed-images.ts';

/** A data set with each image's digest (content hash) at the time `readMs`. `content` is the hash of all digests. */
export interface ReadImages extends DigestedImages {
  readonly content: string;
  readonly readMs: number;
}

const DIGEST_BYTES = 16;
/** A file system may round a file's times to two seconds, and a file server's clock may differ from this host's. */
const CLOCK_SLACK_MS = 60_000;

/** Reads every image for its digest, and shows the progress. @throws DataStorageError */
export async function readDigests(dataset: ImageDataset, stream: ProgressStream): Promise<ReadImages> {
  const numImages = dataset.items.length;
  const [digests, isReadable] = [Buffer.alloc(DIGEST_BYTES * numImages), new Uint8Array(numImages)];
  const readMs = Date.now();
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

export interface UpdateOptions {
  readonly images: ReadImages;
  readonly earlier: Pick<EarlierRows, 'read'>;
  /** The embeddings of all images from `first` on that `earlier` lacks. */
  readonly computed: AsyncIterable<EmbeddedBlock> | Iterable<EmbeddedBlock>;
  readonly first: number;
  readonly dimension: number;
}

/** A block is a range of consecutive images, with rows [B, D]. Long stretches of reused rows are cut to this size. */
const MAX_BLOCK_IMAGES = 4_096;

/** Merges reused and computed rows into the data set's order, and gives each its image's digest. */
export async function* updatedBlocks(options: UpdateOptions): AsyncGenerator<EmbeddedBlock> {
  const { images, earlier, computed, dimension } = options;
  const { dataset, digestAt } = images;
  let next = options.first;
  /** Yields the images from `next` to the end of a computed block. The rows that it lacks come from `earlier`. */
  async function* mergeUpTo(block: EmbeddedBlock): AsyncGenerator<EmbeddedBlock> {
    const computedRowOf = new Map(block.items.map(({ item }, row) => [item, row]));
    const changed = await changedSinceRead(images, [...computedRowOf.keys()]);
    while (next < block.next) {
      const [begin, end] = [next, Math.min(block.next, next + MAX_BLOCK_IMAGES)];
      const broken = block.broken.filter(({ item }) => item >= begin && item < end);
      const brokenItems = new Set(broken.map(({ item }) => item));
      const kept = Array.from({ length: end - begin }, (_, index) => begin + index).filter(
        (item) => !brokenItems.has(item),
      );
      const rows_BD = new Float32Array(kept.length * dimension);
      kept.forEach((item, index) => {
        const row = computedRowOf.get(item);
        const row_D =
          row === undefined ? earlier.read(item) : block.rows_BD.subarray(row * dimension, (row + 1) * dimension);
        rows_BD.set(row_D, index * dimension);
      });
      next = end;
      yield {
        next,
        items: kept.map((item) => ({
          ...embeddedItem(dataset, item),
          digest: changed.has(item) ? undefined : digestAt(item),
        })),
        rows_BD,
        broken: broken.map((image) => ({ ...image, digest: digestAt(image.item) })),
        // If a computed block is cut into pieces, only the last one reports its count.
        numZero: end === block.next ? block.numZero : 0,
      };
    }
  }
  for await (const block of computed) yield* mergeUpTo(block);
  // An empty block at the end flushes the reused rows after the last computed one.
  yield* mergeUpTo({ next: dataset.items.length, items: [], rows_BD: new Float32Array(), broken: [], numZero: 0 });
}

/** Returns those of the images whose file was replaced after its digest was taken. Their rows must never be reused. */
async function changedSinceRead({ dataset, digestAt, readMs }: ReadImages, items: number[]): Promise<Set<number>> {
  const recent = items.filter((item) => {
    const { kind, path } = dataset.locate(item);
    // Unlike the modification time, the time of the last status change cannot be set back.
    return (
      kind === 'file' && (statSync(path, { throwIfNoEntry: false })?.ctimeMs ?? Infinity) > readMs - CLOCK_SLACK_MS
    );
  });
  const digests = await imageDigests(dataset, { items: recent });
  return new Set(recent.filter((item, index) => digests[index] !== digestAt(item)));
}
