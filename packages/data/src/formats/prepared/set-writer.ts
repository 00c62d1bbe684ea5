// Writes the files of a prepared set, which is the output of `circlet prepare`.
// Each image is appended to a shard file as one record, and an index lists where each record lies. A record's `place`
// is its image's index in the source data set. Two logs list the corrupt images and the duplicates. The manifest is
// written last, and marks the set as complete. After an interruption, the index is rebuilt from the shards.
import { type FileHandle, mkdir, open, readFile, rm, writeFile } from 'node:fs/promises';
import { dirname, join } from 'node:path';
import { writeWhole } from '@circlet/common';
import { sha256OfFile } from '@circlet/common/internal';
import type { Item } from '../../contract.ts';
import { column } from '../../core/columns.ts';
import type { Decoding, ImageDataset } from '../../core/image-dataset.ts';
import { readsOf } from '../../core/read-or-skip.ts';
import { retryScan } from '../../core/retry-read.ts';
import { DataError, PrepareError, PrepareWriteError } from '../../errors.ts';
import { MAX_PREPARED_SHARDS } from '../../limits.ts';
import { findDuplicates } from './duplicates.ts';
import { encodeEntry } from './index-entry.ts';
import { CLASSES, INDEX, type Manifest, MANIFEST, PAIRS, PREPARED_VERSION, type PreparedList } from './manifest.ts';
import { recoverCorruptLog, recoverShards } from './recover.ts';
import { maybeRecordHeader, type RecordHeader } from './record.ts';
import { shardWriter } from './shard-writer.ts';

export const IN_PROGRESS_FILE = 'preparing.json';
export const CORRUPT_LOG = 'broken.jsonl';
const DUPLICATES_LOG = 'duplicates.jsonl';

export interface Preparation extends AsyncDisposable {
  /** This is the manifest if the set was already complete, and null otherwise. */
  readonly finished: Manifest | null;
  /** This is the index of the first item that has not been processed. */
  readonly nextItemIndex: number;
  readonly numBroken: number;
  readonly numDuplicates: number;
  addCorrupt(itemIndex: number, id: string, reason: string): Promise<void>;
  addRecord(record: Buffer): Promise<void>;
  finish(): Promise<Manifest>;
}

/** These settings determine the output, so they must match for a resume. */
export interface Settings {
  /** `fingerprint` is the hash of the source's names and labels, and `content` that of its images and crops. */
  readonly fingerprint: string;
  readonly content: string | undefined;
  /** This says how images are stored, such as `as encoded` or `112×112×3 fill linear`. */
  readonly pixels: string;
  readonly shardBytes: number;
  readonly decoding: Decoding;
  readonly faces?: true;
}

/**
 * Recovers what the folder's shards already hold, and returns a writer that appends to them.
 * @param opened Receives each file as it is opened, so that the caller can close them if the recovery fails.
 * @param endItemIndex The records from this item on are discarded.
 */
export async function openSetWriter(
  folder: string,
  dataset: ImageDataset,
  settings: Settings,
  opened: AsyncDisposable[],
  endItemIndex: number,
): Promise<Preparation> {
  const indexFile = await open(join(folder, INDEX), 'w');
  opened.push(indexFile);
  const duplicatesLog = await open(join(folder, DUPLICATES_LOG), 'w');
  opened.push(duplicatesLog);
  const index = new IndexWriter(folder, dataset, indexFile, duplicatesLog);
  const recovered = await index.rebuildFromShards(endItemIndex);

  const brokenLines = await recoverCorruptLog(join(folder, CORRUPT_LOG), recovered.nextItemIndex);
  index.numBroken = brokenLines.length;
  await writeFile(join(folder, CORRUPT_LOG), brokenLines.map(({ line }) => `${line}\n`).join(''));
  const corruptLog = await open(join(folder, CORRUPT_LOG), 'a');
  opened.push(corruptLog);

  const writer = await shardWriter(folder, settings.shardBytes, recovered.shards);
  opened.push(writer);
  return {
    finished: null,
    nextItemIndex: recovered.nextItemIndex,
    get numBroken() {
      return index.numBroken;
    },
    get numDuplicates() {
      return index.numDuplicates;
    },
    addCorrupt: (itemIndex, id, reason) =>
      withWriteErrors(folder, async () => {
        index.numBroken++;
        await corruptLog.writeFile(`${JSON.stringify({ place: itemIndex, image: id, reason })}\n`);
      }),
    addRecord: (record) =>
      withWriteErrors(folder, async () => {
        const { shard, offset } = await writer.append(record);
        await index.add(maybeRecordHeader(record) as RecordHeader, record.length, shard, offset);
      }),
    finish: () =>
      withWriteErrors(folder, async () => {
        if (index.numImages === 0)
          throw (
            readsOf(dataset).lastSkip() ??
            new PrepareError(folder, `all ${index.numBroken} images of the source are unreadable`)
          );
        const shards = await writer.finish();
        await indexFile.sync();
        return await completeSet(index, settings, shards);
      }),
    [Symbol.asyncDispose]: () => closeAll(opened),
  };
}

/** Writes an index entry for each record, logs duplicate images, and keeps the counts for the manifest. */
class IndexWriter {
  numImages = 0;
  numBroken = 0;
  numDuplicates = 0;
  numAcrossClasses = 0;
  /** This growable array holds each stored image's index in the source data set. */
  readonly itemIndices = column(Uint32Array);
  readonly folder: string;
  readonly dataset: ImageDataset;
  readonly #file: FileHandle;
  readonly #duplicatesLog: FileHandle;
  readonly #duplicates = findDuplicates();

