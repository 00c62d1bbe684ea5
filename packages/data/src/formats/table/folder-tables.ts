import { join } from 'node:path';
import { buildIndex, type FoundFile, type IndexOptions, type Listing } from '../../core/build-index.ts';
import { dataFolder } from '../../core/data-folder.ts';
import { throwIfStorageFault } from '../../core/disk-faults.ts';
import { fileNameOf, isImageName, isParquetName, isSystemFile, isTableName, parentOf } from '../../core/file-names.ts';
import type { ImageDataset } from '../../core/image-dataset.ts';
import { READER_VERSION } from '../../core/reader-version.ts';
import {
  DataError,
  DataKindError,
  DataLayoutError,
  DataOptionsError,
  DataTableError,
  EmptyClassError,
  FormatError,
} from '../../errors.ts';
import { columnNamesOf, countRequired, hasCertainLabel } from './columns.ts';
import { openTables, partOfTable, type TableOptions } from './open-table.ts';
import { openLabelTable, withImageColumn } from './table-rows.ts';

/** Tables are looked for this many folders below the root, as in `my-set/train/metadata.csv`. */
const MAX_TABLE_DEPTH = 2;
/** A folder with more tables than this has one for each image or class. Those are annotations, not a list of the data set. */
const MAX_TABLES = 64;

/** Hugging Face's name for the table of an image folder. */
const METADATA = /^metadata\.\w+$/i;
/** This part of a name numbers a shard, as in `train-00000-of-00002.parquet`, `0001.parquet` or Spark's `part-00001-….parquet`. */
const SHARD = /-\d+-of-\d+(?:-[0-9a-f]{16})?|(?<=^|\/)(?:\d+|part-\d[^/]*)(?=\.parquet$)/;

/**
 * Opens a folder whose labels may be in its subfolders and file names, or in tables such as CSV files. Tables win if
 * they are Hugging Face metadata, if the user asks for them, or if the folders give no classes. Otherwise both are
 * read. The tables are then used if they agree with the folders, and if not, the error asks the user to choose.
 *
 * @param isTableRequired - Whether the user asked for a table, by the data format or by naming its columns.
 * @throws DataLayoutError, and the errors of the chosen reader
 */
export async function openFolderOrTables<File extends FoundFile>(
  listing: Listing<File>,
  options: IndexOptions & TableOptions,
  isTableRequired: boolean,
): Promise<ImageDataset> {
  const { root } = listing;
  const { labeled, unlabeled, surelyLabeled } = await findTables(listing, options);
  // Reading by folders adds to the log of skipped files. Those entries do not apply to tables, which get a copy.
  const listingForTables = { ...listing, skipLog: listing.skipLog.copy() };
  const readTables = (names: readonly string[]): Promise<ImageDataset> => {
    assertSingleDataset(root, names);
    const paths = names.map((name) => join(root, name));
    return openTables(root, paths, options, listingForTables);
  };
  const metadata = labeled.filter((name) => METADATA.test(fileNameOf(name)));
  if (metadata.length > 0 && metadata.every((name) => surelyLabeled.has(name))) return await readTables(metadata);
  // If no table has labels, reading one without them gives an error that says what it lacks.
  const tables = labeled.length > 0 ? labeled : unlabeled.slice(0, 1);
  if (tables.length === 0) {
    if (isTableRequired) throw new DataKindError(root, 'a folder without a table that has such columns');
    return buildIndex(listing, options);
  }
  if (isTableRequired) return await readTables(tables);

  // There are tables, but nothing demands them, so the choice depends on whether the folders give classes.
  const byFolders = await datasetOrError(() => buildIndex(listing, options));
  if (byFolders instanceof DataOptionsError) throw byFolders;
  if (byFolders instanceof EmptyClassError) {
    // The folders are meant as classes, so their error stands unless the tables are readable.
    if (labeled.length === 0) throw byFolders;
    const fallback = await datasetOrError(() => readTables(labeled));
    if (fallback instanceof DataError) throw byFolders;
    return fallback;
  }
  if (byFolders instanceof DataError || byFolders.classes.length <= 1) return await readTables(tables);
  if (labeled.length === 0) return byFolders;

  // Both the folders and the tables have labels, so they must agree.
  const conflict = (problem: string): DataLayoutError =>
    new DataLayoutError(root, `has class folders, and tables (${labeled.join(', ')}) that ${problem}`, [
      `Give ${join(root, labeled[0] as string)} as the data to use the table`,
      `--layout=${byFolders.items.at(0)?.part === undefined ? 'classes' : 'splits'} uses the folders`,
    ]);
  const byTables = await datasetOrError(() => readTables(labeled));
  if (byTables instanceof DataError) throw conflict('cannot be read as they are');
  if (!haveSameClasses(byFolders, byTables)) throw conflict('label the images differently');
  return byTables;
}

