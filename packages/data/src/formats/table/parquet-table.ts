import { isUtf8 } from 'node:buffer';
import { createHash } from 'node:crypto';
import { mkdirSync, readFileSync, realpathSync, statSync } from 'node:fs';
import { writeFile } from 'node:fs/promises';
import { dirname, join } from 'node:path';
import { isRecord, replaceFile } from '@circlet/common';
import { inWritableCache } from '@circlet/common/internal/folders';
import { isInstance } from '@circlet/common/internal/realms';
import type { FileMetaData, SchemaTree } from 'hyparquet';
import { READER_VERSION } from '../../core/reader-version.ts';
import { DataCacheError, DataError, DataTableError } from '../../errors.ts';
import { buildFileOnce } from '../emoji/build-once.ts';
import { defaultCacheDir } from '../../core/cache-dir.ts';
import { asDataError } from '../folder.ts';
import { cellsOf, type ReadOptions, type Table } from './table.ts';

/** `name` is an embedded image's file name (default: the column's name), or else an external image's path, or ''. */
type ImageCell = readonly [name: string, isEmbedded: boolean];

/** The cells of an image column, and the cache folder to which its embedded images were copied. */
type ExtractedImages = { readonly folder: string; readonly rows: readonly ImageCell[] };

type Row = Record<string, unknown>;

const FILES_PER_FOLDER = 1000;
const CONCURRENT_WRITES = 16;

/**
 * Opens a Parquet file, and reads it one row group at a time. As on the Hugging Face Hub, a column may hold image files,
 * and the metadata may name the classes of an integer column.
 *
 * @throws DataTableError, DataMissingError, DataUnreadableError
 */
export async function parquetTable(path: string, options: ReadOptions): Promise<Table> {
  const { readerVersion = READER_VERSION, cacheDir = defaultCacheDir() } = options;
  const [parquet, { compressors }] = await Promise.all([import('hyparquet'), import('hyparquet-compressors')]);
  const file = await withTableErrors(path, () => parquet.asyncBufferFromFile(path));
  const metadata = await withTableErrors(path, () => parquet.parquetMetadataAsync(file));
  const { children: schemas } = await withTableErrors(path, () => parquet.parquetSchema(metadata));
  const header = schemas.map(({ element }) => element.name);
  async function* rowGroups(columns: string[], { utf8 }: { utf8: boolean }): AsyncGenerator<Row[]> {
    let rowStart = 0;
    for (const group of metadata.row_groups) {
      const rows = { rowStart, rowEnd: rowStart + Number(group.num_rows) };
      rowStart = rows.rowEnd;
      yield await withTableErrors(path, () =>
        parquet.parquetReadObjects({ file, metadata, compressors, columns, utf8, ...rows }),
      );
    }
  }
  // Older runs keep file-reading rules before version 3, which use neither class names nor a guessed image column.
  const classNames =
    readerVersion >= 3 ? await withTableErrors(path, () => classNamesOf(metadata)) : new Map<string, string[]>();
  // `read` sets this if the path column holds embedded images, which it copies to the cache. Rows count from 1.
  let images: ExtractedImages | undefined;

  const read: Table['read'] = async (columns, visit, pathColumn) => {
    const pathSchema = schemas[pathColumn] as SchemaTree;
    if (isImageStruct(pathSchema) || isBinary(pathSchema)) {
      const name = header[pathColumn] as string;
      images = await inWritableCache(cacheFolderOf(path, name, cacheDir), (folder) =>
        extractImages(folder, name, rowGroups([name], { utf8: false })),
      );
    }
    const textColumns = columns.filter((column) => images === undefined || column !== pathColumn);
    const textHeader = textColumns.map((column) => header[column] as string);
    let row = 0;
    const visitRecord = (record: Row): void => {
      for (const [key, classes] of classNames) record[key] = classNameOf(record[key], classes);
      row++;
      const cells = cellsOf(path, header, textColumns, record, row);
      if (images !== undefined) {
        const [imageName] = images.rows[row - 1] ?? [];
        cells[pathColumn] = imageName ?? '';
      }
      visit(cells, row);
    };
    // If only the image column is wanted, the file need not be read again.
    if (textColumns.length === 0) images?.rows.forEach(() => visitRecord({}));
    else for await (const records of rowGroups(textHeader, { utf8: true })) records.forEach(visitRecord);
  };
  return {
    path,
    header,
    ...(readerVersion >= 3 && { imageColumn: guessImageColumn(schemas) }),
    read: (columns, visit, pathColumn) => withTableErrors(path, () => read(columns, visit, pathColumn)),
    embeddedFile(row) {
      if (images === undefined) return undefined;
      const [, isEmbedded] = images.rows[row - 1] ?? [];
      return isEmbedded === true ? fileOfRow(images.folder, row) : undefined;
    },
  };
}

