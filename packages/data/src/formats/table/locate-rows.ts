import { statSync } from 'node:fs';
import { isAbsolute, join, posix } from 'node:path';
import { relativePath, withSlashes } from '@circlet/common/system';
import type { Part } from '../../contract.ts';
import { leadsOutside } from '../../core/data-folder.ts';
import { pathExists, readOr } from '../../core/disk-faults.ts';
import type { FileFinder } from '../../core/file-finder.ts';
import { isImageName, isSystemFile, systemPath } from '../../core/file-names.ts';
import { READER_VERSION } from '../../core/reader-version.ts';
import { parseSplitName } from '../../core/split-names.ts';
import { forEachInTurns } from '../../core/walk-progress.ts';
import { DataTableError } from '../../errors.ts';
import type { Rows, TableRow, WrittenPaths } from './row-columns.ts';

/** This says where to search for the images that a table of labels, such as a CSV file, lists. `table` is its path. */
export interface ImageSearch {
  readonly table: string;
  /** The absolute path of the folder that holds all images. */
  readonly root: string;
  /** The table's own folder below the root, or ''. */
  readonly tableFolder: string;
  readonly finder: FileFinder;
  /** Whether a row may name a file outside the root. */
  readonly outsideLinks: boolean;
  readonly onShare: (share: number) => void;
}

/** A row with its path as it is written. */
type ListedRow = Pick<TableRow, 'row' | 'label' | 'part'> & { readonly path: string };

/** A rule resolves a table's paths: it drops leading folders, then looks in a base folder, or in the class's folder within that. */
interface PathRule {
  readonly numDropped: number;
  readonly base: string;
  readonly isInClassFolder: boolean;
}

/** A rule is chosen by this many rows, spread over the table. */
const SAMPLE_SIZE = 16;
/** A folder with more entries than this holds images or classes, and is not searched for image folders. */
const MAX_BASE_ENTRIES = 64;

/**
 * Finds the file of each row. Paths may be absolute or written on another machine, or be bare names of files in a subfolder such as
 * `images`. One rule holds for all rows of a split, so that a missing file is never replaced by one of the same name elsewhere.
 *
 * @param indices - The rows that get their file, as a path relative to the root.
 * @throws DataTableError if a file is missing, outside the root, or in several places
 */
export async function locateRows(
  rows: Rows,
  { begin, paths }: WrittenPaths,
  indices: Int32Array,
  search: ImageSearch,
): Promise<void> {
  const { table, root, finder } = search;
  const rowAt = (index: number): ListedRow => {
    const { row, label, part } = rows.at(index);
    return { row, label, part, path: paths.at(index - begin) };
  };
  const ruleOf = (part: Part | undefined): PathRule => {
    const ofPart = indices.filter((index) => rows.partAt(index) === part);
    const stride = Math.ceil(ofPart.length / SAMPLE_SIZE);
    return chooseRule(
      Array.from(
        ofPart.filter((_, at) => at % stride === 0),
        rowAt,
      ),
      search,
    );
  };
  const rules = new Map<Part | undefined, PathRule>();
  const examples: string[] = [];
  let [numMissing, isAscii] = [0, true];
  const locate = (index: number): void => {
    const row = rowAt(index);
    const direct = resolveDirectly(row, search);
    if (direct === null && !rules.has(row.part)) rules.set(row.part, ruleOf(row.part));
    const file = direct ?? applyRule(rules.get(row.part) as PathRule, row, root, finder);
    if (file !== null) return rows.setFile(index, file);
    if (++numMissing <= 3) examples.push(`${row.path} (row ${row.row})`);
    isAscii &&= /^[ -~]*$/.test(row.path);
  };
  await forEachInTurns(indices, locate, search.onShare);
  if (numMissing === 0) return;
  throw new DataTableError(
    table,
    `${numMissing} of its ${indices.length} images were not found in ${root}: ${examples.join(', ')}. ` +
      `Correct or remove those rows, or give the images' folder with --image-root=FOLDER.` +
      (isAscii ? '' : ' If the names look garbled, save the table as UTF-8.'),
  );
}

/** Most paths are relative and have only plain names, which this test finds faster than cleaning them. */
const NEEDS_CLEANING = /^[./]|^$|[\\:]|\/(?:[./]|$)/;

