import { existsSync, statSync } from 'node:fs';
import { type FileHandle, open } from 'node:fs/promises';
import { isCount, WorkerUsageError } from '@circlet/common';
import { embeddingFiles, type EmbeddingsAbout, fieldsOf, metadataOf, readAbout } from '../embed/about.ts';
import { jsonLines } from '../embed/json-lines.ts';
import { type EmbeddedItem, LAYOUTS } from '../embed/layout.ts';
import { EmbeddingsDamagedError } from '../errors.ts';

// Shapes: G = rows of a block, D = dimension.

/** The embeddings that a search runs over. */
export interface EmbeddingRows {
  /** The path of the embeddings file, or of the images if there is none. */
  readonly path: string;
  /** The metadata. `mirrored` says whether each row includes the embedding of the image's horizontal flip. */
  readonly about: Pick<EmbeddingsAbout, 'rows' | 'dimension' | 'mirrored'> & {
    readonly model: Pick<EmbeddingsAbout['model'], 'sha256'>;
    readonly data: Pick<EmbeddingsAbout['data'], 'name'>;
  };
  /** Yields the rows in blocks of shape [G, D]. @throws EmbeddingsDamagedError */
  blocks(): AsyncIterable<Float32Array> | Iterable<Float32Array>;
  /** Returns the images of some rows. @throws EmbeddingsDamagedError */
  itemsOf(rows: ReadonlySet<number>): Promise<ReadonlyMap<number, EmbeddedItem>>;
}

/** The rows of a file that `embed` wrote. */
export interface EmbeddingsFile extends EmbeddingRows {
  readonly about: EmbeddingsAbout;
}

/** A block has 32 MiB, which takes about 10 ms to read. */
const BLOCK_VALUES = 2 ** 23;

/** Opens an embeddings file, to read `blockValues` numbers at once. @throws WorkerUsageError, EmbeddingsDamagedError */
export function openEmbeddingsFile(path: string, blockValues: number = BLOCK_VALUES): EmbeddingsFile {
  const files = embeddingFiles(path);
  if (!existsSync(path)) {
    throw new WorkerUsageError(`--index: there is no file at ${path}; create one with circlet embed`);
  }
  if (!existsSync(files.about)) {
    throw new WorkerUsageError(
      `--index: ${files.about} is missing, which records the model of these embeddings; copy it there, or embed the images again`,
    );
  }
  const about = aboutOf(files.about);
  const { size } = statSync(path);
  if (size !== about.bytes) {
    throw new EmbeddingsDamagedError(path, `it should have ${about.bytes} bytes, it has ${size}`);
  }
  // A number takes at least one byte in every format.
  if (about.rows * about.dimension > size) {
    throw new EmbeddingsDamagedError(path, `${size} bytes are too few for ${about.rows} rows of ${about.dimension}`);
  }
  const rowsPerBlock = Math.min(about.rows, Math.max(1, Math.floor(blockValues / about.dimension)));
  return {
    path,
    about,
    async *blocks() {
      if (about.rows === 0) return;
      try {
        yield* about.layout === 'jsonl'
          ? jsonLinesBlocks(path, about, rowsPerBlock)
          : binaryBlocks(path, about, rowsPerBlock);
      } catch (error) {
        throw asIndexError(path, error);
      }
    },
    async itemsOf(rows) {
      try {
        // A .jsonl file has no separate list of images, because its own lines name them.
        return await itemsOfRows(files.items ?? path, rows);
      } catch (error) {
        throw asIndexError(files.items ?? path, error);
      }
    },
  };
}

function aboutOf(path: string): EmbeddingsAbout {
  try {
    return readAbout(path);
  } catch (error) {
    throw asIndexError(path, error);
  }
}

/** Turns an error of the file system into one with a code and a remedy. */
function asIndexError(path: string, error: unknown): Error {
  const { code = '', message } = error as NodeJS.ErrnoException;
  if (code.startsWith('CIRCLET_')) return error as Error;
  const text = `--index: cannot read ${path}: ${message}; check permissions and the disk`;
  return new WorkerUsageError(text, { cause: error });
}

/** Reads .npy and .safetensors, which hold float32 values after a header. */
async function* binaryBlocks(path: string, about: EmbeddingsAbout, rowsPerBlock: number): AsyncGenerator<Float32Array> {
  const { layout, rows, dimension } = about;
  const expectedHeader = LAYOUTS[layout].header(rows, dimension, metadataOf(about));
  await using file = await open(path, 'r');
  const header = new Uint8Array(expectedHeader.length);
  await readFully(file, path, header, 0);
  if (!expectedHeader.equals(header))
    throw new EmbeddingsDamagedError(path, `its header is not that of ${rows} rows of ${dimension}`);
  const rowBytes = Float32Array.BYTES_PER_ELEMENT * dimension;
  for (let first = 0; first < rows; first += rowsPerBlock) {
    const block = new Float32Array(Math.min(rowsPerBlock, rows - first) * dimension);
    await readFully(file, path, new Uint8Array(block.buffer), expectedHeader.length + first * rowBytes);
    yield block;
  }
}

async function* jsonLinesBlocks(
  path: string,
  about: EmbeddingsAbout,
  rowsPerBlock: number,
): AsyncGenerator<Float32Array> {
  const { dimension, rows } = about;
  let [block, numInBlock, total] = [new Float32Array(rowsPerBlock * dimension), 0, 0];
  for await (const line of jsonLines(path)) {
    const { embedding } = fieldsOf(line);
    const isComplete = Array.isArray(embedding) && embedding.length === dimension;
    if (!isComplete || !embedding.every((value) => typeof value === 'number')) {
      throw new EmbeddingsDamagedError(path, `line ${total + 1} has no embedding of ${dimension} numbers`);
    }
    block.set(embedding as number[], numInBlock * dimension);
    total++;
    if (++numInBlock < rowsPerBlock) continue;
    yield block;
    block = new Float32Array(rowsPerBlock * dimension);
    numInBlock = 0;
  }
  if (numInBlock > 0) yield block.slice(0, numInBlock * dimension);
  if (total !== rows) throw new EmbeddingsDamagedError(path, `it should have ${rows} lines, it has ${total}`);
}

async function itemsOfRows(path: string, rows: ReadonlySet<number>): Promise<ReadonlyMap<number, EmbeddedItem>> {
  const found = new Map<number, EmbeddedItem>();
  if (rows.size === 0) return found;
  if (!existsSync(path)) throw new EmbeddingsDamagedError(path, 'it is missing');
  let row = 0;
  for await (const line of jsonLines(path)) {
    if (rows.has(row)) {
      const { item, id, class: className } = fieldsOf(line);
      if (!isCount(item) || typeof id !== 'string' || id === '' || typeof className !== 'string') {
        throw new EmbeddingsDamagedError(path, `line ${row + 1} names no image`);
      }
      found.set(row, { item, id, class: className });
      if (found.size === rows.size) return found;
    }
    row++;
  }
  throw new EmbeddingsDamagedError(path, `it has ${row} lines, and more rows were found`);
}

async function readFully(file: FileHandle, path: string, into: Uint8Array, position: number): Promise<void> {
  for (let done = 0; done < into.length;) {
    const { bytesRead } = await file.read(into, done, into.length - done, position + done);
    if (bytesRead === 0) throw new EmbeddingsDamagedError(path, 'it became shorter while it was read');
    done += bytesRead;
  }
}
