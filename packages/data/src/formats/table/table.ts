import type { ReaderOptions } from '../../core/reader-version.ts';
import type { ProgressOptions } from '../../core/walk-progress.ts';
import { DataTableError } from '../../errors.ts';

export interface ReadOptions extends ReaderOptions, ProgressOptions {
  /** Images inside a table are copied below this folder. Default: Circlet's cache. */
  readonly cacheDir?: string;
}

/** A table whose header is known. Every cell is text, so `007` stays `007`, and a missing value is ''. */
export interface Table {
  readonly path: string;
  readonly header: readonly string[];
  /** The column whose type shows that it holds the images. */
  readonly imageColumn?: string | undefined;
  /** Says how the text was decoded, if that was a guess. */
  readonly encodingWarning?: string | undefined;
  /**
   * Reads the rows that are not empty. Only the wanted columns are sure to be filled.
   *
   * @param visit - Receives the cells and the row's number as an editor or a spreadsheet shows it.
   * @param pathColumn - The column of the images. The cell of an embedded image holds its name.
   */
  read(
    columns: readonly number[],
    visit: (cells: readonly string[], row: number) => void,
    pathColumn: number,
    onShare?: (share: number) => void,
  ): Promise<void>;
  /** After `read`, returns the absolute path of the copy of a row's image, if the table embeds it. */
  readonly embeddedFile?: ((row: number) => string | undefined) | undefined;
}

/** Converts the wanted columns of a JSON or Parquet record to text. @throws DataTableError */
export function cellsOf(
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
    throw new DataTableError(path, `${problem} Name other columns with --columns, or save the images as files.`);
  };
  const cells = header.map(() => '');
  for (const column of columns) {
    const name = header[column] as string;
    cells[column] = textOf(Object.hasOwn(record, name) ? record[name] : null, name);
  }
  return cells;
}
