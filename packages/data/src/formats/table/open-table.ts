import { basename, dirname, resolve, sep } from 'node:path';
import { relativePath } from '@circlet/common/system';
import type { Part } from '../../contract.ts';
import type { FoundFile, IndexOptions, Listing } from '../../core/build-index.ts';
import { dataFolder, leadsOutside, type LinkOptions } from '../../core/data-folder.ts';
import { similarClassWarnings, withoutZeroFraction } from '../../core/describe.ts';
import { FileFinder } from '../../core/file-finder.ts';
import { isUnsupportedImageName, parentOf, printablePath } from '../../core/file-names.ts';
import type { ImageDataset } from '../../core/image-dataset.ts';
import { checkCameraPattern, patternReader } from '../../core/name-labels.ts';
import { READER_VERSION, type ReaderVersion } from '../../core/reader-version.ts';
import { SkipLog } from '../../core/skipped-files.ts';
import { isFullTrainingSet, parseSplitName, partOfName, resolveSplitRoles } from '../../core/split-names.ts';
import { unknownLabelTest } from '../../core/unknown-labels.ts';
import { DataTableError, NoImagesError } from '../../errors.ts';
import { listedDataset, type ListedImage } from '../listed.ts';
import { type ColumnNames, columnNamesOf } from './columns.ts';
import { locateRows } from './locate-rows.ts';
import type { ReadOptions } from './table.ts';
import { openLabelTable, readRows, type TableRow } from './table-rows.ts';
import { logUnusedFiles, logUnusedImages } from './unlisted-files.ts';

/** `sourcePattern` finds the camera in an image's file name, and `allowLooseImages` accepts rows without a label. */
export interface TableOptions
  extends LinkOptions, ReadOptions, Pick<IndexOptions, 'sourcePattern' | 'allowLooseImages' | 'unknownLabels'> {
  /** Names the columns that are not recognized, for example `{ label: 'sku' }` or `'label=sku'`. */
  readonly columns?: ColumnNames | string;
  /** The folder that holds the images of a table. Default: the table's folder. */
  readonly imageRoot?: string;
}

/** A table's row, with the image file that was found for it. */
interface LocatedRow {
  readonly table: string;
  readonly row: TableRow;
  /** The path below the images' root. An image embedded in row 12 has a name such as `train.parquet#12/cat.jpg`. */
  readonly file: string;
  /** An image that is embedded in a Parquet file is copied to this absolute path in the cache. */
  readonly copy: string | undefined;
}

/** These absolute paths are the same unless `imageRoot` is given. */
interface Folders {
  /** The folder of the tables. */
  readonly sourceFolder: string;
  /** The folder of the images. */
  readonly root: string;
}

/**
 * Opens the images that tables of labels (CSV, JSON Lines or Parquet) list, in the order of their rows. A row's `part`
 * is its split, such as `train`. `caveats` are warnings, and `notes` are information. docs/data.md lists the columns.
 *
 * It finds each row's file, drops unknown labels, settles the splits, drops repeated rows, and logs the unlisted files.
 * A row's split comes from a column, or else from its table's name, or else from the folders in its path.
 *
 * @param source - The path that the user gave: the only table, or the folder in which the tables were found.
 * @param listing - The contents of that folder.
 * @throws DataTableError, DataOptionsError, DataMissingError, NoImagesError, FormatError, OutsideLinkError
 */
export async function openTables(
  source: string,
  tables: readonly string[],
  options: TableOptions,
  listing?: Listing<FoundFile>,
): Promise<ImageDataset> {
  const { imageRoot, outsideLinks = false, sourcePattern } = options;
  const columns = columnNamesOf(options.columns);
  const sourceFolder = resolve(tables.includes(source) ? dirname(source) : source);
  const root = imageRoot === undefined ? sourceFolder : resolve(imageRoot);
  const folders = { sourceFolder, root };
  const skipLog = listing?.skipLog.copy() ?? new SkipLog();
  const { allRows, hasSplitColumn, description, warnings } = await readTables(
    tables,
    folders,
    columns,
    options,
    skipLog,
  );
  const caveats = [...(listing?.caveats ?? []), ...warnings];

  const isUnknown = unknownLabelTest(options);
  for (const { row } of allRows) if (isUnknown(row.label)) skipLog.add('unknownLabel', row.label);
  const located = allRows.filter(({ row }) => !isUnknown(row.label));
  if (located.length === 0) throw new NoImagesError(source, skipLog.lines.join('; ') || 'the table has no rows');

  const isSplitDisabled = columns['split'] === '';
  const needsSplits = !isSplitDisabled && !hasSplitColumn && partsOf(located).size < 2;
  if (needsSplits) caveats.push(...takePartsFromFolders(located));
  caveats.push(...mergeFloatLabels(located));
  const images = imagesOfRows(located, root, options, skipLog);
  logUnlisted(tables, allRows, folders, listing, skipLog);

  // Embedded images are read from the cache, whose path may contain symbolic links that leave the root.
  const isEmbedded = located.every(({ copy }) => copy !== undefined);
  const folder = dataFolder(root, { outsideLinks: outsideLinks || isEmbedded });
  const name = basename(resolve(source));
  const dataset = listedDataset({ path: source, name, folder, images, skipLog, isLocated: true });
  const names = relativePaths(sourceFolder, tables).slice(0, 6);
  const layout = `table ${names.join(', ')} (${description})`;
  return {
    ...dataset,
    layout,
    notes: [...dataset.notes, `labels: ${layout}`],
    caveats: [
      ...dataset.caveats,
      ...caveats,
      ...checkCameraPattern(sourcePattern, dataset.items),
      ...similarClassWarnings(dataset.classes),
    ],
  };
}

