// When `embed` runs again, its earlier output is a cache. The key of a row is its image's digest, a hash of the content
// and the crop. So if a.jpg was renamed to b.jpg and c.jpg is new, b.jpg reuses its row and only c.jpg is embedded.
// An item is an image's index in the current data set. Identical images share the row of the first such item.
import { closeSync, existsSync, openSync, readdirSync, readSync } from 'node:fs';
import { join } from 'node:path';
import { crc32 } from 'node:zlib';
import { formatCount, WorkerUsageError } from '@circlet/common';
import type { ImageDataset } from '@circlet/data';
import { EmbeddingsDamagedError } from '../errors.ts';
import {
  describeSettingsChange,
  type EmbeddingFiles,
  type EmbeddingsAbout,
  type EmbeddingSettings,
  fieldsOf,
  needsNoWork,
  isUpToDate,
  whyRowsAreStale,
} from './about.ts';
import { embeddedItem } from './embed-images.ts';
import { alreadyHolds, checksumsOf, PARTS, SET_ASIDE, settleOutput } from './finished.ts';
import { jsonLines, placedJsonLines } from './json-lines.ts';
import { LAYOUTS } from './layout.ts';
import { readProgress } from './saved-progress.ts';

/** A data set with the `imageDigest` of each image. An image that cannot be read has none. */
export interface DigestedImages {
  readonly dataset: ImageDataset;
  readonly digestAt: (item: number) => string | undefined;
}

/** The numbers of images that have changed since a file was written. An image in another folder counts as renamed. */
export type Changes = Record<'added' | 'removed' | 'replaced' | 'renamed' | 'relabelled', number>;

/** The rows that earlier calls have left for the current images. */
export interface EarlierRows extends Disposable {
  /** It is null unless a finished file is updated. */
  readonly changes: Changes | null;
  /** Why no row of the finished file is reused, or null. */
  readonly whyNotReused: string | null;
  has(item: number): boolean;
  read(item: number): ArrayLike<number>;
}

/** Returns the first item with a key, such as a digest, or -1 as `indexOf` does. */
type FindItem = (key: unknown) => number;

/** The file `items` names each row's image. It is null if the embeddings are JSON lines, which name their images. */
type RowFiles = Pick<EmbeddingFiles, 'embeddings' | 'items'> & { readonly numRows: number };

/**
 * Finds the reusable rows. They come from the finished output of an earlier call, and from the partial outputs of
 * interrupted calls, which were set aside because their images changed.
 *
 * @param formerHash - The hash by which files of older versions name the same model.
 * @throws WorkerUsageError if the output was edited, or is that of other images; and as `settleOutput`
 */
export async function earlierRows(
  files: EmbeddingFiles,
  settings: EmbeddingSettings,
  images: DigestedImages,
  formerHash?: string,
): Promise<EarlierRows> {
  const finished = await outputToUpdate(files, settings, formerHash);
  // Another precision or decoder makes all rows stale, even those of unchanged images.
  const whyNotReused = finished === null ? null : whyRowsAreStale(finished, settings);
  const sources = setAsideRows(files, settings);
  // A first call has nothing to reuse, so its lookup tables stay empty.
  const numIndexed = finished === null && sources.length === 0 ? 0 : images.dataset.items.length;
  const firstWithDigest = indexBy(numIndexed, images.digestAt);

  let changes: Changes | null = null;
  if (finished !== null) {
    const listsDigests = finished.checksums !== undefined; // Older versions wrote neither checksums nor digests.
    // An output that is up to date gets here only to retry its unreadable images, and has no changes to count.
    if (listsDigests && !isUpToDate(finished, settings)) changes = await changesSince(files, images, firstWithDigest);
    assertSameImages(files, finished, settings, changes);
    if (whyNotReused === null) sources.push({ ...files, numRows: finished.rows });
  }

  const rows = await locateRows(sources, settings, numIndexed, firstWithDigest);
  const firstCopyOf = (item: number): number => firstWithDigest(images.digestAt(item));
  return {
    changes,
    whyNotReused,
    has: (item) => sources.length > 0 && rows.has(firstCopyOf(item)),
    read: (item) => rows.read(firstCopyOf(item)),
    [Symbol.dispose]: rows[Symbol.dispose],
  };
}

