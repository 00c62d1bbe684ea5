import { basename } from 'node:path';
import { TextColumn } from '../../core/columns.ts';
import type { SkipLog } from '../../core/skipped-files.ts';
import { DataTableError } from '../../errors.ts';
import {
  type ColumnNames,
  type Columns,
  countRequired,
  findColumns,
  headerForData,
  LANDMARK_ROLES,
} from './columns.ts';
import { ESCAPES_COLUMN, MISSING, unescapedLabel } from './label-cells.ts';
import { openTableFile } from './read-table.ts';
import type { Rows, TableRow, WrittenPaths } from './row-columns.ts';
import { SplitColumns } from './split-columns.ts';
import type { ReadOptions, Table } from './table.ts';

export interface TableRows extends WrittenPaths {
  /** Tells the user which column has which role. */
  readonly description: string;
  readonly warnings: readonly string[];
}

/** A list with one entry, such as `['cat']`, is read as that label. */
const LIST_OF_ONE = /^\['?([^\s,']*)'?\]$/;

/** Programs write these characters for those that their encoding lacks. */
const LOST_CHARACTERS = /\ufffd|\?\?|\p{L}\?\p{L}/u;

/** Opens a table and finds its header. @throws DataTableError, DataMissingError, DataUnreadableError, FormatError */
export function openLabelTable(path: string, names: ColumnNames, options: ReadOptions): Promise<Table> {
  // A header scores a point each for a path and a label column. `headerForData` makes one up if the file has none.
  return openTableFile(path, (cells) => countRequired(cells, names), headerForData, options);
}

/** Adds the column that holds a table's images to the names that the user gave, which take precedence. */
export function withImageColumn({ imageColumn }: Table, names: ColumnNames): ColumnNames {
  return imageColumn === undefined ? names : { path: imageColumn, ...names };
}

/**
 * Appends the images that a table lists to `rows`. A column's role is its meaning, such as `path` or `label`. Rows without a path
 * or a label are skipped and logged.
 *
 * @param isLabelOptional - Whether rows without a label are kept, with '' as their label.
 * @throws DataTableError, DataOptionsError
 */
export async function readRows(
  table: Table,
  names: ColumnNames,
  skipLog: SkipLog,
  isLabelOptional: boolean,
  rows: Rows,
  onShare: (share: number) => void,
): Promise<TableRows> {
  const { path, header } = table;
  const requiredRoles = isLabelOptional ? ['path'] : ['path', 'label'];
  const columns = findColumns(path, header, withImageColumn(table, names), requiredRoles);
  const { byRole, rivalLabels } = columns;
  const [boxRoles, landmarkRoles] = [boxRolesOf(path, columns), landmarkRolesOf(path, columns)];
  const nameOf = (role: string): string => header[byRole.get(role) as number] as string;
  // A rival is another column that could be the label. That is an error unless both group the rows in the same way.
  const rivals = rivalLabels.map((column) => ({ column, agrees: sameGrouping() }));
  const splitColumns = new SplitColumns(path, columns, nameOf);
  const readCoordinates = coordinateReader(path, nameOf);

  const hasEscapes = header.some((name) => name.toLowerCase().replace(/\W/g, '_') === ESCAPES_COLUMN);
  const [begin, paths] = [rows.length, new TextColumn()];
  let damaged: Pick<TableRow, 'row' | 'label'> | undefined;
  rows.beginTable(table);
  const readRow = (cells: readonly string[], row: number): void => {
    const cell = (role: string): string => cellText(cells, byRole.get(role));
    const literal = hasEscapes ? unescapedLabel(cell('label')) : undefined;
    const label = literal ?? cell('label').replace(LIST_OF_ONE, '$1').replaceAll('\xa0', ' ');
    const isIncomplete = cell('path') === '' || (label === '' && !isLabelOptional);
    if (isIncomplete) return skipLog.add('incompleteRow', `${basename(path)} row ${row}`);
    const rival = rivals.find(({ column, agrees }) => !agrees(label, cells[column] ?? ''));
    if (rival !== undefined) throw ambiguousLabel(table, [byRole.get('label') as number, rival.column]);
    const part = splitColumns.partOf(cell, row);
    const box = readCoordinates(cell, row, boxRoles, 4);
    if (damaged === undefined && LOST_CHARACTERS.test(label)) damaged = { row, label: label.normalize('NFC') };
    paths.push(cell('path'));
    rows.push({
      row,
      label: label.normalize('NFC'),
      part,
      camera: cell('camera') || undefined,
      box: box && cornersOf(path, row, box, boxRoles),
      landmarks: readCoordinates(cell, row, landmarkRoles, 10),
    });
  };
  await table.read([...new Set([...byRole.values(), ...rivalLabels])], readRow, byRole.get('path') as number, onShare);

  const splits = splitColumns.finish(paths.length);
  const usedRoles = ['path', 'label', ...splits.usedRoles, 'camera'].filter((role) => byRole.has(role));
  const description = usedRoles.map((role) => `${role}=${nameOf(role)}`);
  if (boxRoles.length > 0) description.push('boxes');
  if (landmarkRoles.length > 0) description.push('landmarks');
  return {
    begin,
    paths,
    description: description.join(', '),
    warnings: [...encodingWarnings(table, damaged), ...splits.warnings],
  };
}

