import type { ImageDataset } from '../../core/image-dataset.ts';
import { fileNameOf, isImageName } from '../../core/file-names.ts';
import { READER_VERSION } from '../../core/reader-version.ts';
import { DataTableError } from '../../errors.ts';
import { DELIMITERS, forEachRow } from './delimited.ts';

/** A verification pair that a list gives by the paths of its images. */
export interface PathPair {
  /** The line of the list, from 1. */
  readonly line: number;
  readonly paths: readonly [string, string];
  readonly same: boolean;
}

/** The flag is a word or a number. Spreadsheets and NumPy also write 1 as `1.0`, `1,0` or `1.00e+00`. */
const SAME = /^(?:\+?1(?:[.,]0+)?(?:e\+?0+)?|true|yes|same)$/i;
const DIFFERENT = /^(?:(?:0|-1)(?:[.,]0+)?(?:e\+?0+)?|false|no|diff(?:erent)?)$/i;

/** The first pair may follow this many title and header rows. */
const MAX_TITLE_ROWS = 50;

const isFlag = (cell: string): boolean => SAME.test(cell) || DIFFERENT.test(cell);
const isImage = (cell: string): boolean => isImageName(cell, READER_VERSION);

/**
 * Parses a list with `PATH PATH 0|1` on each line. The 0|1 may come first, cells may be separated as in any table, and there may
 * be a header.
 *
 * @param path - The list's file, for messages.
 * @returns null if the text is not such a list
 * @throws DataTableError for a line that is not a pair
 */
export function parsePathPairs(path: string, text: string): PathPair[] | null {
  const lines = text.replace(/\r+\n?/g, '\n');
  // The first delimiter that parses every line wins.
  let firstError: DataTableError | undefined;
  for (const delimiter of DELIMITERS) {
    // Editors mix tabs and spaces, so the attempt with spaces takes both for separators.
    const table = delimiter === ' ' ? lines.replace(/[\t\xa0]/g, ' ') : lines;
    if (!startsWithPairs(table, delimiter)) continue;
    const parsed = parseRows(path, table, delimiter);
    if (Array.isArray(parsed)) return parsed;
    firstError ??= parsed;
  }
  if (firstError !== undefined) throw firstError;
  return null;
}

function startsWithPairs(table: string, delimiter: string): boolean {
  let hasPair = false;
  forEachRow(table, { delimiter, maxRows: MAX_TITLE_ROWS }, (cells) => {
    hasPair ||= tidyCells(cells, delimiter).filter(isImage).length === 2;
  });
  return hasPair;
}

/** Returns the pairs, or an error for the first row that is not a pair, a title or a comment. */
function parseRows(path: string, table: string, delimiter: string): PathPair[] | DataTableError {
  const pairs: PathPair[] = [];
  let error: DataTableError | undefined;
  forEachRow(table, { delimiter }, (cells, line) => {
    const pair = pairOf(tidyCells(cells, delimiter), line);
    const row = cells.join(' ');
    const isTitle = pairs.length === 0 && !row.split(/[\s,;|]/).some(isImage);
    if (pair !== null) pairs.push(pair);
    else if (!isTitle && !row.startsWith('#')) {
      error ??= new DataTableError(path, `Line ${line} is "${row}". Write each pair as PATH PATH 0|1.`);
    }
  });
  return error ?? pairs;
}

function tidyCells(cells: readonly string[], delimiter: string): readonly string[] {
  return delimiter === ' ' ? joinSpacedPaths(cells) : cells.filter((cell) => cell !== '');
}

/** Rejoins paths that were split at their spaces: [my, cat.jpg, dog.jpg, 0] becomes [my cat.jpg, dog.jpg, 0]. */
function joinSpacedPaths(cells: readonly string[]): readonly string[] {
  if (cells.length <= 3) return cells;
  // If the line ends with a path, its first cell is the 0|1.
  let start = isImage(cells.at(-1) ?? '') ? 1 : 0;
  const joined = cells.slice(0, start);
  cells.forEach((cell, index) => {
    if (index < start || !isImage(cell)) return;
    joined.push(cells.slice(start, index + 1).join(' '));
    start = index + 1;
  });
  return [...joined, ...cells.slice(start)];
}

