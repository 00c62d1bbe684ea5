import { createHash } from 'node:crypto';
import { closeSync, openSync, readFileSync, readSync, statSync } from 'node:fs';
import { join } from 'node:path';
import { dataFolder, type LinkOptions } from '../../core/data-folder.ts';
import type { DatasetPairs, ImageDataset, ImageLocation } from '../../core/image-dataset.ts';
import { digestOf, imageDataset } from '../../core/image-dataset.ts';
import { itemTable, lazyItem } from '../../core/item-table.ts';
import { retryReadSync } from '../../core/retry-read.ts';
import { FormatError, NoImagesError } from '../../errors.ts';
import { MAX_PREPARED_NAME_BYTES } from '../../limits.ts';
import { asDataError } from '../folder.ts';
import { ENTRY_BYTES, type EntryTable, entryTable } from './index-entry.ts';
import { CLASSES, INDEX, MANIFEST, type Manifest, PAIRS, readManifest } from './manifest.ts';
import { maybeRecordHeader, RECORD_HEADER_BYTES } from './record.ts';
import { skipOf } from '../../core/read-or-skip.ts';

const UINT32_BYTES = 4;
const PAIR_BYTES = 3 * UINT32_BYTES;
const FORMAT = 'a prepared set';

/** This reads the shard files of a prepared set, from a local folder or from S3. */
export interface ShardAccess {
  /** The set's path or URL, for messages. */
  readonly source: string;
  /** Returns undefined for a missing file. */
  sizeOf(file: string): number | undefined;
  /** Returns fewer bytes at the end of the file. */
  readSync(file: string, offset: number, bytes: number): Buffer;
  locate(file: string, offset: number, bytes: number): ImageLocation;
}

/**
 * Opens a prepared set, the sharded format of `circlet prepare`. It keeps the class names and 32 bytes per image in
 * memory, and image names stay in the shards. Its fingerprint covers the images' contents, not just names and sizes.
 *
 * An image's `source` is its camera, and its `part` is its split, such as train or query. `lists` are a benchmark's
 * metadata files, and `ignored` counts the files that were skipped in the original data set.
 *
 * @param remote - Reads the shards if they are not in the folder.
 * @throws DataMissingError, DataUnreadableError, FormatError, FormatUnsupportedError, NoImagesError, OutsideLinkError
 */
export function openPrepared(path: string, options: LinkOptions, remote?: ShardAccess): ImageDataset {
  const folder = dataFolder(path, options);
  const root = folder.path;
  // `pathOf` throws if a file is a link that leaves the folder.
  [MANIFEST, INDEX, CLASSES, PAIRS].forEach(folder.pathOf);
  const manifest = readManifest(root);
  const shards = remote ?? localShards(path, new Map(manifest.shards.map(({ file }) => [file, folder.pathOf(file)])));
  const entries = readVerified(root, INDEX, manifest.sha256.index);
  const table = entryTable(entries);
  if (manifest.images === 0) throw new NoImagesError(shards.source, 'an empty prepared set');
  const classes = classNames(root, manifest);
  validateIndex(shards, manifest, entries, table);
  const shardFile = (index: number): string => manifest.shards[table.shardOf(index)]?.file as string;
  const items = itemTable(table.length, (index) => {
    const [source, part] = [table.sourceOf(index), table.partOf(index)];
    // The name lies in the record, so reading that of a skipped image would block this thread for a second wait.
    const name = (): string =>
      skipOf(dataset, index) === undefined
        ? readImageName(shards, shardFile(index), table.offsetOf(index))
        : `record at byte ${table.offsetOf(index)} of ${shardFile(index)}`;
    return lazyItem(name, {
      classIndex: table.classOf(index),
      ...(source === undefined ? {} : { sourceIndex: source }),
      ...(part === undefined ? {} : { part }),
    });
  });
  const pairs = manifest.pairs === 0 ? null : pairsOf(root, manifest);
  const lists = (manifest.lists ?? []).map(({ file, sha256 }) => {
    const list = { name: file, path: folder.pathOf(file) };
    readVerified(root, file, sha256); // This throws if the file has changed.
    return list;
  });
  const dataset: ImageDataset = imageDataset({
    name: manifest.name,
    classes,
    items,
    sources: manifest.sources,
    notes: [`${manifest.name}: ${classes.length} classes, ${items.length} images, prepared`],
    ...(pairs === null ? {} : { pairs }),
    ...(pairs !== null && manifest.broken > 0 && { caveats: [missingPairsCaveat(manifest)] }),
    ...(manifest.ignored === undefined ? {} : { ignored: manifest.ignored }),
    lists,
    fingerprint: fingerprintOfPrepared(manifest),
    locate: (index) => ({
      ...shards.locate(shardFile(index), table.offsetOf(index), table.bytesOf(index)),
      decoding: manifest.decoding ?? 'version-1',
      ...(manifest.faces === true && { face: 'aligned' as const }),
    }),
  });
  return dataset;
}

function missingPairsCaveat({ broken }: Manifest): string {
  return `prepare left out ${broken} images with their pairs, so the folds are not the published ones; evaluate the original data for a comparable score`;
}