function cellText(cells: readonly string[], column: number | undefined): string {
  const text = column === undefined ? '' : (cells[column] ?? '');
  return MISSING.test(text) ? '' : text;
}

function encodingWarnings(
  { path, encodingWarning }: Table,
  damaged: Pick<TableRow, 'row' | 'label'> | undefined,
): string[] {
  const warnings = encodingWarning === undefined ? [] : [encodingWarning];
  if (damaged !== undefined) {
    warnings.push(
      `${basename(path)} has labels such as "${damaged.label}" (row ${damaged.row}) that seem to have lost characters when ` +
        'it was saved, so that different classes may share a label. Export it again as UTF-8.',
    );
  }
  return warnings;
}

/** Returns a check that two columns map one to one. It is called for each row, and remembers the earlier rows. */
function sameGrouping(): (first: string, second: string) => boolean {
  const [forward, backward] = [new Map<string, string>(), new Map<string, string>()];
  return (first, second) => {
    const isNewPair = !forward.has(first) && !backward.has(second);
    const agrees = isNewPair || (forward.get(first) === second && backward.get(second) === first);
    forward.set(first, second);
    backward.set(second, first);
    return agrees;
  };
}

function ambiguousLabel({ path, header }: Table, columns: readonly number[]): DataTableError {
  const names = columns.map((column) => header[column] as string);
  const flags = columns.map((column, index) => `--columns=label=${names[0] === names[1] ? column + 1 : names[index]}`);
  return new DataTableError(path, `Both ${names.join(' and ')} could be the label. Choose ${flags.join(' or ')}.`);
}

/** Returns the roles of the columns that give a crop box, or none. A plain `box` column is ambiguous, and throws. */
function boxRolesOf(path: string, { byRole }: Columns): readonly string[] {
  const forms = [['xyxy'], ['xywh'], ['x1', 'y1', 'x2', 'y2'], ['x1', 'y1', 'width', 'height']];
  const roles = forms.find((form) => form.every((role) => byRole.has(role)));
  if (roles !== undefined || !byRole.has('box')) return roles ?? [];
  throw new DataTableError(
    path,
    'Its box column has two readings. Use --columns=xywh=NAME for left, top, width and height, ' +
      '--columns=xyxy=NAME for left, top, right and bottom, or --columns=box= to ignore it.',
  );
}

function landmarkRolesOf(path: string, { byRole }: Columns): readonly string[] {
  if (byRole.has('landmarks')) return ['landmarks'];
  const missing = LANDMARK_ROLES.filter((role) => !byRole.has(role));
  if (missing.length === 0) return LANDMARK_ROLES;
  // A few columns may have the names of landmarks by accident.
  if (missing.length >= LANDMARK_ROLES.length / 2) return [];
  const flag = `--columns=${missing.map((role) => `${role}=NAME`).join(',')}`;
  throw new DataTableError(path, `Face alignment needs five landmarks, and some are missing. Name them with ${flag}.`);
}

function cornersOf(path: string, row: number, box: readonly number[], roles: readonly string[]): number[] {
  const [left = 0, top = 0, third = 0, fourth = 0] = box;
  const hasSize = roles.includes('xywh') || roles.includes('width');
  const [right, bottom] = hasSize ? [left + third, top + fourth] : [third, fourth];
  if (right > left && bottom > top && (right - left > 1 || bottom - top > 1)) return [left, top, right, bottom];
  const remedy = 'Give boxes in pixels, not as fractions, and leave the cells empty to use the whole image.';
  throw new DataTableError(path, `The box in row ${row} (${box.join(' ')}) covers less than a pixel. ${remedy}`);
}

/** Returns a parser for a row's box or landmarks: `count` numbers, as a list in one cell or in a cell each. */
function coordinateReader(
  path: string,
  nameOf: (role: string) => string,
): (cell: (role: string) => string, row: number, roles: readonly string[], count: number) => number[] | undefined {
  const numberOf = numberReader();
  return (cell, row, roles, count) => {
    if (roles.length === 0) return undefined;
    const texts = roles.map(cell);
    if (texts.every((text) => text === '' || text === '[]' || text === 'NA')) return undefined;
    const values = texts.length === 1 ? numbersInList(texts[0] as string) : texts.map(numberOf);
    if (values.length === count && values.every(Number.isFinite)) return values;
    const found = `"${texts.join(' ')}" in ${roles.map(nameOf).join(', ')}`;
    const remedy = `Give ${count} numbers there, without thousands separators, or none.`;
    throw new DataTableError(path, `Row ${row} has ${found}. ${remedy}`);
  };
}

/**
 * Returns a parser for the numbers of one table, which accepts a decimal comma. A number that could also have a
 * thousands separator gives NaN: `1,234` always does. Once the table has shown both a comma and a number like `1.234`,
 * in either order, every number does.
 */
function numberReader(): (text: string) => number {
  let [sawComma, sawThousandsPoint] = [false, false];
  return (text) => {
    const mayBeThousands = /^-?[1-9]\d{0,2}[.,]\d{3}$/.test(text);
    sawComma ||= text.includes(',');
    sawThousandsPoint ||= mayBeThousands && text.includes('.');
    if (text === '' || (sawComma && (mayBeThousands || sawThousandsPoint))) return Number.NaN;
    return Number(text.replace(',', '.').replace('−', '-'));
  };
}

function numbersInList(text: string): number[] {
  return (text.match(/[^\s,;()[\]]+/g) ?? []).map(Number);
}
