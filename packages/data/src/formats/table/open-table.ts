import { basename, dirname, resolve, sep } from 'node:path';
import { relativePath } from '@circlet/common/system';
import type { Part } from '../../contract.ts';
import type { FoundFile, IndexOptions, Listing } from '../../core/build-index.ts';
import { dataFolder, leadsOutside, type LinkOptions } from '../../core/data-folder.ts';
import { similarClassWarnings } from '../../core/describe.ts';
import { FileFinder } from '../../core/file-finder.ts';
import type { ImageDataset } from '../../core/image-dataset.ts';
import { checkCameraPattern, patternReader } from '../../core/name-labels.ts';
import { READER_VERSION } from '../../core/reader-version.ts';
import { SkipLog } from '../../core/skipped-files.ts';
import { parseSplitName, partOfName, resolveSplitRoles } from '../../core/split-names.ts';
import { unknownLabelTest } from '../../core/unknown-labels.ts';
import { NoImagesError } from '../../errors.ts';
import { listedDataset, type ListedImage } from '../listed.ts';
import { type LocatedRow, mergeFloatLabels, partsOf, setPartsFromFolders, withoutRepeats } from './clean-rows.ts';
import { type ColumnNames, columnNamesOf } from './columns.ts';
import { locateRows } from './locate-rows.ts';
import type { ReadOptions } from './table.ts';
import { openLabelTable, readRows } from './table-rows.ts';
import { logUnusedFiles, logUnusedImages } from './unlisted-files.ts';

/** `sourcePattern` finds the camera in an image's file name, and `allowLooseImages` accepts rows without a label. */
export interface TableOptions
  extends LinkOptions, ReadOptions, Pick<IndexOptions, 'sourcePattern' | 'allowLooseImages' | 'unknownLabels'> {
  /** Names the columns that are not recognized, for example `{ label: 'sku' }` or `'label=sku'`. */
  readonly columns?: ColumnNames | string;
  /** The folder that holds the images of a table. Default: the table's folder. */
  readonly imageRoot?: string;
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
 * is its split, such as `train`. `caveats` are warnings, and `notes` are information. docs/train/data.md lists the columns.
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
  const { imageRoot, outsideLinks = false, sourcePattern, readerVersion = READER_VERSION } = options;
  const columns = columnNamesOf(options.columns);
  const sourceFolder = resolve(tables.includes(source) ? dirname(source) : source);
  const root = imageRoot === undefined ? sourceFolder : resolve(imageRoot);
  const folders = { sourceFolder, root };
  const skipLog = listing?.skipLog.copy() ?? new SkipLog();
  const contents = await readTables(tables, folders, columns, options, skipLog);
  const { allRows, hasSplitColumn, description, warnings } = contents;

  const isUnknown = unknownLabelTest(options);
  for (const { row } of allRows) if (isUnknown(row.label)) skipLog.add('unknownLabel', row.label);
  const rows = allRows.filter(({ row }) => !isUnknown(row.label));
  if (rows.length === 0) throw new NoImagesError(source, skipLog.lines.join('; ') || 'the table has no rows');

  const isSplitDisabled = columns['split'] === '';
  // The folders are consulted unless the tables' names give at least two splits, as `train.csv` and `test.csv` do.
  const needsSplits = !isSplitDisabled && !hasSplitColumn && partsOf(rows).size < 2;
  const splitWarnings = needsSplits ? setPartsFromFolders(rows) : [];
  const labelWarnings = mergeFloatLabels(rows);
  const images = imagesOfRows(rows, root, options, skipLog);
  logUnlisted(tables, allRows, folders, listing, skipLog);

  // Embedded images are read from the cache, whose path may contain symbolic links that leave the root.
  const isEmbedded = rows.every(({ cachedFile }) => cachedFile !== undefined);
  const folder = dataFolder(root, { outsideLinks: outsideLinks || isEmbedded });
  const name = basename(resolve(source));
  const dataset = listedDataset({ path: source, name, folder, images, skipLog, isLocated: true, readerVersion });
  const names = relativePaths(sourceFolder, tables).slice(0, 6);
  const layout = `table ${names.join(', ')} (${description})`;
  return {
    ...dataset,
    layout,
    notes: [...dataset.notes, `labels: ${layout}`],
    caveats: [
      ...dataset.caveats,
      ...(listing?.caveats ?? []),
      ...warnings,
      ...splitWarnings,
      ...labelWarnings,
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
    let nextFile = 0; // `files` has no entries for the rows with embedded images.
    for (const row of rows) {
      const rowNumber = row.row;
      const cachedFile = opened.embeddedFile?.(rowNumber);
      const file = cachedFile === undefined ? (files[nextFile++] as string) : `${tableName}#${rowNumber}/${row.path}`;
      allRows.push({ table, row, file, cachedFile });
    }
  }
  return { allRows, hasSplitColumn, description: [...descriptions].join('; '), warnings: allWarnings };
}

function imagesOfRows(
  rows: readonly LocatedRow[],
  root: string,
  options: TableOptions,
  skipLog: SkipLog,
): ListedImage[] {
  const { sourcePattern, readerVersion = READER_VERSION } = options;
  // A split may stand in for a missing one. With queries but no gallery, `test` becomes the gallery.
  const roleOf = resolveSplitRoles(partsOf(rows));
  // A pattern reader returns the pattern's group as `identity`, which here is the camera.
  const readCamera = sourcePattern === undefined ? null : patternReader('--camera-pattern', sourcePattern);
  return withoutRepeats(rows, skipLog, readerVersion).map(({ row, file, cachedFile, id }) => {
    const fileOnDisk = cachedFile === undefined ? file : relativePath(root, cachedFile);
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