/** Reads the rows of all tables, and finds the image file of each. */
async function readTables(
  tables: readonly string[],
  { sourceFolder, root }: Folders,
  columns: ColumnNames,
  options: TableOptions,
  skipLog: SkipLog,
): Promise<{ allRows: LocatedRow[]; hasSplitColumn: boolean; description: string; warnings: string[] }> {
  const { outsideLinks = false, allowLooseImages = false } = options;
  const finder = new FileFinder(root);
  const allRows: LocatedRow[] = [];
  const descriptions = new Set<string>();
  const allWarnings: string[] = [];
  let hasSplitColumn = false;
  for (const table of tables) {
    const opened = await openLabelTable(table, columns, options);
    const { rows, description, warnings } = await readRows(opened, columns, skipLog, allowLooseImages);
    descriptions.add(description);
    allWarnings.push(...warnings);
    hasSplitColumn ||= rows.some(({ part }) => part !== undefined);
    const tableName = relativePath(sourceFolder, resolve(table));
    const tablePart = partOfTable(tableName);
    for (const row of rows) row.part ??= tablePart;

    const belowRoot = relativePath(root, dirname(resolve(table)));
    const tableFolder = leadsOutside(belowRoot) ? '' : belowRoot;
    const rowsWithFiles = rows.filter(({ row: rowNumber }) => opened.embeddedFile?.(rowNumber) === undefined);
    const files = locateRows(rowsWithFiles, { table, root, tableFolder, finder, outsideLinks });
    let nextFile = 0;
    for (const row of rows) {
      const rowNumber = row.row;
      const copy = opened.embeddedFile?.(rowNumber);
      const file = copy === undefined ? (files[nextFile++] as string) : `${tableName}#${rowNumber}/${row.path}`;
      allRows.push({ table, row, file, copy });
    }
  }
  return { allRows, hasSplitColumn, description: [...descriptions].join('; '), warnings: allWarnings };
}

function imagesOfRows(
  located: readonly LocatedRow[],
  root: string,
  options: TableOptions,
  skipLog: SkipLog,
): ListedImage[] {
  const { sourcePattern, readerVersion = READER_VERSION } = options;
  // A split may stand in for a missing one. With queries but no gallery, `test` becomes the gallery.
  const roleOf = resolveSplitRoles(partsOf(located));
  // A pattern reader returns the pattern's group as `identity`, which here is the camera.
  const readCamera = sourcePattern === undefined ? null : patternReader('--camera-pattern', sourcePattern);
  return withoutRepeats(located, skipLog, readerVersion).map(({ row, file, copy, id }) => {
    const fileOnDisk = copy === undefined ? file : relativePath(root, copy);
    const { label, part, box, landmarks } = row;
    const camera = readCamera === null ? row.camera : readCamera(id)?.identity;
    return { id, file: fileOnDisk, className: label, source: camera, part: part && roleOf(part), box, landmarks };
  });
}

/** Logs the files that no row names, in the images' folder and in the `listing` of the tables' folder. */
function logUnlisted(
  tables: readonly string[],
  rows: readonly LocatedRow[],
  { sourceFolder, root }: Folders,
  listing: Listing<FoundFile> | undefined,
  skipLog: SkipLog,
): void {
  const used = relativePaths(root, tables).concat(rows.map(({ file }) => file));
  if (listing !== undefined && root === sourceFolder) {
    logUnusedFiles(listing.files, used, skipLog);
  } else {
    logUnusedImages(root, used, skipLog);
    const outsideRoot = listing?.files.filter(({ path }) => !resolve(sourceFolder, path).startsWith(root + sep)) ?? [];
    logUnusedFiles(outsideRoot, relativePaths(sourceFolder, tables), skipLog);
  }
}