function pairOf(cells: readonly string[], line: number): PathPair | null {
  const [first, second, third] = cells.filter(isImage);
  if (first === undefined || second === undefined || third !== undefined) return null;
  // pandas writes the row's index before the other columns.
  const hasIndex = cells.length === 4 && /^\d+$/.test(cells[0] ?? '') && isFlag(cells[3] ?? '');
  // Other text is ignored, but a second flag or number makes the row ambiguous.
  const [flag = '', extra] = cells
    .slice(hasIndex ? 1 : 0)
    .filter((cell) => isFlag(cell) || !Number.isNaN(Number(cell)));
  if (!isFlag(flag) || extra !== undefined) return null;
  return { line, paths: [first, second], same: SAME.test(flag) };
}

/**
 * Finds the images of the pairs in a data set. A path may have fewer or more leading folders than the image's id, as
 * long as a single image fits: both `1.jpg` and `photos/ada/1.jpg` find `ada/1.jpg`.
 *
 * @returns Two item indices for each pair.
 * @throws DataTableError if no image fits a path, or several do
 */
export function locatePathPairs(path: string, pairs: readonly PathPair[], dataset: ImageDataset): Int32Array {
  const ids = dataset.items.map(({ id }) => normalizePath(id));
  const byId = new Map(ids.map((id, index) => [id, index]));
  const bySuffix = indexBySuffix(ids, pairs);
  const imagesThatFit = (wanted: string): readonly number[] => {
    const exact = byId.get(wanted);
    if (exact !== undefined) return [exact];
    const imagesEndingWithPath = bySuffix.get(wanted.toLowerCase());
    if (imagesEndingWithPath !== undefined) return imagesEndingWithPath;
    for (const suffix of suffixesOf(wanted).slice(1)) {
      const imagesWhoseIdIsSuffix = bySuffix.get(suffix)?.filter((index) => ids[index]?.toLowerCase() === suffix) ?? [];
      if (imagesWhoseIdIsSuffix.length > 0) return imagesWhoseIdIsSuffix;
    }
    return [];
  };
  const find = (written: string, line: number): number => {
    const [found, another] = imagesThatFit(normalizePath(written));
    if (found !== undefined && another === undefined) return found;
    const problem = found === undefined ? `is not in ${dataset.name}` : `fits several images of ${dataset.name}`;
    throw new DataTableError(path, `Line ${line} names ${written}, which ${problem}. Give its path below that folder.`);
  };
  return Int32Array.from(pairs.flatMap(({ paths, line }) => paths.map((written) => find(written, line))));
}

/** Maps path suffixes to the indices of the ids that end with them. It skips file names that no pair mentions. */
function indexBySuffix(ids: readonly string[], pairs: readonly PathPair[]): Map<string, number[]> {
  const nameOf = (path: string): string => fileNameOf(path).toLowerCase();
  const wantedNames = new Set(pairs.flatMap(({ paths }) => paths.map(normalizePath).map(nameOf)));
  const bySuffix = new Map<string, number[]>();
  ids.forEach((id, index) => {
    if (!wantedNames.has(nameOf(id))) return;
    for (const suffix of suffixesOf(id)) {
      const indices = bySuffix.get(suffix) ?? [];
      bySuffix.set(suffix, indices);
      indices.push(index);
    }
  });
  return bySuffix;
}

/** Turns `.\Ada\1.jpg` into `/Ada/1.jpg`. */
function normalizePath(path: string): string {
  const withSlashes = path.normalize('NFC').replaceAll('\\', '/');
  return `/${withSlashes.replace(/^(?:\.\/)+/, '')}`;
}

/** Turns `/Ada/1.jpg` into `/ada/1.jpg` and `/1.jpg`. */
function suffixesOf(path: string): string[] {
  return [...path.matchAll(/\//g)].map(({ index }) => path.slice(index).toLowerCase());
}