/** Returns the path with `/` separators, and relative to the root if it is absolute and inside. */
function cleanPath(written: string, root: string): string {
  if (!NEEDS_CLEANING.test(written)) return written;
  const path = posix.normalize(written.replace(/^file:\/\/(?:\/(?=[A-Za-z]:))?/, '').replaceAll('\\', '/'));
  return path.startsWith(`${withSlashes(root)}/`) ? path.slice(root.length + 1) : path;
}

/** Resolves an existing absolute or `../` path, and returns null for others. Leaving the root needs `outsideLinks`. */
function resolveDirectly(row: ListedRow, { table, root, tableFolder, outsideLinks }: ImageSearch): string | null {
  const path = cleanPath(row.path, root);
  if (!isAbsolute(path) && !path.startsWith('../')) return null;
  const target = isAbsolute(path) ? path : join(root, tableFolder, path);
  if (!pathExists(target)) return null;
  const below = relativePath(root, target);
  if (outsideLinks || !leadsOutside(below)) return below;
  throw new DataTableError(
    table,
    `Row ${row.row} names ${row.path}, which is outside ${root}. Give a folder that holds all images with ` +
      '--image-root=FOLDER, or allow any path with --outside-links.',
  );
}

function applyRule(rule: PathRule, row: ListedRow, root: string, finder: FileFinder): string | null {
  const isAsWritten = rule.numDropped === 0 && rule.base === '' && !rule.isInClassFolder;
  if (isAsWritten && !NEEDS_CLEANING.test(row.path)) return finder.find(row.path);
  const names = cleanPath(row.path, root).split('/').slice(rule.numDropped);
  if (names.length === 0) return null;
  const all = [rule.base, rule.isInClassFolder ? row.label : '', ...names];
  return finder.find(all.filter((name) => name !== '').join('/'));
}

/**
 * Returns the rule that finds the most files of a sample of rows. Paths are taken as written if most of them exist.
 * Otherwise rules are tried from the simplest on, and a later one must find more files to win.
 */
function chooseRule(sample: readonly ListedRow[], { table, root, tableFolder, finder }: ImageSearch): PathRule {
  const countFound = (rule: PathRule): number =>
    sample.filter((row) => {
      const file = applyRule(rule, row, root, finder);
      return file !== null && !isFolder(root, file);
    }).length;
  // This holds all rules that tie for the most files.
  let best: PathRule[] = [{ numDropped: 0, base: tableFolder, isInClassFolder: false }];
  let maxFound = countFound(best[0] as PathRule);
  if (maxFound > sample.length / 2) return best[0] as PathRule;

  const children = subfolders(root, tableFolder, finder);
  const grandchildren = children.flatMap((child) => subfolders(root, child, finder));
  const basesByPreference = [[tableFolder], [''], children, grandchildren];
  const depth = Math.max(...sample.map((row) => cleanPath(row.path, root).split('/').length));
  // This is a grid search over the three fields of `PathRule`. Only bases of the same preference can tie.
  for (let numDropped = 0; numDropped < depth && maxFound < sample.length; numDropped++) {
    for (const isInClassFolder of [false, true]) {
      for (const bases of basesByPreference) {
        const rules = bases.map((base) => ({ numDropped, base, isInClassFolder }));
        const counts = rules.map(countFound);
        const maxFoundInBases = Math.max(0, ...counts);
        if (maxFoundInBases > maxFound) {
          best = rules.filter((_, index) => counts[index] === maxFoundInBases);
          maxFound = maxFoundInBases;
        }
      }
    }
  }
  // The same names may be in train_images and test_images, so the folder named after the rows' split wins.
  const part = sample[0]?.part ?? 'train';
  const matchingSplit = best.filter(({ base }) => base.split('/').some((name) => parseSplitName(name)?.part === part));
  const [rule, another] = matchingSplit.length > 0 ? matchingSplit : best;
  if (another === undefined) return rule as PathRule;
  const flags = best.slice(0, 4).map(({ base }) => `--image-root=${join(root, base)}`);
  throw new DataTableError(table, `Its file names are in several folders. Choose ${flags.join(' or ')}.`);
}

function subfolders(root: string, folder: string, finder: FileFinder): string[] {
  const names = finder
    .list(folder)
    .filter((name) => !isImageName(name, READER_VERSION) && !isSystemFile(name, READER_VERSION));
  if (names.length > MAX_BASE_ENTRIES) return [];
  return names.map((name) => posix.join(folder, name)).filter((path) => isFolder(root, path));
}

function isFolder(root: string, path: string): boolean {
  return readOr(() => statSync(systemPath(join(root, path))).isDirectory(), false);
}