/** Opens a folder whose images need no labels: its image files, or without any, the images that its Parquet files hold. */
export async function openLooseImages(
  listing: Listing<FoundFile>,
  options: IndexOptions & TableOptions,
): Promise<ImageDataset> {
  const { root, files } = listing;
  const hasImages = files.some(({ path }) => isImageName(path, READER_VERSION) && !isSystemFile(path, READER_VERSION));
  const names = hasImages ? [] : files.filter(({ path }) => isParquetName(path) && !isSystemFile(path, READER_VERSION));
  if (names.length === 0) return buildIndex(listing, options);
  const folder = dataFolder(root, options);
  return await openTables(root, names.map(({ path }) => folder.pathOf(path)).sort(), options, listing);
}

/**
 * Sorts a folder's tables into `labeled`, with a path and a label column, and `unlabeled`, which have only one of them
 * or cannot be parsed. `surelyLabeled` holds those whose label column is unambiguous or was named by the user.
 */
async function findTables(
  { root, files }: Listing<FoundFile>,
  options: TableOptions,
): Promise<{ readonly labeled: string[]; readonly unlabeled: string[]; readonly surelyLabeled: ReadonlySet<string> }> {
  const columns = columnNamesOf(options.columns);
  const names = candidateTables(files);
  const [labeled, unlabeled]: [string[], string[]] = [[], []];
  const surelyLabeled = new Set<string>();
  const folder = dataFolder(root, options);
  for (const name of names) {
    try {
      const table = await openLabelTable(folder.pathOf(name), columns, options);
      if (hasCertainLabel(table.header, columns)) surelyLabeled.add(name);
      const numRequired = countRequired(table.header, withImageColumn(table, columns));
      if (numRequired === 2) labeled.push(name);
      else if (numRequired === 1) unlabeled.push(name);
    } catch (error) {
      throwIfStorageFault(error);
      if (!(error instanceof DataTableError || error instanceof FormatError)) throw error;
      // Leaving out a damaged shard would lose its images.
      if (isParquetName(name) && SHARD.test(name)) throw error;
      unlabeled.push(name);
    }
  }
  return { labeled, unlabeled, surelyLabeled };
}

/** Returns the paths of the tables that may list the data set. */
function candidateTables(files: Listing<FoundFile>['files']): string[] {
  // `circlet embed` writes X.items.jsonl and X.broken.jsonl beside X.json. They are its output, not label tables.
  const jsonFiles = new Set(files.filter(({ path }) => path.endsWith('.json')).map(({ path }) => path));
  const isEmbedOutput = (path: string): boolean =>
    jsonFiles.has(`${path.replace(/\.(?:items|broken)\.jsonl$/, '')}.json`);
  const candidates = files
    .map(({ path }) => path)
    .filter((path) => isTableName(path) && path.split('/').length <= MAX_TABLE_DEPTH + 1)
    .filter((path) => !isEmbedOutput(path))
    // A file such as Kaggle's sample_submission.csv has placeholder labels.
    .filter((path) => !isSystemFile(path, READER_VERSION) && !/submission/i.test(fileNameOf(path)))
    .sort();
  // All shards of a Parquet table count as one table. If there are too many, only those in the root are kept.
  const numTables = new Set(candidates.map((path) => (isParquetName(path) ? path.replace(SHARD, '') : path))).size;
  return numTables > MAX_TABLES ? candidates.filter((path) => parentOf(path) === '') : candidates;
}

/** Several tables make one data set if each has a split or a folder of its own, or if they are shards. */
function assertSingleDataset(root: string, names: readonly string[]): void {
  const tables = [...new Set(names.map((name) => name.replace(SHARD, '')))];
  const parts = new Set(tables.flatMap((name) => partOfTable(name) ?? []));
  const isOnePerFolder = new Set(tables.map(parentOf)).size === tables.length && parts.size === 0;
  if (tables.length === 1 || parts.size === tables.length || isOnePerFolder) return;
  throw new DataLayoutError(root, `has several tables of labels (${names.slice(0, 10).join(', ')})`, [
    `Give one of them as the data, such as ${join(root, names[0] as string)}`,
    '--layout=classes reads every folder of images as a class',
  ]);
}

/** Tells whether two data sets group the same files into the same classes, whatever the classes are called. */
function haveSameClasses(first: ImageDataset, second: ImageDataset): boolean {
  const classOfFile = new Map(first.items.map(({ classIndex }, index) => [first.locate(index).path, classIndex]));
  const files = new Set<string>();
  const classPairs = new Set<string>();
  second.items.forEach(({ classIndex }, index) => {
    const { path } = second.locate(index);
    files.add(path);
    classPairs.add(`${classIndex} ${classOfFile.get(path)}`);
  });
  const { length } = first.classes;
  const isCovered = [...classOfFile.keys()].every((path) => files.has(path));
  // The classes map one to one if there are as many distinct pairs as classes on each side.
  return isCovered && classPairs.size === length && second.classes.length === length;
}

async function datasetOrError(open: () => ImageDataset | Promise<ImageDataset>): Promise<ImageDataset | DataError> {
  try {
    return await open();
  } catch (error) {
    throwIfStorageFault(error);
    if (error instanceof DataError) return error;
    throw error;
  }
}