async function withTableErrors<T>(path: string, read: () => T | Promise<T>): Promise<T> {
  try {
    return await read();
  } catch (cause) {
    if (cause instanceof DataError || 'syscall' in (cause as Error)) throw asDataError(path, cause);
    const isPointer = statSync(path).size < 1024 && readFileSync(path, 'latin1').startsWith('version https://git-lfs');
    const problem = `It is not a complete Parquet file (${(cause as Error).message}). Copy or write it again.`;
    throw new DataTableError(path, isPointer ? 'It is a Git LFS pointer. Run git lfs pull.' : problem, { cause });
  }
}

/** Suggests the column that the caller should pass to `read` as `pathColumn`. */
function guessImageColumn(schemas: readonly SchemaTree[]): string | undefined {
  const names = schemas.filter(isImageStruct).map(({ element }) => element.name);
  return names.length === 1 ? names[0] : names.find((name) => /^(?:image|img)$/i.test(name));
}

/** The Hub stores an image as a struct of `bytes` and `path`, either of which may be null. */
function isImageStruct({ children }: SchemaTree): boolean {
  return children.some(({ element }) => element.name === 'bytes');
}

function isBinary({ element }: SchemaTree): boolean {
  return element.type === 'BYTE_ARRAY' && (element.converted_type ?? element.logical_type) === undefined;
}

/** Returns the names of each `ClassLabel` column. A name that several classes share gets their numbers. */
function classNamesOf({ key_value_metadata: entries = [] }: FileMetaData): Map<string, string[]> {
  const parsed: unknown = JSON.parse(entries.find(({ key }) => key === 'huggingface')?.value ?? '{}');
  const features = isRecord(parsed) && isRecord(parsed['info']) ? parsed['info']['features'] : undefined;
  const byColumn = new Map<string, string[]>();
  for (const [column, feature] of Object.entries(isRecord(features) ? features : {})) {
    if (!isRecord(feature) || !Array.isArray(feature['names'])) continue;
    const names = feature['names'].map((name) => String(name).trim().normalize('NFC'));
    const counts = new Map<string, number>();
    for (const name of names) counts.set(name, (counts.get(name) ?? 0) + 1);
    byColumn.set(
      column,
      names.map((name, index) => (counts.get(name) === 1 ? name : `${name} (${index})`)),
    );
  }
  return byColumn;
}

/** A negative number marks a row without a label, as in many test splits. */
function classNameOf(value: unknown, names: readonly string[]): unknown {
  if (typeof value !== 'number' && typeof value !== 'bigint') return value;
  return value < 0 ? null : (names[Number(value)] ?? value);
}

function cacheFolderOf(path: string, column: string, cacheDir: string): string {
  // Unlike the modification time, the time of the last status change cannot be copied or set back.
  const { size, mtimeMs, ctimeMs } = statSync(path);
  const key = createHash('sha256').update([realpathSync(path), size, mtimeMs, ctimeMs, column].join('\0'));
  return join(cacheDir, `parquet-${key.digest('hex').slice(0, 16)}`);
}

function fileOfRow(folder: string, row: number): string {
  return join(folder, String(Math.floor(row / FILES_PER_FOLDER)), String(row));
}

/**
 * Copies a column's images into the cache, once. Parquet compresses a hundred images or more as one page, so reading them
 * in place in training's random order would decompress all of those for each one. The list of rows is written last.
 *
 * @throws DataCacheError
 */
async function extractImages(
  folder: string,
  column: string,
  rowGroups: AsyncIterable<Row[]>,
): Promise<ExtractedImages> {
  const list = join(folder, 'rows.json');
  const extract = async (cell: unknown, row: number): Promise<ImageCell> => {
    const struct = isInstance(cell, Uint8Array) ? asImageOrPath(cell) : cell;
    const { bytes = null, path = null }: Row = isRecord(struct) ? struct : {};
    const name = typeof path === 'string' ? path.trim() : '';
    if (!isInstance(bytes, Uint8Array)) return [name, false];
    try {
      mkdirSync(dirname(fileOfRow(folder, row)), { recursive: true });
      await replaceFile(fileOfRow(folder, row), (partial) => writeFile(partial, bytes));
    } catch (cause) {
      throw new DataCacheError(folder, (cause as Error).message, { cause });
    }
    return [name.split(/[/\\]/).at(-1) || column, true];
  };
  await buildFileOnce(list, async function* () {
    const rows: ImageCell[] = [];
    for await (const records of rowGroups) {
      for (let from = 0; from < records.length; from += CONCURRENT_WRITES) {
        const batch = records.slice(from, from + CONCURRENT_WRITES);
        const firstRow = rows.length + 1;
        const cells = await Promise.all(batch.map((record, index) => extract(record[column], firstRow + index)));
        rows.push(...cells);
      }
    }
    yield Buffer.from(JSON.stringify(rows));
  });
  return { folder, rows: JSON.parse(readFileSync(list, 'utf8')) as ImageCell[] };
}

/** Some writers store paths as binary cells. A cell counts as a path if it is UTF-8 without a NUL or a line feed. */
function asImageOrPath(bytes: Uint8Array): Row {
  const isPath = isUtf8(bytes) && !bytes.includes(0) && !bytes.includes(10);
  return isPath ? { path: Buffer.from(bytes).toString() } : { bytes };
}
