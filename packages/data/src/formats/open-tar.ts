import { createHash } from 'node:crypto';
import { createReadStream } from 'node:fs';
import { realpath, stat } from 'node:fs/promises';
import { basename, join, resolve } from 'node:path';
import { pipeline } from 'node:stream';
import { createGunzip } from 'node:zlib';
import { inWritableCache } from '@circlet/common/internal/folders';
import { addFolder, buildIndex, type FoundFile, type IndexOptions } from '../core/build-index.ts';
import type { LinkOptions } from '../core/data-folder.ts';
import { cleanArchivePath, nameOfBytes, parentOf, printablePath } from '../core/file-names.ts';
import type { ImageDataset } from '../core/image-dataset.ts';
import { SkipLog } from '../core/skipped-files.ts';
import { type ProgressOptions, walkProgress } from '../core/walk-progress.ts';
import { openWindow } from '../core/window.ts';
import { DataError, FormatError, FormatUnsupportedError, NoImagesError } from '../errors.ts';
import { MAX_ENTRY_NAME_BYTES, MAX_FOLDER_DEPTH } from '../limits.ts';
import { buildFileOnce } from './emoji/build-once.ts';
import { defaultCacheDir } from '../core/cache-dir.ts';
import { asDataError } from './folder.ts';
import { assertNotArchivedBenchmark } from './kinds.ts';
import { isWebDatasetShard, openWebDataset } from './webdataset/open-webdataset.ts';
import { tarMembers } from './webdataset/tar.ts';

interface TarOptions extends IndexOptions, LinkOptions, ProgressOptions {
  readonly cacheDir?: string;
}

interface TarFile extends FoundFile {
  readonly offset: number;
}

const FORMAT = 'a tar archive';

/**
 * Opens a tar or tar.gz archive: a WebDataset shard if its images come with label files, and otherwise a packed folder.
 *
 * @throws FormatError, FormatUnsupportedError, DataCacheError, NoImagesError, EmptyClassError, DataLayoutError
 */
export async function openTar(path: string, options: TarOptions): Promise<ImageDataset> {
  const plainTarPath = await uncompressedPathOf(path, options);
  const dataset = (await isWebDatasetShard(plainTarPath))
    ? await openWebDataset(plainTarPath, options)
    : await openPackedFolder(path, plainTarPath, options).catch((error: unknown) => {
        // No images were found in class folders, so the archive may be a malformed WebDataset shard.
        if (error instanceof NoImagesError) return openWebDataset(plainTarPath, options);
        throw error;
      });
  if (plainTarPath === resolve(path)) return dataset;
  return {
    ...dataset,
    notes: [...dataset.notes, `${basename(path)} is read from its uncompressed copy ${plainTarPath}`],
  };
}

/** Indexes a tar file that holds a folder of images, without unpacking it. `path` only names it for the user. */
async function openPackedFolder(path: string, plainTarPath: string, options: TarOptions): Promise<ImageDataset> {
  // A later member replaces an earlier one of the same name, as it does when the archive is unpacked.
  const files = new Map<string, TarFile>();
  const folders = new Set<string>();
  const skipLog = new SkipLog();
  const reportProgress = walkProgress([plainTarPath], options);
  await using reader = await openWindow(plainTarPath);
  try {
    // A name may not be UTF-8. Latin-1 hands its raw bytes, one per character, to `nameOfBytes`, which decodes them.
    for await (const member of tarMembers(reader, (bytes) => printablePath(nameOfBytes(bytes.toString('latin1'))))) {
      const name = cleanArchivePath(member.name);
      if (name.length > MAX_ENTRY_NAME_BYTES || name.split('/').length > MAX_FOLDER_DEPTH + 1) {
        throw new Error(`a name has more than ${MAX_ENTRY_NAME_BYTES} bytes or ${MAX_FOLDER_DEPTH} folders`);
      }
      addFolder(folders, member.isFolder ? name : parentOf(name));
      if (member.isFolder) continue;
      const { link } = member;
      // A link shares the contents of the earlier member that it points to.
      const target = link?.isSymbolic === true ? join(parentOf(name), link.target) : link?.target;
      const contents = member.isFile ? member : files.get(cleanArchivePath(target ?? ''));
      if (files.has(name)) skipLog.add('duplicate', name);
      if (contents === undefined) skipLog.add(link === null ? 'specialFile' : 'brokenLink', name);
      else files.set(name, { path: name, bytes: contents.bytes, offset: contents.offset });
      reportProgress(/* file index */ 0, member.offset + member.bytes);
    }
  } catch (cause) {
    throw cause instanceof DataError ? cause : new FormatError(path, FORMAT, (cause as Error).message, { cause });
  }
  // A benchmark such as Market-1501 must be unpacked for its own reader, because its folders are not its classes.
  assertNotArchivedBenchmark(path, FORMAT, files.keys(), folders);
  const listing = { root: path, name: basename(path), files: [...files.values()], folders, skipLog };
  return buildIndex(
    { ...listing, locate: ({ offset, bytes }) => ({ kind: 'bytes', path: plainTarPath, offset, bytes }) },
    options,
  );
}

/** Training reads images in random order, which gzip does not allow. A compressed archive is therefore expanded once into the cache. */
async function uncompressedPathOf(
  path: string,
  { cacheDir = defaultCacheDir(), onProgress }: TarOptions,
): Promise<string> {
  await using reader = await openWindow(path);
  const magic = (await reader.read(0, 6)).toString('hex');
  if (/^(?:425a683[1-9]3141|fd377a585a00|28b52ffd)/.test(magic)) {
    const remedy = 'unpack it into a folder with tar -xf, or decompress it to a .tar';
    throw new FormatUnsupportedError(path, 'compressed with bzip2, xz or zstd', remedy);
  }
  const isGzip = magic.startsWith('1f8b');
  if (!isGzip) return resolve(path);
  // Unlike the modification time, the time of the last status change cannot be copied or set back.
  const { size, mtimeMs, ctimeMs } = await stat(path);
  const key = createHash('sha256').update(`${await realpath(path)}\0${size}\0${mtimeMs}\0${ctimeMs}`);
  const name = `${basename(path).replace(/\.(?:tgz|tar\.gz|tar)$/i, '')}.tar`;
  const cached = join(cacheDir, `tar-${key.digest('hex').slice(0, 16)}`, name);
  async function* expand(): AsyncGenerator<Buffer> {
    const source = createReadStream(path);
    try {
      // The loop receives the pipeline's errors.
      for await (const chunk of pipeline(source, createGunzip({ chunkSize: 2 ** 20 }), () => undefined)) {
        onProgress?.(source.bytesRead, size);
        yield chunk as Buffer;
      }
    } catch (cause) {
      if ('syscall' in (cause as Error)) throw asDataError(path, cause);
      throw new FormatError(path, 'a complete gzip file', (cause as Error).message, { cause });
    }
  }
  return await inWritableCache(cached, (copy) => buildFileOnce(copy, expand).then(() => copy));
}
