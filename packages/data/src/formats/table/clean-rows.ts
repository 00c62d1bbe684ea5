// These functions clean up the rows of a table of labels, such as a CSV file. They fill in missing splits, merge labels
// that differ only in number format, and drop repeated rows. A row's `part` is its split, such as `train`. `kept` has
// the indices of the rows that count.
import type { Part } from '../../contract.ts';
import { column } from '../../core/columns.ts';
import { withoutZeroFraction } from '../../core/describe.ts';
import { isUnsupportedImageName, parentOf, printablePath } from '../../core/file-names.ts';
import type { ReaderVersion } from '../../core/reader-version.ts';
import type { SkipLog } from '../../core/skipped-files.ts';
import { isFullTrainingSet, partOfName } from '../../core/split-names.ts';
import { DataTableError } from '../../errors.ts';
import type { Rows, TableRow } from './row-columns.ts';

/** Sets the rows' splits in place if all files are in folders such as `train`. Returns a warning if only some are. */
export function setPartsFromFolders(rows: Rows, kept: Int32Array): string[] {
  const partOfFolder = new Map<string, Part | undefined>();
  const partOf = (index: number): Part | undefined => {
    const folder = parentOf(rows.fileAt(index));
    if (partOfFolder.has(folder)) return partOfFolder.get(folder);
    const [part] = folder.split('/').flatMap((name) => (isFullTrainingSet(name) ? 'train' : (partOfName(name) ?? [])));
    partOfFolder.set(folder, part);
    return part;
  };
  let outside: number | undefined;
  for (const index of kept) if (partOf(index) === undefined) outside ??= index;
  if (outside === undefined) {
    for (const index of kept) rows.setPart(index, partOf(index));
    return [];
  }
  const foundParts = new Set([...partOfFolder.values()].filter((part) => part !== undefined));
  if (foundParts.size < 2) return [];
  const example = printablePath(rows.fileAt(outside));
  return [
    `the split folders in the paths are not used, because ${example} is in none. Add a split column to use them.`,
  ];
}

/**
 * One table may write a class as `1`, and another as `1.0`. This renames `1.0` to `1` in place, and returns a warning.
 * If one split uses both spellings, they are different classes and keep their names.
 */
export function mergeFloatLabels(rows: Rows, kept: Int32Array): string[] {
  const isFloat = (label: string): boolean => withoutZeroFraction(label) !== label;
  if (!rows.labels.texts.some((label) => isFloat(label) && rows.labels.has(withoutZeroFraction(label)))) return [];
  const splitsOfLabel = new Map<string, Set<string>>();
  for (const index of kept) {
    const label = rows.labelAt(index);
    splitsOfLabel.set(
      label,
      (splitsOfLabel.get(label) ?? new Set<string>()).add(rows.partAt(index) ?? rows.tableAt(index)),
    );
  }
  const isMerged = ([label, splits]: [string, Set<string>]): boolean => {
    const splitsOfInteger = splitsOfLabel.get(withoutZeroFraction(label));
    return isFloat(label) && splitsOfInteger !== undefined && ![...splits].some((split) => splitsOfInteger.has(split));
  };
  const mergedLabels = new Set([...splitsOfLabel].filter(isMerged).map(([label]) => label));
  const [example] = mergedLabels;
  if (example === undefined) return [];
  const merged = kept.filter((index) => mergedLabels.has(rows.labelAt(index)));
  for (const index of merged) rows.setLabel(index, withoutZeroFraction(rows.labelAt(index)));
  return [
    `${merged.length} labels such as ${example} are read as the same class as ${withoutZeroFraction(example)} in another split`,
  ];
}

/** Returns the splits that the rows use. @throws DataTableError if only some rows have a split */
export function partsOf(rows: Rows, kept: Int32Array): Set<Part> {
  const parts = new Set<Part>();
  let without: number | undefined;
  for (const index of kept) {
    const part = rows.partAt(index);
    if (part === undefined) without ??= index;
    else parts.add(part);
  }
  if (parts.size === 0 || without === undefined) return parts;
  const problem = `Row ${rows.at(without).row} has no split, but others have. Add a split column.`;
  throw new DataTableError(rows.tableAt(without), problem);
}

/**
 * Returns a function that gives the rows their ids, in order, and null to duplicates and unsupported images. A file
 * listed again with another box or split gets the id `a.jpg#2`.
 */
export function idsWithoutRepeats(
  rows: Rows,
  skipLog: SkipLog,
  version: ReaderVersion,
): (index: number, file: string) => string | null {
  // The rows of a file form a linked list, from the last to the first. Both columns hold a row's index plus 1.
  const [lastRowOfFile, previousRow] = [column(Int32Array), column(Int32Array)];
  const regionOf = ({ box, landmarks }: TableRow): string => `${box?.join()} ${landmarks?.join()}`;
  return (index, file) => {
    const path = printablePath(file);
    if (isUnsupportedImageName(path, version) && rows.cachedFileAt(index) === undefined) {
      skipLog.add('unsupportedImage', path);
      return null;
    }
    const key = rows.fileKeyAt(index, file);
    const earlier: TableRow[] = [];
    for (let link = lastRowOfFile.at(key); link > 0; link = previousRow.at(link - 1))
      earlier.unshift(rows.at(link - 1));
    if (earlier.length > 0) {
      const row = rows.at(index);
      const sameRegion = earlier.filter((other) => regionOf(other) === regionOf(row));
      const conflict = sameRegion.find(({ label }) => label !== row.label);
      if (conflict !== undefined) {
        const labels = `"${conflict.label}" in row ${conflict.row} and "${row.label}" in row ${row.row}`;
        const problem = `${path} has the label ${labels}. An image has one label, so remove one row.`;
        throw new DataTableError(rows.tableAt(index), problem);
      }
      if (sameRegion.some(({ part }) => part === row.part)) {
        skipLog.add('duplicate', path);
        return null;
      }
    }
    previousRow.set(index, lastRowOfFile.at(key));
    lastRowOfFile.set(key, index + 1);
    return earlier.length === 0 ? path : `${path}#${earlier.length + 1}`;
  };
}
