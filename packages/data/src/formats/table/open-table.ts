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
import { isDistractor, unknownLabelTest } from '../../core/unknown-labels.ts';
import { forEachInTurns, reportShare } from '../../core/walk-progress.ts';
import { NoImagesError } from '../../errors.ts';
import { ImageList } from '../listed.ts';
import { idsWithoutRepeats, mergeFloatLabels, partsOf, setPartsFromFolders } from './clean-rows.ts';
import { type ColumnNames, columnNamesOf } from './columns.ts';
import { locateRows } from './locate-rows.ts';
import { Rows } from './row-columns.ts';
import type { ReadOptions } from './table.ts';
import { openLabelTable, readRows, type TableRows } from './table-rows.ts';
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
  // Reading the tables and finding their files takes about half of the time, and checking the files takes the rest.
  const onShare = (share: number): void => reportShare(options, share);
  const contents = await readTables(tables, folders, columns, options, skipLog, (share) => onShare(share / 2));
  const { rows, hasSplitColumn, description, warnings } = contents;

  const isUnknown = unknownLabelTest(options);
  const hasQueries =
    rows.where((index) => rows.partAt(index) === 'query' && !isUnknown(rows.labelAt(index))).length > 0;
  const kept = rows.where((index) => {
    const label = rows.labelAt(index);
    if (!isUnknown(label) || (hasQueries && isDistractor(label, rows.partAt(index), options))) return true;
    skipLog.add('unknownLabel', label);
    return false;
  });
  if (kept.length === 0) throw new NoImagesError(source, skipLog.lines.join('; ') || 'the table has no rows');

  const isSplitDisabled = columns['split'] === '';
  // The folders are consulted unless the tables' names give at least two splits, as `train.csv` and `test.csv` do.
  const needsSplits = !isSplitDisabled && !hasSplitColumn && partsOf(rows, kept).size < 2;
  const splitWarnings = needsSplits ? setPartsFromFolders(rows, kept) : [];
  const labelWarnings = mergeFloatLabels(rows, kept);

  // Embedded images are read from the cache, whose path may contain symbolic links that leave the root.
  const isEmbedded = kept.every((index) => rows.cachedFileAt(index) !== undefined);
  const folder = dataFolder(root, { outsideLinks: outsideLinks || isEmbedded });
  const name = basename(resolve(source));
  const list = new ImageList({ path: source, name, folder, skipLog, isLocated: true, readerVersion });
  await forEachInTurns(kept, imageAdder(list, rows, kept, root, options, skipLog), (share) => onShare((1 + share) / 2));
  await logUnlisted(tables, rows, folders, listing, skipLog);
  const dataset = list.finish();
  const names = relativePaths(sourceFolder, tables).slice(0, 6);
  const layout = `table ${names.join(', ')} (${description})`;
  return {
    ...dataset,
    layout,
    tables: tables.map((table) => resolve(table)),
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
  onShare: (share: number) => void,
): Promise<{ rows: Rows; hasSplitColumn: boolean; description: string; warnings: string[] }> {
  const { outsideLinks = false, allowLooseImages = false } = options;
  const finder = new FileFinder(root);
  const rows = new Rows();
  const descriptions = new Set<string>();
  const allWarnings: string[] = [];
  let hasSplitColumn = false;
  for (const [tableIndex, table] of tables.entries()) {
    const onHalf = (half: number) => (share: number) => onShare((tableIndex + (half + share) / 2) / tables.length);
    // Nothing keeps the opened table, so that its text is freed once it has been read.
    const read = async (): Promise<TableRows> =>
      readRows(await openLabelTable(table, columns, options), columns, skipLog, allowLooseImages, rows, onHalf(0));
    const { description, warnings, ...written } = await read();
    descriptions.add(description);
    allWarnings.push(...warnings);
    const tableName = relativePath(sourceFolder, resolve(table));
    const tablePart = partOfTable(tableName);
    const rowsWithFiles = rows.where((index) => {
      if (rows.partAt(index) === undefined) rows.setPart(index, tablePart);
      else hasSplitColumn = true;
      if (rows.cachedFileAt(index) === undefined) return true;
      rows.setFile(index, `${tableName}#${rows.at(index).row}/${written.paths.at(index - written.begin)}`);
      return false;
    }, written.begin);

    const belowRoot = relativePath(root, dirname(resolve(table)));
    const tableFolder = leadsOutside(belowRoot) ? '' : belowRoot;
    const search = { table, root, tableFolder, finder, outsideLinks, onShare: onHalf(1) };
    await locateRows(rows, written, rowsWithFiles, search);
  }
  return { rows, hasSplitColumn, description: [...descriptions].join('; '), warnings: allWarnings };
}

/** Returns a function that adds a row's image to the list, unless it is a repeat or cannot be decoded. */
function imageAdder(
  list: ImageList,
  rows: Rows,
  kept: Int32Array,
  root: string,
  { sourcePattern, readerVersion = READER_VERSION }: TableOptions,
  skipLog: SkipLog,
): (index: number) => void {
  // A split may stand in for a missing one. With queries but no gallery, `test` becomes the gallery.
  const roleOf = resolveSplitRoles(partsOf(rows, kept));
  // A pattern reader returns the pattern's group as `identity`, which here is the camera.
  const readCamera = sourcePattern === undefined ? null : patternReader('--camera-pattern', sourcePattern);
  const idOf = idsWithoutRepeats(rows, skipLog, readerVersion);
  // A row is visited again after a fault of the disk, and must not then count as its own repeat.
  let last = { index: -1, id: null as string | null };
  return (index) => {
    const file = rows.fileAt(index);
    if (last.index !== index) last = { index, id: idOf(index, file) };
    const { id } = last;
    if (id === null) return;
    const cachedFile = rows.cachedFileAt(index);
    const found = list.find({ id, file: cachedFile === undefined ? file : relativePath(root, cachedFile) });
    const { label, part, camera, box, landmarks } = rows.at(index);
    const source = readCamera === null ? camera : readCamera(id)?.identity;
    list.add({ id, className: label, source, part: part && roleOf(part), box, landmarks }, found);
  };
}

/** Logs the files that no row names, in the images' folder and in the `listing` of the tables' folder. */
async function logUnlisted(
  tables: readonly string[],
  { files: used }: Rows,
  { sourceFolder, root }: Folders,
  listing: Listing<FoundFile> | undefined,
  skipLog: SkipLog,
): Promise<void> {
  for (const table of relativePaths(root, tables)) used.add(table);
  if (listing !== undefined && root === sourceFolder) {
    logUnusedFiles(listing.files, used, skipLog);
  } else {
    await logUnusedImages(root, used, skipLog);
    const outsideRoot = listing?.files.filter(({ path }) => !resolve(sourceFolder, path).startsWith(root + sep)) ?? [];
    logUnusedFiles(outsideRoot, new Set(relativePaths(sourceFolder, tables)), skipLog);
  }
}

function relativePaths(base: string, paths: readonly string[]): string[] {
  return paths.map((path) => relativePath(base, resolve(path)));
}

/** Returns the split that a table's name or folder implies, as in `train_labels.csv` or `val/metadata.csv`. */
export function partOfTable(path: string): Part | undefined {
  return partOfName(basename(dirname(path))) ?? parseSplitName(basename(path))?.part;
}
