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

const SAME = /^(?:\+?1(?:[.,]0+)?(?:e\+?0+)?|true|yes|same)$/i;
const DIFFERENT = /^(?:(?:0|-1)(?:[.,]0+)?(?:e\+?0+)?|false|no|diff(?:erent)?)$/i;

/** The first pair may follow this many title and header rows. */
const MAX_TITLE_ROWS = 50;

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
  // Editors mix tabs and spaces, so the last attempt takes both for separators.
  const sourceFor = (delimiter: string): string => (delimiter === ' ' ? lines.replace(/[\t\xa0]/g, ' ') : lines);
  // The first delimiter that parses every line wins. The casts below stop TypeScript from narrowing the variables.
  let firstProblem: DataTableError | null = null;
  for (const delimiter of DELIMITERS) {
    const cellsOf = (cells: readonly string[]): readonly string[] =>
      delimiter === ' ' ? joinSpacedPaths(cells) : cells.filter((cell) => cell !== '');
    let hasPairs = false as boolean;
    forEachRow(sourceFor(delimiter), { delimiter, maxRows: MAX_TITLE_ROWS }, (cells) => {
      hasPairs ||= cellsOf(cells).filter(isImage).length === 2;
    });
    if (!hasPairs) continue;
    const pairs: PathPair[] = [];
    let problem = null as DataTableError | null;
    forEachRow(sourceFor(delimiter), { delimiter }, (cells, line) => {
      const pair = pairOf(cellsOf(cells), line);
      const words = cells.join(' ').split(/[\s,;|]/);
      const isTitle = pairs.length === 0 && !words.some(isImage);
      if (pair !== null) pairs.push(pair);
      else if (!isTitle && cells[0]?.startsWith('#') !== true) {
        problem ??= new DataTableError(path, `Line ${line} is "${cells.join(' ')}". Write each pair as PATH PATH 0|1.`);
      }
    });
    if (problem === null) return pairs;
    firstProblem ??= problem;
  }
  if (firstProblem !== null) throw firstProblem;
  return null;
}

/** Where spaces separate the cells, a path with spaces ends at its extension. */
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
  // pandas writes the row's index before the other columns.
  const hasIndex =
    cells.length === 4 &&
    /^\d+$/.test(cells[0] ?? '') &&
    [SAME, DIFFERENT].some((answer) => answer.test(cells[3] ?? ''));
  // The answer is the same-or-different flag. Other text is ignored, but a second number makes the row ambiguous.
  const [answer = '', extra] = cells
    .slice(hasIndex ? 1 : 0)
    .filter((cell) => SAME.test(cell) || DIFFERENT.test(cell) || !Number.isNaN(Number(cell)));
  if (first === undefined || second === undefined || third !== undefined || extra !== undefined) return null;
  return SAME.test(answer) || DIFFERENT.test(answer) ? { line, paths: [first, second], same: SAME.test(answer) } : null;
}

/**
 * Finds the images of the pairs in a data set. A path may have more or fewer leading folders than the image's own, as long as a
 * single image fits.
 *
 * @returns Two item indices for each pair.
 * @throws DataTableError if no image fits a path, or several do
 */
export function locatePathPairs(path: string, pairs: readonly PathPair[], dataset: ImageDataset): Int32Array {
  const withSlashes = (text: string): string => text.normalize('NFC').replaceAll('\\', '/');
  const clean = (text: string): string => `/${withSlashes(text).replace(/^(?:\.\/)+/, '')}`;
  const ids = dataset.items.map(({ id }) => clean(id));
  const exact = new Map(ids.map((id, index) => [id, index]));
  // This maps every path suffix of every id, in lower case, to the images that have it.
  const byTail = new Map<string, number[]>();
  const tailsOf = (id: string): string[] => [...id.matchAll(/\//g)].map(({ index }) => id.slice(index).toLowerCase());
  const wantedNames = new Set(
    pairs.flatMap(({ paths }) => paths.map((imagePath) => fileNameOf(clean(imagePath)).toLowerCase())),
  );
  ids.forEach((id, index) => {
    if (!wantedNames.has(fileNameOf(id).toLowerCase())) return;
    for (const tail of tailsOf(id)) {
      const indices = byTail.get(tail) ?? [];
      byTail.set(tail, indices);
      indices.push(index);
    }
  });
  const find = (written: string, line: number): number => {
    const wanted = clean(written);
    const [fullPath = '', ...shorter] = tailsOf(wanted);
    const idsEndingWith = (tail: string): number[] => byTail.get(tail) ?? [];
    const idsEqualTo = (tail: string): number[] =>
      idsEndingWith(tail).filter((index) => ids[index]?.toLowerCase() === tail);
    const index = exact.get(wanted);
    if (index !== undefined) return index;
    // Images whose path ends with the written one come first, and then those whose whole path is a suffix of it.
    const [found, another] =
      [idsEndingWith(fullPath), ...shorter.map(idsEqualTo)].find(({ length }) => length > 0) ?? [];
    if (found !== undefined && another === undefined) return found;
    const problem = found === undefined ? `is not in ${dataset.name}` : `fits several images of ${dataset.name}`;
    throw new DataTableError(path, `Line ${line} names ${written}, which ${problem}. Give its path below that folder.`);
  };
  return Int32Array.from(pairs.flatMap(({ paths, line }) => paths.map((written) => find(written, line))));
}
