// These functions clean up the rows of a table of labels, such as a CSV file. They fill in missing splits, merge labels
// that differ only in number format, and drop repeated rows. A row's `part` is its split, such as `train`.
import type { Part } from '../../contract.ts';
import { withoutZeroFraction } from '../../core/describe.ts';
import { isUnsupportedImageName, parentOf, printablePath } from '../../core/file-names.ts';
import type { ReaderVersion } from '../../core/reader-version.ts';
import type { SkipLog } from '../../core/skipped-files.ts';
import { isFullTrainingSet, partOfName } from '../../core/split-names.ts';
import { DataTableError } from '../../errors.ts';
import type { TableRow } from './table-rows.ts';

/** A table's row, with the image file that was found for it. */
export interface LocatedRow {
  readonly table: string;
  readonly row: TableRow;
  /** The path below the images' root. An image embedded in row 12 has a name such as `train.parquet#12/cat.jpg`. */
  readonly file: string;
  /** An image that is embedded in a Parquet file is copied to this absolute path in the cache. */
  readonly cachedFile: string | undefined;
}

/** Sets the rows' splits in place if all files are in folders such as `train`. Returns a warning if only some are. */
export function setPartsFromFolders(rows: readonly LocatedRow[]): string[] {
  const partOfFolder = new Map<string, Part | undefined>();
  for (const folder of new Set(rows.map(({ file }) => parentOf(file)))) {
    const [part] = folder.split('/').flatMap((name) => (isFullTrainingSet(name) ? 'train' : (partOfName(name) ?? [])));
    partOfFolder.set(folder, part);
  }
  const outside = rows.find(({ file }) => partOfFolder.get(parentOf(file)) === undefined);
  if (outside === undefined) {
    for (const { row, file } of rows) row.part = partOfFolder.get(parentOf(file));
    return [];
  }
  const foundParts = new Set([...partOfFolder.values()].filter((part) => part !== undefined));
  if (foundParts.size < 2) return [];
  const example = printablePath(outside.file);
  return [
    `the split folders in the paths are not used, because ${example} is in none. Add a split column to use them.`,
  ];
}

/**
 * One table may write a class as `1`, and another as `1.0`. This renames `1.0` to `1` in place, and returns a warning.
 * If one split uses both spellings, they are different classes and keep their names.
 */
export function mergeFloatLabels(rows: readonly LocatedRow[]): string[] {
  const floats = rows.filter(({ row }) => withoutZeroFraction(row.label) !== row.label);
  if (floats.length === 0) return [];
  const splitOf = ({ table, row }: LocatedRow): string => row.part ?? table;
  const splitLabelPairs = new Set(rows.map((entry) => `${splitOf(entry)} ${entry.row.label}`));
  const splitHasBothSpellings = (entry: LocatedRow): boolean =>
    splitLabelPairs.has(`${splitOf(entry)} ${withoutZeroFraction(entry.row.label)}`);
  const keptApart = new Set(floats.filter(splitHasBothSpellings).map(({ row }) => row.label));

  const labels = new Set(rows.map(({ row }) => row.label));
  const merged = floats.filter(({ row }) => labels.has(withoutZeroFraction(row.label)) && !keptApart.has(row.label));
  const example = merged[0]?.row.label;
  if (example === undefined) return [];
  for (const { row } of merged) row.label = withoutZeroFraction(row.label);
  return [
    `${merged.length} labels such as ${example} are read as the same class as ${withoutZeroFraction(example)} in another split`,
  ];
}

/** Returns the splits that the rows use. @throws DataTableError if only some rows have a split */
export function partsOf(rows: readonly LocatedRow[]): Set<Part> {
  const parts = new Set(rows.flatMap(({ row }) => row.part ?? []));
  const without = rows.find(({ row }) => row.part === undefined);
  if (parts.size === 0 || without === undefined) return parts;
  throw new DataTableError(without.table, `Row ${without.row.row} has no split, but others have. Add a split column.`);
}

/** Drops duplicates and unsupported images. A file listed again with another box or split gets the id `a.jpg#2`. */
export function withoutRepeats(
  rows: readonly LocatedRow[],
  skipLog: SkipLog,
  version: ReaderVersion,
): (LocatedRow & { readonly id: string })[] {
  const rowsOfFile = new Map<string, TableRow[]>();
  const regionOf = ({ box, landmarks }: TableRow): string => `${box?.join()} ${landmarks?.join()}`;
  return rows.flatMap(({ table, row, file, cachedFile }) => {
    const path = printablePath(file);
    if (cachedFile === undefined && isUnsupportedImageName(path, version)) {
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
    return [{ table, row, file, cachedFile, id: earlier.length === 0 ? path : `${path}#${earlier.length + 1}` }];
  });
}