/**
 * Cleans up after interrupted calls, and returns the metadata of the finished output if that needs an update: its
 * images or settings have changed, or it has unreadable images to retry. Otherwise it returns null.
 */
async function outputToUpdate(
  files: EmbeddingFiles,
  settings: EmbeddingSettings,
  formerHash?: string,
): Promise<EmbeddingsAbout | null> {
  const finished = await settleOutput(files, settings, formerHash);
  if (finished === null) return null;
  if (finished.checksums !== undefined && String(finished.checksums) !== String(await checksumsOf(files))) {
    throw new WorkerUsageError(
      `--output: ${[files.embeddings, files.items].filter((path) => path !== null).join(' or ')} was changed by another program; choose another path, or remove ${files.embeddings}`,
    );
  }
  return needsNoWork(finished, settings) ? null : finished;
}

/** Returns text such as `2 added, 1 removed`. */
export function changesText(changes: Changes): string {
  const named = Object.entries(changes).filter(([, count]) => count > 0);
  return named.map(([name, count]) => `${formatCount(count)} ${name}`).join(', ') || 'no image has changed';
}

/** A folder may move, but another folder must not replace a file's rows because of a mistyped `--output`. */
function assertSameImages(
  files: EmbeddingFiles,
  { data }: EmbeddingsAbout,
  wanted: EmbeddingSettings,
  changes: Changes | null,
): void {
  if (data.path === wanted.data.path) return;
  // The data counts as moved if most of its images are still there or, without that count, if its listing is the same.
  const isMoved =
    changes === null
      ? data.fingerprint === wanted.data.fingerprint
      : 2 * (changes.removed + changes.replaced) < data.images;
  if (!isMoved) throw alreadyHolds(files, `other data (${data.path})`);
}

/** Lists the partial outputs that were set aside because their images changed, and whose rows fit the settings. */
function setAsideRows({ unfinished, items }: EmbeddingFiles, settings: EmbeddingSettings): RowFiles[] {
  const names = existsSync(unfinished) ? readdirSync(unfinished).filter((name) => name.startsWith(SET_ASIDE)) : [];
  return names.flatMap((name) => {
    const folder = join(unfinished, name);
    const [progress, embeddings] = [readProgress({ unfinished: folder }), join(folder, PARTS.embeddings)];
    if (progress === null || !existsSync(embeddings)) return [];
    const stored = progress.settings;
    const fits = describeSettingsChange(stored, settings) === null && whyRowsAreStale(stored, settings) === null;
    return fits ? [{ embeddings, items: items && join(folder, PARTS.items), numRows: progress.rows }] : [];
  });
}

