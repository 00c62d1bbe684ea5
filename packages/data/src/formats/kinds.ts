import { type Dirent, readdirSync } from 'node:fs';
import { basename, join, resolve } from 'node:path';
import { DATASET_KINDS } from '@circlet/common/internal/dataset-kinds';
import { pathExists } from '../core/disk-faults.ts';
import { isImageName, isSystemFile } from '../core/file-names.ts';
import { READER_VERSION, type ReaderVersion } from '../core/reader-version.ts';
import { DataKindError, FormatUnsupportedError } from '../errors.ts';
import { asDataError } from './folder.ts';
import { MANIFEST } from './prepared/manifest.ts';

export { DATASET_KINDS };

export type DatasetKind = (typeof DATASET_KINDS)[number];

const KIND_BY_EXTENSION: readonly (readonly [RegExp, DatasetKind])[] = [
  [/\.zip$/i, 'zip'],
  [/\.(?:csv|tsv|jsonl|ndjson|parquet)$/i, 'table'],
  [/\.rec$/i, 'recordio'],
  [/\.lst$/i, 'lst'],
  [/\.bin$/i, 'verification-bin'],
  [/\.(?:tar|tgz|tar\.(?:gz|bz2|xz|zst))$/i, 'webdataset'],
  // TensorFlow's scripts put the shard number after the extension, or use no extension: train-00000-of-01024.
  [/(?:\.tfrecords?|-\d{5}-of-\d{5})(?:\.gz)?$/i, 'tfrecord'],
  [/splits_(?:classic|new)_(?:labeled|detected)[\w-]*\.json$/, 'cuhk03'],
];

/** A folder is of a kind if it has all of that kind's marker files. */
const MARKER_FILES: readonly (readonly [DatasetKind, readonly string[]])[] = [
  ['prepared', [MANIFEST]],
  ['market1501', ['bounding_box_train', 'query', 'bounding_box_test']],
  ['msmt17', ['list_train.txt', 'list_query.txt', 'list_gallery.txt']],
  // These match the parent of CUHK03's image folders. Its reader then asks the user to name one of them.
  ['cuhk03', ['images_labeled', 'cuhk03_new_protocol_config_labeled.mat']],
  ['cuhk03', ['images_detected', 'cuhk03_new_protocol_config_detected.mat']],
  ['cub', ['images.txt', 'image_class_labels.txt', 'images']],
  ['sop', ['Ebay_train.txt', 'Ebay_test.txt']],
  ['in-shop', ['list_eval_partition.txt']],
  ['in-shop', ['Eval/list_eval_partition.txt']],
  ['cars196', ['cars_annos.mat']],
  ['cars196', ['devkit/cars_train_annos.mat']],
  ['cfp-fp', ['Protocol/Pair_list_F.txt']],
  ['megaface', ['facescrub_lst', 'megaface_lst']],
  ['ijb', ['loose_crop', 'meta']],
  ['recordio', ['train.rec']],
];

/** An ordinary image folder may have one of these markers by accident. */
const AMBIGUOUS_MARKERS: readonly string[] = [
  'query',
  'images',
  'images.txt',
  'images_labeled',
  'images_detected',
  'meta',
  'list_train.txt',
];

/** A folder with more subfolders than this holds classes, and is not searched for data sets. */
const MAX_SUBFOLDERS_SEARCHED = 32;

/** Detects a file's format from its extension, or returns null if that is unknown. */
export function kindOfFile(path: string): DatasetKind | null {
  return KIND_BY_EXTENSION.find(([pattern]) => pattern.test(path))?.[1] ?? null;
}

/**
 * Detects a folder's format from its marker files, and defaults to class folders. An incomplete benchmark and a
 * benchmark's parent folder are rejected, because they would be read as a few odd classes, with meaningless metrics.
 *
 * @throws DataKindError in those two cases; DataUnreadableError
 */