function localShards(source: string, paths: ReadonlyMap<string, string>): ShardAccess {
  const pathOf = (file: string): string => paths.get(file) as string;
  return {
    source,
    sizeOf: (file) => statSync(pathOf(file), { throwIfNoEntry: false })?.size,
    readSync: (file, offset, bytes) =>
      retryReadSync(pathOf(file), () => {
        const descriptor = openSync(pathOf(file), 'r');
        try {
          const buffer = Buffer.alloc(bytes);
          return buffer.subarray(0, readSync(descriptor, buffer, 0, bytes, offset));
        } finally {
          closeSync(descriptor);
        }
      }),
    locate: (file, offset, bytes) => ({ kind: 'prepared', path: pathOf(file), offset, bytes }),
  };
}

export function fingerprintOfPrepared({ sha256 }: Pick<Manifest, 'sha256'>): string {
  return digestOf(`circlet-prepared-1\n${sha256.index}\n${sha256.classes}\n${sha256.pairs ?? ''}`);
}

function readVerified(root: string, name: string, sha256: string | null): Buffer {
  const path = join(root, name);
  let bytes: Buffer;
  try {
    bytes = readFileSync(path);
  } catch (error) {
    throw asDataError(path, error);
  }
  if (createHash('sha256').update(bytes).digest('hex') === sha256) return bytes;
  throw new FormatError(path, `the file that ${FORMAT} was made with`, 'its checksum does not match');
}

function classNames(root: string, manifest: Manifest): string[] {
  const lines = readVerified(root, CLASSES, manifest.sha256.classes).toString('utf8').split('\n');
  if (lines.at(-1) === '') lines.pop();
  const names = lines.map((line) => {
    try {
      return JSON.parse(line) as unknown;
    } catch {
      return null;
    }
  });
  const isValid = names.length === manifest.classes && names.every((name) => typeof name === 'string');
  if (!isValid) throw new FormatError(join(root, CLASSES), FORMAT, `expected the names of ${manifest.classes} classes`);
  return names as string[];
}

/** Checks that every index entry lies within its shard and has a valid class and camera, so reads need no checks. */
function validateIndex(
  access: ShardAccess,
  { images, classes, sources, shards }: Manifest,
  entries: Buffer,
  table: EntryTable,
): void {
  const formatError = (reason: string): FormatError => new FormatError(access.source, FORMAT, reason);
  if (entries.length !== images * ENTRY_BYTES) {
    throw formatError(`its index has ${entries.length} bytes, expected ${ENTRY_BYTES} for each of ${images} images`);
  }
  for (const { file, bytes } of shards) {
    const found = access.sizeOf(file);
    if (found !== bytes) throw formatError(`${file} has ${found ?? 'no'} bytes, expected ${bytes}`);
  }
  for (let index = 0; index < table.length; index++) {
    const end = table.offsetOf(index) + table.bytesOf(index);
    const isInside = end <= (shards[table.shardOf(index)]?.bytes ?? -1) && table.bytesOf(index) >= RECORD_HEADER_BYTES;
    if (!isInside || table.classOf(index) >= classes || (table.sourceOf(index) ?? -1) >= sources.length) {
      throw formatError(`entry ${index} of its index is out of range`);
    }
  }
}

/** Reads the verification pairs. Each is three uint32 values: two image indices, and 1 for the same identity or 0. */
function pairsOf(root: string, { pairs, images, sha256 }: Manifest): DatasetPairs {
  const bytes = readVerified(root, PAIRS, sha256.pairs);
  const isInRange = (index: number): boolean => {
    const value = bytes.readUInt32LE(UINT32_BYTES * index);
    const isFlag = index % 3 === 2;
    return isFlag ? value <= 1 : value < images;
  };
  if (bytes.length !== PAIR_BYTES * pairs || !Array.from({ length: 3 * pairs }, (_, i) => i).every(isInRange)) {
    throw new FormatError(join(root, PAIRS), FORMAT, `expected ${pairs} pairs of images`);
  }
  const items = new Int32Array(2 * pairs);
  const same = new Uint8Array(pairs);
  for (let pair = 0; pair < pairs; pair++) {
    items[2 * pair] = bytes.readUInt32LE(PAIR_BYTES * pair);
    items[2 * pair + 1] = bytes.readUInt32LE(PAIR_BYTES * pair + UINT32_BYTES);
    same[pair] = bytes.readUInt32LE(PAIR_BYTES * pair + 2 * UINT32_BYTES);
  }
  return { items, same };
}

/** Reads an image's name from its record. This happens only for messages and lists of pairs. */
function readImageName(shards: ShardAccess, file: string, offset: number): string {
  const head = shards.readSync(file, offset, RECORD_HEADER_BYTES + MAX_PREPARED_NAME_BYTES);
  const header = maybeRecordHeader(head);
  const end = RECORD_HEADER_BYTES + (header?.nameBytes ?? 0);
  const hasName = header !== null && header.nameBytes > 0 && end <= head.length;
  return hasName ? head.toString('utf8', RECORD_HEADER_BYTES, end) : `record at byte ${offset}`;
}