/** Notes where in the files each wanted row lies, and reads it on demand. Its memory is 16 bytes for each image. */
async function locateRows(
  sources: readonly RowFiles[],
  { layout, dimension }: EmbeddingSettings,
  numImages: number,
  firstWithDigest: FindItem,
): Promise<Pick<EarlierRows, 'has' | 'read' | typeof Symbol.dispose>> {
  // For each item, these hold its row's file, byte offset and byte size. An item without a row has the size 0.
  const sourceOf = new Int32Array(numImages);
  const offsets = new Float64Array(numImages);
  const sizes = new Int32Array(numImages);
  const rowBytes = Float32Array.BYTES_PER_ELEMENT * dimension;
  for (const [source, { embeddings, items: listFile, numRows }] of sources.entries()) {
    if (numRows === 0) continue;
    let row = 0;
    for await (const { value, offset, bytes } of placedJsonLines(listFile ?? embeddings)) {
      const item = firstWithDigest(fieldsOf(value)['digest']);
      if (item >= 0) {
        sourceOf[item] = source;
        // Without a separate list file, the line itself holds the embedding. Otherwise rows are raw float32.
        offsets[item] = listFile === null ? offset : LAYOUTS[layout].headerBytes + rowBytes * row;
        sizes[item] = listFile === null ? bytes : rowBytes;
      }
      // A partial output may end in half a line, after its saved rows.
      if (++row === numRows) break;
    }
  }
  const descriptors = sources.map(({ embeddings }) => openSync(embeddings, 'r'));
  return {
    has: (item) => (sizes[item] ?? 0) > 0,
    read(item) {
      const [source, bytes] = [sourceOf[item] as number, new Uint8Array(sizes[item] as number)];
      if (readSync(descriptors[source] as number, bytes, 0, bytes.length, offsets[item] as number) < bytes.length) {
        throw new EmbeddingsDamagedError((sources[source] as RowFiles).embeddings, 'it ends early');
      }
      if (layout !== 'jsonl') return new Float32Array(bytes.buffer);
      return (JSON.parse(Buffer.from(bytes.buffer).toString()) as { embedding: number[] }).embedding;
    },
    // Emptying the list makes a second disposal harmless.
    [Symbol.dispose]: () => descriptors.splice(0).forEach((descriptor) => closeSync(descriptor)),
  };
}

/** Compares an output's images with the current ones. As in Git, a removal and an equal addition are a rename. */
async function changesSince(
  files: EmbeddingFiles,
  { dataset, digestAt }: DigestedImages,
  firstWithDigest: FindItem,
): Promise<Changes> {
  const numImages = dataset.items.length;
  const itemWithId = indexBy(numImages, (item) => dataset.items.at(item)?.id);
  const changes = { added: 0, removed: 0, replaced: 0, renamed: 0, relabelled: 0 };
  const isListed = new Uint8Array(numImages);
  // This counts the removed images by digest. A digest's counter is at the index of its first current item.
  const numRemoved = new Int32Array(numImages);
  for (const list of [files.items ?? files.embeddings, files.broken].filter((path) => existsSync(path))) {
    for await (const line of jsonLines(list)) {
      const { id, digest, class: className } = fieldsOf(line);
      const item = itemWithId(id);
      if (item < 0) {
        changes.removed++;
        const copy = firstWithDigest(digest);
        if (copy >= 0) numRemoved[copy] = (numRemoved[copy] as number) + 1;
        continue;
      }
      isListed[item] = 1;
      if (digest !== digestAt(item)) changes.replaced++;
      else if (className !== undefined && className !== embeddedItem(dataset, item).class) changes.relabelled++;
    }
  }
  // Each image that the output does not list is either renamed or added.
  for (let item = 0; item < numImages; item++) {
    if (isListed[item] === 1) continue;
    const copy = firstWithDigest(digestAt(item));
    const numUnmatched = numRemoved[copy] ?? 0;
    if (numUnmatched > 0) {
      numRemoved[copy] = numUnmatched - 1;
      changes.removed--;
      changes.renamed++;
    } else changes.added++;
  }
  return changes;
}

/** Builds a hash table with linear probing. A `Map` takes ten times its 8 bytes per entry, and ends at 17 million. */
function indexBy(length: number, keyAt: (index: number) => string | undefined): FindItem {
  const slots = new Int32Array(2 * length + 1).fill(-1);
  const slotOf = (key: string): number => {
    let slot = crc32(key) % slots.length;
    while (slots[slot] !== -1 && keyAt(slots[slot] as number) !== key) slot = (slot + 1) % slots.length;
    return slot;
  };
  // The loop runs backwards, so that the first index of a repeated key is written last.
  for (let index = length - 1; index >= 0; index--) {
    const key = keyAt(index);
    if (key !== undefined) slots[slotOf(key)] = index;
  }
  return (key) => (typeof key === 'string' ? (slots[slotOf(key)] as number) : -1);
}
