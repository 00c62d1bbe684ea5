import { setImmediate as nextTurn } from 'node:timers/promises';
import { isRecord } from '@circlet/common';
import { isParquetName } from '../../core/file-names.ts';
import { DataTableError } from '../../errors.ts';
import { DELIMITERS, forEachRow } from './delimited.ts';
import { parquetTable } from './parquet-table.ts';
import { readTableText, type TableText } from './table-text.ts';
import { cellsOf, type ReadOptions, type Table } from './table.ts';

/** Tells how well a row serves as the header: 0 not at all, 1 in part, and 2 if it has every column that is needed. */
export type HeaderScore = (cells: readonly string[]) => number;

/** The header may follow this many title or comment rows. */
const MAX_TITLE_ROWS = 50;

/** One way to read the top of a CSV or TSV file. */
interface HeaderCandidate {
  readonly delimiter: string;
  readonly header: readonly string[];
  readonly score: number;
  /** Whether the file has no header, so that the names were made up from a row of data such as `a.jpg,cat`. */
  readonly isMadeUp: boolean;
  /** The data begins after this row. */
  readonly lastHeaderRow: number;
}

/**
 * Opens a CSV, TSV, JSON Lines or Parquet file. For CSV and TSV, it picks the best-scoring delimiter and header row.
 *
 * @param makeUpHeader - Makes up column names for a file without a header, from a row of data. Else it returns null.
 * @throws DataTableError, DataMissingError, DataUnreadableError, FormatError
 */
export async function openTableFile(
  path: string,
  scoreHeader: HeaderScore,
  makeUpHeader: (cells: readonly string[]) => readonly string[] | null,
  options: ReadOptions,
): Promise<Table> {
  if (isParquetName(path)) return await parquetTable(path, options);
  const text = await readTableText(path, options);
  const { encodingWarning } = text;
  const top = text.pieceAt(0);
  if (/\.(?:jsonl|ndjson)$/i.test(path) || /^\s*\{\s*"/.test(top))
    return { ...(await jsonLinesTable(path, text)), encodingWarning };

  const { delimiter, header, lastHeaderRow } = findHeader(top, scoreHeader, makeUpHeader);
  return {
    path,
    header,
    encodingWarning,
    read: (_, visit, _pathColumn, onShare) =>
      forEachRowOfPieces(text, delimiter, onShare, (cells, row, problem) => {
        // Tables that were joined with `cat` repeat their header.
        if (row <= lastHeaderRow || cells.every((cell, index) => cell === header[index])) return;
        if (problem !== null) throw new DataTableError(path, `Row ${row} has ${problem}. Correct its quotes.`);
        if (cells.length > header.length && cells.slice(header.length).some((cell) => cell !== '')) {
          const counts = `${cells.length} cells, but the header has ${header.length}`;
          throw new DataTableError(path, `Row ${row} has ${counts}. Put values that contain "${delimiter}" in quotes.`);
        }
        visit(cells, row);
      }),
  };
}

type VisitRow = Parameters<typeof forEachRow>[2];

/** A quoted cell may hold line breaks. If a piece ends within one, it is parsed together with up to this many more. */
const MAX_JOINED_PIECES = 16;

async function forEachRowOfPieces(
  text: TableText,
  delimiter: string,
  onShare: ((share: number) => void) | undefined,
  visit: VisitRow,
): Promise<void> {
  let [open, numOpen, rowsBefore] = ['', 0, 0];
  for (let index = 0; index < text.numPieces; index++) {
    const piece = open + text.pieceAt(index);
    const mayContinue = index + 1 < text.numPieces && numOpen < MAX_JOINED_PIECES && piece.includes('"');
    let endsInQuote = false;
    if (mayContinue) forEachRow(piece, { delimiter }, (_cells, _row, problem) => (endsInQuote = problem !== null));
    [open, numOpen] = endsInQuote ? [piece, numOpen + 1] : ['', 0];
    if (endsInQuote) continue;
    rowsBefore +=
      forEachRow(piece, { delimiter }, (cells, row, problem) => visit(cells, rowsBefore + row, problem)) - 1;
    onShare?.((index + 1) / text.numPieces);
    await nextTurn();
  }
}

/** Tries each delimiter with each row down to the first row of data. Of equal candidates, the first wins. */
function findHeader(
  text: string,
  scoreHeader: HeaderScore,
  makeUpHeader: (cells: readonly string[]) => readonly string[] | null,
): HeaderCandidate {
  let best: HeaderCandidate = { delimiter: ',', header: [], score: -Infinity, isMadeUp: true, lastHeaderRow: 0 };
  for (const delimiter of DELIMITERS) {
    let hasReachedData = false;
    forEachRow(text, { delimiter, maxRows: MAX_TITLE_ROWS }, (cells, row) => {
      if (hasReachedData) return;
      const madeUpHeader = makeUpHeader(cells);
      const isMadeUp = madeUpHeader !== null;
      const header = madeUpHeader ?? cells;
      const candidate = {
        delimiter,
        header,
        score: scoreHeader(header),
        isMadeUp,
        lastHeaderRow: isMadeUp ? row - 1 : row,
      };
      if (isBetter(candidate, best)) best = candidate;
      hasReachedData = isMadeUp;
    });
  }
  return best;
}

function isBetter(candidate: HeaderCandidate, best: HeaderCandidate): boolean {
  if (candidate.score < best.score) return false;
  if (candidate.score === best.score) return looksLikeHeader(candidate) && !looksLikeHeader(best);
  if (!candidate.isMadeUp) return true;
  // Made-up names must not displace a real header above the data, even one with unknown names such as `foo,bar`.
  const isBestUseless = best.score <= 0 && !looksLikeHeader(best);
  // If the best header so far is at or below this candidate's first data row, it is data split by a wrong delimiter.
  const isBestWithinData = best.lastHeaderRow > candidate.lastHeaderRow;
  return isBestUseless || isBestWithinData;
}

/** A row of one cell is more likely a title, or was split by the wrong delimiter. */
function looksLikeHeader({ isMadeUp, header }: HeaderCandidate): boolean {
  return !isMadeUp && header.length > 1;
}

async function jsonLinesTable(path: string, text: TableText): Promise<Table> {
  const forEachRecord = async (
    visit: (record: Readonly<Record<string, unknown>>, row: number) => void,
    onShare?: (share: number) => void,
  ): Promise<void> => {
    let firstRow = 1;
    for (let index = 0; index < text.numPieces; index++) {
      const lines = text.pieceAt(index).split('\n');
      for (const [at, line] of lines.entries()) {
        if (line.trim() !== '') visit(parseRecord(path, line, firstRow + at), firstRow + at);
      }
      firstRow += lines.length - 1;
      onShare?.((index + 1) / text.numPieces);
      await nextTurn();
    }
  };
  const keys = new Set<string>();
  await forEachRecord((record) => Object.keys(record).forEach((key) => keys.add(key)));
  const header = [...keys];
  return {
    path,
    header,
    read: (columns, visit, _pathColumn, onShare) =>
      forEachRecord((record, row) => visit(cellsOf(path, header, columns, record, row), row), onShare),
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