  constructor(folder: string, dataset: ImageDataset, file: FileHandle, duplicatesLog: FileHandle) {
    this.folder = folder;
    this.dataset = dataset;
    this.#file = file;
    this.#duplicatesLog = duplicatesLog;
  }

  rebuildFromShards(endItemIndex: number): ReturnType<typeof recoverShards> {
    let lastItemIndex = -1;
    return recoverShards(this.folder, endItemIndex, async (record, shard) => {
      const { place: itemIndex, classIndex, bytes, offset } = record;
      if (itemIndex <= lastItemIndex || this.dataset.items.at(itemIndex)?.classIndex !== classIndex) {
        const problem = `record ${this.numImages + 1} there is not of the next image of this source`;
        throw new PrepareError(this.folder, problem);
      }
      lastItemIndex = itemIndex;
      await this.add(record, bytes, shard, offset);
    });
  }

  async add(header: RecordHeader, bytes: number, shard: number, offset: number): Promise<void> {
    if (shard >= MAX_PREPARED_SHARDS)
      throw new PrepareError(this.folder, `it takes more than ${MAX_PREPARED_SHARDS} shards; make them larger`);
    await this.#file.writeFile(encodeEntry({ ...header, bytes, shard, offset }));
    const firstCopyIndex = this.#duplicates.add(header.contentHash, this.numImages);
    this.itemIndices.push(header.place);
    this.numImages++;
    if (firstCopyIndex === null) return;
    this.numDuplicates++;
    const image = this.dataset.items.at(header.place) as Item;
    const original = this.dataset.items.at(this.itemIndices.values()[firstCopyIndex] as number) as Item;
    const isOtherClass = image.classIndex !== original.classIndex;
    if (isOtherClass) this.numAcrossClasses++;
    await this.#duplicatesLog.writeFile(`${JSON.stringify({ image: image.id, sameAs: original.id, isOtherClass })}\n`);
  }
}

/** Writes the class names, the verification pairs, and last of all the manifest. */
async function completeSet(index: IndexWriter, settings: Settings, shards: Manifest['shards']): Promise<Manifest> {
  const { folder, dataset } = index;
  const classLines = dataset.classes.map((name) => `${JSON.stringify(name)}\n`);
  await writeFile(join(folder, CLASSES), classLines.join(''), { flush: true });
  const pairs = encodePairs(dataset, index.itemIndices.values());
  if (pairs !== null) await writeFile(join(folder, PAIRS), pairs, { flush: true });
  const manifest: Manifest = {
    version: PREPARED_VERSION,
    name: dataset.name,
    from: {
      fingerprint: dataset.fingerprint,
      ...(settings.content && { content: settings.content }),
      stored: settings.pixels,
    },
    decoding: settings.decoding,
    ...(settings.faces && { faces: true }),
    images: index.numImages,
    classes: dataset.classes.length,
    sources: dataset.sources,
    // A verification pair takes 12 bytes: two image indices and whether they match.
    pairs: (pairs?.length ?? 0) / 12,
    broken: index.numBroken,
    duplicates: index.numDuplicates,
    duplicatesAcrossClasses: index.numAcrossClasses,
    ignored: dataset.ignored,
    lists: await copyLists(dataset, folder),
    shards,
    sha256: {
      index: await sha256OfFile(join(folder, INDEX)),
      classes: await sha256OfFile(join(folder, CLASSES)),
      pairs: pairs === null ? null : await sha256OfFile(join(folder, PAIRS)),
    },
  };
  await writeWhole(join(folder, MANIFEST), `${JSON.stringify(manifest, null, 2)}\n`);
  await rm(join(folder, IN_PROGRESS_FILE), { force: true });
  return manifest;
}

/** Copies the list files that a benchmark's evaluation protocol needs besides the images. */
async function copyLists({ lists }: ImageDataset, folder: string): Promise<PreparedList[]> {
  const kept: PreparedList[] = [];
  for (const { name, path } of lists) {
    const copy = join(folder, name);
    await mkdir(dirname(copy), { recursive: true });
    await writeFile(copy, await retryScan(path, () => readFile(path)), { flush: true });
    kept.push({ file: name, sha256: await sha256OfFile(copy) });
  }
  return kept;
}

/**
 * Encodes the verification pairs whose images were both stored, with their indices in the prepared set.
 * @param itemIndices The original index of each stored image, in ascending order.
 */
function encodePairs({ pairs, items }: ImageDataset, itemIndices: Uint32Array): Buffer | null {
  if (pairs === undefined) return null;
  const preparedIndexOf = new Int32Array(items.length).fill(-1);
  itemIndices.forEach((itemIndex, preparedIndex) => (preparedIndexOf[itemIndex] = preparedIndex));
  const kept: number[] = [];
  pairs.same.forEach((same, pair) => {
    const a = preparedIndexOf[pairs.items[2 * pair] as number] as number;
    const b = preparedIndexOf[pairs.items[2 * pair + 1] as number] as number;
    if (a >= 0 && b >= 0) kept.push(a, b, same);
  });
  const bytes = Buffer.alloc(Uint32Array.BYTES_PER_ELEMENT * kept.length);
  kept.forEach((value, position) => bytes.writeUInt32LE(value, Uint32Array.BYTES_PER_ELEMENT * position));
  return bytes;
}

export function asWriteError(folder: string, error: unknown): Error {
  if (error instanceof DataError) return error;
  return new PrepareWriteError(folder, (error as Error).message, { cause: error });
}

function withWriteErrors<T>(folder: string, work: () => Promise<T>): Promise<T> {
  return work().catch((error: unknown) => Promise.reject(asWriteError(folder, error)));
}

export async function closeAll(opened: readonly AsyncDisposable[]): Promise<void> {
  await Promise.all(opened.map((file) => file[Symbol.asyncDispose]()));
}