function relativePaths(base: string, paths: readonly string[]): string[] {
  return paths.map((path) => relativePath(base, resolve(path)));
}

/** Returns the split that a table's name or folder implies, as in `train_labels.csv` or `val/metadata.csv`. */
export function partOfTable(path: string): Part | undefined {
  return partOfName(basename(dirname(path))) ?? parseSplitName(basename(path))?.part;
}

/** Takes the rows' splits from their paths if all are in folders such as `train`, and warns if only some are. */
function takePartsFromFolders(located: readonly LocatedRow[]): string[] {
  const partOfFolder = new Map<string, Part | undefined>();
  for (const folder of new Set(located.map(({ file }) => parentOf(file)))) {
    const [part] = folder.split('/').flatMap((name) => (isFullTrainingSet(name) ? 'train' : (partOfName(name) ?? [])));
    partOfFolder.set(folder, part);
  }
  const outside = located.find(({ file }) => partOfFolder.get(parentOf(file)) === undefined);
  if (outside === undefined) {
    for (const { row, file } of located) row.part = partOfFolder.get(parentOf(file));
    return [];
  }
  if (new Set([...partOfFolder.values()].filter((part) => part !== undefined)).size < 2) return [];
  const example = printablePath(outside.file);
  return [
    `the split folders in the paths are not used, because ${example} is in none. Add a split column to use them.`,
  ];
}

/** Merges `1.0` in one split with the class `1` of another, and returns a note. Within a split they stay apart. */
function mergeFloatLabels(located: readonly LocatedRow[]): string[] {
  const floats = located.filter(({ row }) => withoutZeroFraction(row.label) !== row.label);
  if (floats.length === 0) return [];
  const keyOf = ({ table, row }: LocatedRow, label: string): string => `${row.part ?? table} ${label}`;
  const labels = new Set(located.map(({ row }) => row.label));
  const labelsInSplits = new Set(located.map((entry) => keyOf(entry, entry.row.label)));
  const keptApart = new Set(
    floats
      .filter((entry) => labelsInSplits.has(keyOf(entry, withoutZeroFraction(entry.row.label))))
      .map(({ row }) => row.label),
  );
  const merged = floats.filter(({ row }) => labels.has(withoutZeroFraction(row.label)) && !keptApart.has(row.label));
  const example = merged[0]?.row.label;
  if (example === undefined) return [];
  for (const { row } of merged) row.label = withoutZeroFraction(row.label);
  return [
    `${merged.length} labels such as ${example} are read as the same class as ${withoutZeroFraction(example)} in another split`,
  ];
}

/** @throws DataTableError if only some rows have a split */
function partsOf(located: readonly LocatedRow[]): Set<Part> {
  const parts = new Set(located.flatMap(({ row }) => row.part ?? []));
  const without = located.find(({ row }) => row.part === undefined);
  if (parts.size === 0 || without === undefined) return parts;
  throw new DataTableError(without.table, `Row ${without.row.row} has no split, but others have. Add a split column.`);
}

/** Gives each row a unique id. A file may be listed again with another box or in another split, but not with another label. */
function withoutRepeats(
  located: readonly LocatedRow[],
  skipLog: SkipLog,
  version: ReaderVersion,
): (LocatedRow & { readonly id: string })[] {
  const rowsOfFile = new Map<string, TableRow[]>();
  const regionOf = ({ box, landmarks }: TableRow): string => `${box?.join()} ${landmarks?.join()}`;
  return located.flatMap(({ table, row, file, copy }) => {
    const path = printablePath(file);
    if (copy === undefined && isUnsupportedImageName(path, version)) {
      skipLog.add('unsupportedImage', path);
      return [];
    }
    const earlier = rowsOfFile.get(path) ?? [];
    const sameRegion = earlier.filter((other) => regionOf(other) === regionOf(row));
    const conflict = sameRegion.find(({ label }) => label !== row.label);
    if (conflict !== undefined) {
      const labels = `"${conflict.label}" in row ${conflict.row} and "${row.label}" in row ${row.row}`;
      throw new DataTableError(table, `${path} has the label ${labels}. An image has one label, so remove one row.`);
    }
    if (sameRegion.some(({ part }) => part === row.part)) {
      skipLog.add('duplicate', path);
      return [];
    }
    rowsOfFile.set(path, earlier.concat(row));
    return [{ table, row, file, copy, id: earlier.length === 0 ? path : `${path}#${earlier.length + 1}` }];
  });
}