export function kindOfFolder(path: string, version: ReaderVersion = READER_VERSION): DatasetKind {
  // CUHK03 has one image folder for hand-labeled person boxes and one for detected ones.
  const boxes = /^images_(labeled|detected)$/.exec(basename(resolve(path)))?.[1];
  if (boxes !== undefined && pathExists(join(path, `../cuhk03_new_protocol_config_${boxes}.mat`))) return 'cuhk03';
  const markedKind = kindByMarkers((name) => pathExists(join(path, name)));
  if (markedKind !== null) return markedKind;
  for (const [kind, names] of MARKER_FILES) {
    const present = names.filter((name) => pathExists(join(path, name)));
    const looksLikeKind = present.length >= 2 || present.some((name) => !AMBIGUOUS_MARKERS.includes(name));
    if (!looksLikeKind) continue;
    const missing = names.filter((name) => !present.includes(name)).join(' and ');
    // Queries and a gallery can be evaluated without training images. Version 1 of the reading rules rejects that.
    if (version > 1 && missing === 'bounding_box_train') continue;
    throw new DataKindError(path, `of kind ${kind} by its ${present.join(' and ')}, but has no ${missing}`);
  }
  const entries = entriesOf(path).filter(({ name }) => !isSystemFile(name, version));
  // A symbolic link counts as a folder unless it is named like a data file, because shards are often linked.
  const folders = entries.filter((entry) => !entry.isFile() && kindOfFile(entry.name) === null).map(({ name }) => name);
  const datasets = datasetsAmong(folders, (name) => pathExists(join(path, name)));
  if (datasets.length > 0) {
    const found = datasets.map(({ kind, folder }) => `${folder} (${kind})`);
    throw new DataKindError(path, `a folder above ${found.join(', ')}`);
  }
  if (folders.length > 0 || entries.some(({ name }) => isImageName(name, version))) return 'folder';
  // A folder without subfolders or images may hold shards.
  const kinds = entries.map(({ name }) => kindOfFile(name));
  return (['webdataset', 'tfrecord'] as const).find((kind) => kinds.includes(kind)) ?? 'folder';
}

/** VehicleID has no reader, because a table serves. @throws FormatUnsupportedError with the command that makes it */
export function assertNotVehicleId(path: string): void {
  if (!['image', 'train_test_split/train_list.txt'].every((name) => pathExists(join(path, name)))) return;
  const program = `BEGIN { print "path,label,split" } NF > 1 { print "image/" $1 ".jpg," $2 + 0 "," (FNR == NR ? "train" : "test") }`;
  throw new FormatUnsupportedError(
    path,
    "a folder in VehicleID's layout",
    `make a table of its lists, and give that as the data. In the folder, run: awk '${program}' train_test_split/train_list.txt train_test_split/test_list_800.txt > small.csv`,
  );
}

function entriesOf(path: string): Dirent[] {
  try {
    return readdirSync(path, { withFileTypes: true });
  } catch (error) {
    throw asDataError(path, error);
  }
}

type Exists = (name: string) => boolean;

/** Returns the first kind whose markers all exist, or null. */
function kindByMarkers(exists: Exists): DatasetKind | null {
  return MARKER_FILES.find(([, names]) => names.every(exists))?.[0] ?? null;
}

/** Returns the folders that are data sets, judged by their markers. */
function datasetsAmong(folders: readonly string[], exists: Exists): { folder: string; kind: DatasetKind }[] {
  if (folders.length > MAX_SUBFOLDERS_SEARCHED) return [];
  return folders.flatMap((folder) => {
    const kind = kindByMarkers((name) => exists(`${folder}/${name}`));
    return kind === null ? [] : [{ folder, kind }];
  });
}

/**
 * Rejects an archive that holds a benchmark such as Market-1501. Reading it as class folders would lose its protocol.
 *
 * @param format - The archive's format with its article, for the message.
 * @throws FormatUnsupportedError
 */
export function assertNotArchivedBenchmark(
  path: string,
  format: string,
  files: Iterable<string>,
  folders: ReadonlySet<string>,
): void {
  const names = new Set([...folders, ...files]);
  const exists = (name: string): boolean => names.has(name);
  const outermost = [...folders].filter((folder) => !folder.includes('/'));
  const kind = kindByMarkers(exists) ?? datasetsAmong(outermost, exists)[0]?.kind;
  if (kind === undefined) return;
  throw new FormatUnsupportedError(path, `${format} of kind ${kind}`, 'unpack it and name the folder');
}
