import { createHash } from 'node:crypto';
import { createWriteStream, mkdirSync } from 'node:fs';
import { dirname, resolve, sep } from 'node:path';
import type { Readable } from 'node:stream';
import { pipeline } from 'node:stream/promises';
import { text } from 'node:stream/consumers';
import { open, type Entry, type ZipFile } from 'yauzl';
import { InstallError } from '../errors.ts';
import { diskFull, isFull } from './disk.ts';
import { MAX_RECORD_BYTES, MAX_UNPACKED_BYTES, MAX_WHEEL_ENTRIES } from './limits.ts';

export interface UnpackRequest {
  readonly wheel: string;
  readonly directory: string;
  /** Whether a file, named by its path in the wheel, is unpacked. */
  readonly wanted: (path: string) => boolean;
  readonly onBytes?: (bytes: number, total: number) => void;
  readonly signal?: AbortSignal;
}

/**
 * Extracts the wanted files of a wheel with their folders, and checks each one's SHA-256 against the wheel's RECORD.
 *
 * @returns The number of files.
 * @throws InstallError when the wheel is damaged or the disk is full
 */
export async function unpackWheel(request: UnpackRequest): Promise<number> {
  const { wheel, signal } = request;
  try {
    const zip = await openZip(wheel);
    try {
      return await unpackEntries(zip, request);
    } finally {
      zip.close();
    }
  } catch (cause) {
    signal?.throwIfAborted();
    throw isFull(cause)
      ? diskFull(cause)
      : new InstallError(`the downloaded wheel is damaged (${(cause as Error).message})`, 'try again', {
          cause,
          fault: 'damaged',
        });
  }
}

/** Extracts the wanted files of a Python wheel, and checks them against its RECORD, the list of their hashes. */
async function unpackEntries(zip: ZipFile, { directory, wanted, onBytes, signal }: UnpackRequest): Promise<number> {
  if (zip.entryCount > MAX_WHEEL_ENTRIES) {
    throw new Error(`it says that it has ${zip.entryCount} files, more than ${MAX_WHEEL_ENTRIES}`);
  }
  const entries = await listEntries(zip);
  const record = entries.find(({ fileName }) => /^[^/]+\.dist-info\/RECORD$/.test(fileName));
  if (record === undefined) {
    throw new Error('it has no RECORD');
  }
  if (record.uncompressedSize > MAX_RECORD_BYTES) {
    throw new Error(`its RECORD has ${record.uncompressedSize} bytes, more than ${MAX_RECORD_BYTES}`);
  }
  const expected = parseRecord(await text(await openEntry(zip, record)));
  const chosen = entries.filter(({ fileName }) => !fileName.endsWith('/') && wanted(fileName));
  const total = chosen.reduce((sum, { uncompressedSize }) => sum + uncompressedSize, 0);
  if (total > MAX_UNPACKED_BYTES) {
    throw new Error(`its files have ${total} bytes, more than ${MAX_UNPACKED_BYTES}`);
  }
  let bytes = 0;
  for (const entry of chosen) {
    const hash = createHash('sha256');
    const target = resolve(directory, entry.fileName);
    if (!target.startsWith(`${resolve(directory)}${sep}`)) {
      throw new Error(`${entry.fileName} would be unpacked outside the target folder`);
    }
    mkdirSync(dirname(target), { recursive: true });
    await pipeline(
      await openEntry(zip, entry),
      async function* (chunks: AsyncIterable<Buffer>) {
        for await (const chunk of chunks) {
          hash.update(chunk);
          bytes += chunk.length;
          onBytes?.(bytes, total);
          yield chunk;
        }
      },
      // Every file is made executable, because CUDA's tools are among them.
      createWriteStream(target, { mode: 0o755 }),
      signal === undefined ? {} : { signal },
    );
    if (hash.digest('base64url') !== expected.get(entry.fileName)) {
      throw new Error(`${entry.fileName} does not match the wheel's RECORD`);
    }
  }
  return chosen.length;
}

/** Parses lines of `path,sha256=<base64url>,<size>` (PEP 427). A path is quoted only if it contains a comma. */
function parseRecord(record: string): Map<string, string> {
  return new Map(
    [...record.matchAll(/^"?(.+?)"?,sha256=([\w-]+)=*,\d*\r?$/gm)].map(([, path, hash]) => [path ?? '', hash ?? '']),
  );
}

/** Lists an archive's entries. yauzl rejects absolute paths and `..`. */
function listEntries(zip: ZipFile): Promise<Entry[]> {
  return new Promise((resolve, reject) => {
    const entries: Entry[] = [];
    zip.on('entry', (entry: Entry) => {
      entries.push(entry);
      zip.readEntry();
    });
    zip.on('end', () => resolve(entries));
    zip.on('error', reject);
    zip.readEntry();
  });
}

function openZip(path: string): Promise<ZipFile> {
  return new Promise((resolve, reject) => {
    open(path, { lazyEntries: true, autoClose: false }, (error, zip) => (error ? reject(error) : resolve(zip)));
  });
}

function openEntry(zip: ZipFile, entry: Entry): Promise<Readable> {
  return new Promise((resolve, reject) => {
    zip.openReadStream(entry, (error, stream) => {
      if (error) return reject(error);
      // The reader gets the first error. yauzl may emit a second one, which without a listener would crash the process.
      stream.on('error', () => undefined);
      resolve(stream);
    });
  });
}
