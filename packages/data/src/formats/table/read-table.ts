import { decodeText, isRecord } from '@circlet/common';
import { readWholeFile } from '../../core/whole-file.ts';
import { DataError, DataTableError } from '../../errors.ts';
import { MAX_TABLE_BYTES } from '../../limits.ts';
import { asDataError } from '../folder.ts';
import { DELIMITERS, forEachRow } from './delimited.ts';

/** A table whose header is known. Every cell is text, so `007` stays `007`, and a missing value is ''. */
export interface Table {
  readonly path: string;
  readonly header: readonly string[];
  /**
   * Reads the rows that are not empty. Only the wanted columns are sure to be filled.
   *
   * @param visit - Receives the cells and the row's number as an editor or a spreadsheet shows it.
   */
  read(columns: readonly number[], visit: (cells: readonly string[], row: number) => void): void | Promise<void>;
}

/** Tells how well a row serves as the header: 0 not at all, 1 in part, and 2 if it has every column that is needed. */
export type HeaderScore = (cells: readonly string[]) => number;

/** The header may follow this many title or comment rows. */
const MAX_TITLE_ROWS = 50;

/**
 * Opens a CSV, TSV, JSON Lines or Parquet file. For CSV and TSV, it picks the best-scoring delimiter and header row.
 *
 * @param defaultHeader - Makes up column names for a file without a header, from a row of data. Else it returns null.
 * @throws DataTableError, DataMissingError, DataUnreadableError, FormatError
 */
export async function openTableFile(
  path: string,
  scoreHeader: HeaderScore,
  defaultHeader: (cells: readonly string[]) => readonly string[] | null,
): Promise<Table> {
  if (/\.parquet$/i.test(path)) return await parquetTable(path);
  const text = decodeText(readWholeFile(path, 'a table', MAX_TABLE_BYTES)).replace(/\r+\n?/g, '\n');
  if (/\.(?:jsonl|ndjson)$/i.test(path) || /^\s*\{\s*"/.test(text)) return jsonLinesTable(path, text);

  let best = { score: -1, delimiter: ',', header: [] as readonly string[], lastHeaderRow: 0 };
  for (const delimiter of DELIMITERS) {
    let hasData = false;
    forEachRow(text, { delimiter, maxRows: MAX_TITLE_ROWS }, (cells, row) => {
      if (hasData) return;
      const names = defaultHeader(cells);
      const header = names ?? cells;
      // A header in the file beats a default one, and a row of several cells beats a single cell.
      const score = 2 * scoreHeader(header) + (names === null && cells.length > 1 ? 1 : 0);
      // Made-up names win only if no header was found, or the best one lacks a column (score < 4) and is not above.
      const isBetter = names === null || best.score < 1 || (best.lastHeaderRow >= row && best.score < 4);
      if (score > best.score && isBetter)
        best = { score, delimiter, header, lastHeaderRow: row - Number(names !== null) };
      hasData = names !== null;
    });
  }
  const { delimiter, header, lastHeaderRow } = best;
  return {
    path,
    header,
    read: (_, visit) =>
      forEachRow(text, { delimiter }, (cells, row, problem) => {
        // Tables that were joined with `cat` repeat their header.
        if (row <= lastHeaderRow || cells.every((cell, index) => cell === header[index])) return;
        if (problem !== null) throw new DataTableError(path, `Row ${row} has ${problem}. Correct its quotes.`);
        if (cells.slice(header.length).some((cell) => cell !== '')) {
          const counts = `${cells.length} cells, but the header has ${header.length}`;
          throw new DataTableError(path, `Row ${row} has ${counts}. Put values that contain "${delimiter}" in quotes.`);
        }
        visit(cells, row);
      }),
  };
}

function jsonLinesTable(path: string, text: string): Table {
  const lines = text.split('\n');
  const forEachRecord = (visit: (record: Readonly<Record<string, unknown>>, row: number) => void): void =>
    lines.forEach((line, index) => {
      if (line.trim() !== '') visit(parseRecord(path, line, index + 1), index + 1);
    });
  const keys = new Set<string>();
  forEachRecord((record) => Object.keys(record).forEach((key) => keys.add(key)));
  const header = [...keys];
  return {
    path,
    header,
    read: (columns, visit) => forEachRecord((record, row) => visit(cellsOf(path, header, columns, record, row), row)),
  };
}

function parseRecord(path: string, line: string, row: number): Readonly<Record<string, unknown>> {
  let value: unknown = null;
  try {
    // Python's json module writes a missing number as NaN. Strings are matched first, so that they stay as they are.
    value = JSON.parse(line.trim().replace(/"(?:[^"\\]|\\.)*"|NaN/g, (token) => (token === 'NaN' ? 'null' : token)));
  } catch {
    // The message below covers this too.
  }
  if (isRecord(value)) return value;
  throw new DataTableError(path, `Line ${row} is not a JSON object. JSON Lines has one whole object on each line.`);
}

async function parquetTable(path: string): Promise<Table> {
  const [parquet, { compressors }] = await Promise.all([import('hyparquet'), import('hyparquet-compressors')]);
  const guarded = async <T>(read: () => Promise<T>): Promise<T> => {
    try {
      return await read();
    } catch (cause) {
      if (cause instanceof DataError || 'syscall' in (cause as Error)) throw asDataError(path, cause);
      const problem = `It is not a complete Parquet file (${(cause as Error).message}). Copy or write it again.`;
      throw new DataTableError(path, problem, { cause });
    }
  };
  const file = await guarded(() => parquet.asyncBufferFromFile(path));
  const metadata = await guarded(() => parquet.parquetMetadataAsync(file));
  const schema = await guarded(() => Promise.resolve(parquet.parquetSchema(metadata)));
  const header = schema.children.map(({ element }) => element.name);
  return {
    path,
    header,
    read: (columns, visit) =>
      guarded(async () => {
        const names = columns.map((column) => header[column] as string);
        let row = 0;
        for (const group of metadata.row_groups) {
          const rows = { rowStart: row, rowEnd: row + Number(group.num_rows) };
          const records = await parquet.parquetReadObjects({ file, metadata, compressors, columns: names, ...rows });
          for (const record of records) visit(cellsOf(path, header, columns, record, ++row), row);
        }
      }),
  };
}

function cellsOf(
  path: string,
  header: readonly string[],
  columns: readonly number[],
  record: Readonly<Record<string, unknown>>,
  row: number,
): string[] {
  const textOf = (value: unknown, name: string): string => {
    if (value === null || value === undefined || Number.isNaN(value)) return '';
    if (typeof value === 'string') return value.trim();
    if (Number.isInteger(value) && !Number.isSafeInteger(value)) {
      throw new DataTableError(path, `In row ${row}, ${name} is too large to be exact. Store it as a string.`);
    }
    if (typeof value === 'number' || typeof value === 'bigint' || typeof value === 'boolean') return String(value);
    if (Array.isArray(value)) return `[${value.map((entry) => textOf(entry, name)).join(' ')}]`;
    // Hugging Face stores an image as { bytes, path }.
    const image = value as { readonly bytes?: unknown; readonly path?: unknown };
    if ((image.bytes ?? null) === null && typeof image.path === 'string') return image.path;
    const problem = `In row ${row}, ${name} holds an embedded image or an object, not text or a number.`;
    throw new DataTableError(path, `${problem} Save the images as files and list their paths and labels.`);
  };
  const cells = header.map(() => '');
  for (const column of columns) {
    const name = header[column] as string;
    cells[column] = textOf(Object.hasOwn(record, name) ? record[name] : null, name);
  }
  return cells;
}
