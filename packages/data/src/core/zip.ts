import { isUtf8 } from 'node:buffer';
import { basename, resolve } from 'node:path';
import { type Entry, fromRandomAccessReaderPromise, getFileNameLowLevel, validateFileName, type ZipFile } from 'yauzl';
import { ArchiveCorruptError, ArchiveUnsupportedError, DataError } from '../errors.ts';
import { assertNotArchivedBenchmark } from '../formats/kinds.ts';
import { warnOfUnknown } from '../known-options.ts';
import { MAX_ENTRY_NAME_BYTES, MAX_FOLDER_DEPTH } from '../limits.ts';
import { BlockReader } from './block-reader.ts';
import { addFolder, buildIndex, type FoundFile, INDEX_OPTIONS, type IndexOptions } from './build-index.ts';
import { cleanArchivePath, nameOfBytes, parentOf, printablePath } from './file-names.ts';
import type { ImageDataset, ImageLocation } from './image-dataset.ts';
import { READER_VERSION, type ReaderVersion } from './reader-version.ts';
import { SkipLog } from './skipped-files.ts';
import { openWindow } from './window.ts';

interface ZipEntry extends FoundFile {
  readonly location: ImageLocation;
}

// These values are from the zip specification, APPNOTE 4.4.2, 4.4.4, 4.4.5 and 4.6.9.
const MADE_ON_UNIX = 3;
const STORED = 0;
const DEFLATED = 8;
const UTF8_FLAG = 0x800;
const UNICODE_PATH_FIELD = 0x7075;

/**
 * Opens a zip file of images without unpacking it. Only its central directory is read here, and images are read later
 * by offset. Zip64 is supported, and entries may be stored or deflated.
 *
 * @throws DataMissingError, DataUnreadableError, ArchiveCorruptError, ArchiveUnsupportedError, FormatUnsupportedError,
 * NoImagesError, EmptyClassError
 */
export async function openZip(path: string, options: IndexOptions = {}): Promise<ImageDataset> {
  warnOfUnknown('openZip', options, INDEX_OPTIONS);
  const zip = await openArchive(path);
  const files: ZipEntry[] = [];
  const folders = new Set<string>();
  try {
    for await (const entry of zip.eachEntry()) {
      const { name, isFolder } = nameOf(entry, options.readerVersion ?? READER_VERSION);
      assertValidEntryName(path, name, entry);
      addFolder(folders, isFolder ? name : parentOf(name));
      if (!isFolder) files.push(foundFile(resolve(path), name, entry, zip.fileSize));
    }
  } catch (error) {
    throw asArchiveError(path, error);
  } finally {
    zip.close();
  }
  const fileNames = files.map((file) => file.path);
  assertNotArchivedBenchmark(path, 'a zip file', fileNames, folders);
  const listing = { root: path, name: basename(path), files, folders, skipLog: new SkipLog() };
  return buildIndex({ ...listing, locate: ({ location }) => location }, options);
}

/** Returns an entry's path with forward slashes. Older runs use `version` 1, which leaves the decoding to yauzl. */
function nameOf(entry: Entry, version: ReaderVersion): { readonly name: string; readonly isFolder: boolean } {
  const { generalPurposeBitFlag: flags, fileNameRaw: bytes, extraFields } = entry;
  if (version === 1) {
    const name = getFileNameLowLevel(flags, bytes, extraFields, /* keepsBackslashes */ false);
    return { name: name.replace(/\/+$/, ''), isFolder: name.endsWith('/') };
  }
  const decoded = decodeName(entry);
  // Some Windows tools separate with backslashes. In Shift JIS and GBK, that byte can be the second half of a character.
  // That is assumed if a non-UTF-8 name has slashes too. A full-width backslash then keeps it from splitting the name.
  const isBackslashInCharacter = !isUtf8(bytes) && decoded.includes('/');
  const name = isBackslashInCharacter ? decoded.replaceAll('\\', '＼') : decoded.replaceAll('\\', '/');
  // A leading slash is kept, so that the validation rejects an absolute path.
  return { name: (name.startsWith('/') ? '/' : '') + cleanArchivePath(name), isFolder: name.endsWith('/') };
}

/** By the specification, a name without the UTF-8 flag is code page 437. macOS and Linux write raw bytes instead. */
function decodeName({ generalPurposeBitFlag: flags, fileNameRaw: bytes, extraFields, versionMadeBy }: Entry): string {
  // The upper byte of `versionMadeBy` names the operating system that wrote the entry.
  const isRawName = isUtf8(bytes) || (flags & UTF8_FLAG) !== 0 || versionMadeBy >> 8 === MADE_ON_UNIX;
  const hasUnicodeField = extraFields.some(({ id }) => id === UNICODE_PATH_FIELD);
  // Latin-1 only carries the bytes to `nameOfBytes`, which decodes UTF-8 and escapes anything else.
  if (isRawName && !hasUnicodeField) return printablePath(nameOfBytes(bytes.toString('latin1')));
  const keepsBackslashes = true;
  return getFileNameLowLevel(flags, bytes, extraFields, keepsBackslashes);
}

async function openArchive(path: string): Promise<ZipFile> {
  const file = await openWindow(path);
  try {
    const options = { lazyEntries: true, autoClose: false, decodeStrings: false };
    return await fromRandomAccessReaderPromise(new BlockReader(file), file.bytes, options);
  } catch (error) {
    await file[Symbol.asyncDispose]();
    throw asArchiveError(path, error);
  }
}

/** A failed read is a DataError already. Any other error is yauzl's, which has found no valid central directory. */
function asArchiveError(path: string, cause: unknown): DataError {
  return cause instanceof DataError ? cause : new ArchiveCorruptError(path, (cause as Error).message, { cause });
}

/** Limits a name's length and depth, because the index stores the path of each of its parent folders. */
function assertValidEntryName(path: string, fileName: string, { fileNameLength }: Entry): void {
  const problem = validateFileName(fileName);
  if (problem !== null) throw new ArchiveCorruptError(path, problem);
  const depth = fileName.split('/').length - 1;
  if (fileNameLength <= MAX_ENTRY_NAME_BYTES && depth <= MAX_FOLDER_DEPTH) return;
  const found = fileNameLength > MAX_ENTRY_NAME_BYTES ? `of ${fileNameLength} bytes` : `of ${depth} folders`;
  const limits = `${MAX_ENTRY_NAME_BYTES} bytes and ${MAX_FOLDER_DEPTH} folders`;
  throw new ArchiveCorruptError(path, `expected names of at most ${limits}, got one ${found}`);
}

function foundFile(path: string, fileName: string, entry: Entry, archiveBytes: number): ZipEntry {
  const { compressionMethod, relativeOffsetOfLocalHeader: headerOffset, compressedSize } = entry;
  if (entry.isEncrypted()) throw new ArchiveUnsupportedError(path, fileName, 'encrypted');
  if (compressionMethod !== STORED && compressionMethod !== DEFLATED) {
    throw new ArchiveUnsupportedError(path, fileName, `compressed with method ${compressionMethod}`);
  }
  // The 30-byte local header and the name precede the data.
  if (headerOffset + 30 + entry.fileNameLength + compressedSize > archiveBytes) {
    throw new ArchiveCorruptError(path, `entry "${fileName}" lies beyond the end of the file`);
  }
  const location = {
    kind: 'zip',
    path,
    headerOffset,
    compressedBytes: compressedSize,
    bytes: entry.uncompressedSize,
    deflated: compressionMethod === DEFLATED,
    crc32: entry.crc32,
  } as const;
  return { path: fileName, bytes: entry.uncompressedSize, location };
}
