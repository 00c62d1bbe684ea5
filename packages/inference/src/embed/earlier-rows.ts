// An update of an embeddings file reuses the row of every image whose digest (a hash of its content and crop) is
// unchanged, even if the image has moved. An item is an image's index in the current data set, or -1 if it is absent.
import { closeSync, existsSync, openSync, readdirSync, readSync } from 'node:fs';
import { join } from 'node:path';
import { crc32 } from 'node:zlib';
import { formatCount, WorkerUsageError } from '@circlet/common';
import type { ImageDataset } from '@circlet/data';
import { EmbeddingsDamagedError } from '../errors.ts';
import {
  differenceOf,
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
  const outdated = await outputToUpdate(files, settings, formerHash);
  // Another precision or decoder makes all rows stale, even those of unchanged images.
  const whyNotReused = outdated === null ? null : whyRowsAreStale(outdated, settings);
  const sources = setAsideRows(files, settings);
  const isNothingToLookUp = outdated === null && sources.length === 0;
  const numImages = isNothingToLookUp ? 0 : images.dataset.items.length;
  const firstWithDigest = indexBy(numImages, images.digestAt);

  let changes: Changes | null = null;
  if (outdated !== null) {
    const listsDigests = outdated.checksums !== undefined; // Older versions wrote neither checksums nor digests.
    const onlyRetriesUnreadable = isUpToDate(outdated, settings);
    if (listsDigests && !onlyRetriesUnreadable) changes = await changesSince(files, images, firstWithDigest);
    assertSameImages(files, outdated, settings, changes);
    if (whyNotReused === null) sources.push({ ...files, numRows: outdated.rows });
  }

  const rows = await locateRows(sources, settings, numImages, firstWithDigest);
  // Identical images share one row, which is filed under the first of them.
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
    const fits = differenceOf(stored, settings) === null && whyRowsAreStale(stored, settings) === null;
    return fits ? [{ embeddings, items: items && join(folder, PARTS.items), numRows: progress.rows }] : [];
  });
}

/** Notes where in the files each wanted row lies, and reads it on demand. Its memory is 16 bytes for each image. */
async function locateRows(
  sources: readonly RowFiles[],
  { layout, dimension }: EmbeddingSettings,
  numImages: number,
  firstWithDigest: (digest: unknown) => number,
): Promise<Pick<EarlierRows, 'has' | 'read' | typeof Symbol.dispose>> {
  const sourceOf = new Int32Array(numImages);
  const offsets = new Float64Array(numImages);
  const sizes = new Int32Array(numImages);
  const rowBytes = Float32Array.BYTES_PER_ELEMENT * dimension;
  for (const [source, { embeddings, items, numRows }] of sources.entries()) {
    let row = 0;
    // A partial output may end in half a line, after its saved rows.
    for await (const { value, offset, bytes } of numRows === 0 ? [] : placedJsonLines(items ?? embeddings)) {
      const item = firstWithDigest(fieldsOf(value)['digest']);
      if (item >= 0) {
        sourceOf[item] = source;
        // Without a separate list of `items`, the line itself holds the embedding. Otherwise rows are raw float32.
        offsets[item] = items === null ? offset : LAYOUTS[layout].headerBytes + rowBytes * row;
        sizes[item] = items === null ? bytes : rowBytes;
      }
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

/** Compares the images that a finished output lists with the current images. */
async function changesSince(
  files: EmbeddingFiles,
  { dataset, digestAt }: DigestedImages,
  firstWithDigest: (digest: unknown) => number,
): Promise<Changes> {
  const numImages = dataset.items.length;
  const itemWithId = indexBy(numImages, (item) => dataset.items.at(item)?.id);
  const changes = { added: 0, removed: 0, replaced: 0, renamed: 0, relabelled: 0 };
  const isListed = new Uint8Array(numImages);
  // This counts the removed files by content. A new file with the content of a removed one counts as renamed.
  const numRemovedCopies = new Int32Array(numImages);
  for (const list of [files.items ?? files.embeddings, files.broken].filter((path) => existsSync(path))) {
    for await (const line of jsonLines(list)) {
      const { id, digest, class: className } = fieldsOf(line);
      const item = itemWithId(id);
      if (item < 0) {
        changes.removed++;
        const copy = firstWithDigest(digest);
        if (copy >= 0) numRemovedCopies[copy] = (numRemovedCopies[copy] as number) + 1;
        continue;
      }
      isListed[item] = 1;
      if (digest !== digestAt(item)) changes.replaced++;
      else if (className !== undefined && className !== embeddedItem(dataset, item).class) changes.relabelled++;
    }
  }
  isListed.forEach((listed, item) => {
    if (listed === 1) return;
    const copy = firstWithDigest(digestAt(item));
    const numLeft = numRemovedCopies[copy] ?? 0;
    if (numLeft > 0) numRemovedCopies[copy] = numLeft - 1;
    changes[numLeft > 0 ? 'renamed' : 'added']++;
  });
  return { ...changes, removed: changes.removed - changes.renamed };
}

/**
 * Returns a function that finds the first index with a key, or -1. It is a hash table of 8 bytes for each index, because a
 * `Map` takes ten times that and ends at 17 million entries.
 */
function indexBy(length: number, keyAt: (index: number) => string | undefined): (key: unknown) => number {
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
