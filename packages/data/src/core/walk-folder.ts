import { lstat, stat, type Stats } from 'node:fs';
import { readdir } from 'node:fs/promises';
import { basename, join } from 'node:path';
import { promisify } from 'node:util';
import { readable } from '@circlet/common';
import { DataUnreadableError } from '../errors.ts';
import { MAX_FOLDER_DEPTH, MAX_WAYS_TO_FOLDER } from '../limits.ts';
import type { FoundFile, Listing } from './build-index.ts';
import { dataFolder, type LinkOptions } from './data-folder.ts';
import { isImageName, isSystemFile, nameOfBytes, printablePath, systemPath } from './file-names.ts';
import { READER_VERSION, type ReaderOptions } from './reader-version.ts';
import { retryRead, retryScan } from './retry-read.ts';
import { SkipLog } from './skipped-files.ts';
import { type ProgressOptions, reportShare } from './walk-progress.ts';

// The callback functions cost less CPU time per call than those of node:fs/promises.
const [lstatOf, statOf] = [promisify(lstat), promisify(stat)];

/** This many concurrent calls hide a network file system's latency, and need little memory. */
const MAX_CONCURRENT_STATS = 256;

/** These codes mean a missing target, a link loop, and a link through a regular file. */
const BROKEN_LINK_CODES: readonly string[] = ['ENOENT', 'ELOOP', 'ENOTDIR'];

interface FolderFile extends FoundFile {
  /** The path on disk, if it is not UTF-8 and therefore differs from the printable one. */
  readonly pathOnDisk?: string;
}

/**
 * Lists every file below a folder. Links are followed, out of the folder only with `outsideLinks`, and never back into their own
 * ancestors. Hidden and system folders are not entered.
 *
 * @throws DataUnreadableError, OutsideLinkError, and errors of the file system
 */
export async function walkFolder(
  path: string,
  options: LinkOptions & ReaderOptions & ProgressOptions,
): Promise<Listing<FolderFile>> {
  const { readerVersion = READER_VERSION } = options;
  // `pathOf` serves only as a check here: it throws if a link leaves the folder without `outsideLinks`.
  const { path: root, pathOf: assertLinkIsAllowed } = dataFolder(path, options);
  const files: FolderFile[] = [];
  const folders: string[] = [];
  const skipLog = new SkipLog();
  const systemFolders: string[] = [];
  const visitCounts = new Map<string, number>();

  let shareDone = 0;

  /**
   * Adds the contents of a folder to the lists above. `ancestors` has the inode keys from the root down to it.
   * @param share - The folder's estimated share of the whole walk, which its entries divide equally.
   */
  const enter = async (subfolder: string, ancestors: readonly string[], share: number): Promise<void> => {
    const shareBefore = shareDone;
    // Reading names as Latin-1 keeps every byte, also of those that are not UTF-8.
    const folder = join(root, subfolder);
    const names = (await retryScan(folder, () => readdir(systemPath(folder), 'latin1'))).map(nameOfBytes);
    // These two files mark a training run's output folder. Version 2 of the file-reading rules skips such folders.
    const isRunFolder = subfolder !== '' && names.includes('run.json') && names.includes('recipe.yaml');
    if (isRunFolder && readerVersion > 1) return void systemFolders.push(printablePath(subfolder));
    if (subfolder !== '') folders.push(printablePath(subfolder));
    for (let start = 0; start < names.length; start += MAX_CONCURRENT_STATS) {
      const children = names
        .slice(start, start + MAX_CONCURRENT_STATS)
        .map((name) => (subfolder === '' ? name : `${subfolder}/${name}`));
      const entries = await retryRead(folder, () => Promise.all(children.map((child) => entryAt(root, child))));
      for (const [at, { child, isLink, stats }] of entries.entries()) {
        shareDone = shareBefore + (share * (start + at)) / names.length;
        const displayPath = printablePath(child);
        const isUtf8 = displayPath === child;
        const isLinkToData = (): boolean =>
          !isSystemFile(child, readerVersion) && (isImageName(child, readerVersion) || stats?.isDirectory() === true);
        // Older runs keep version 1 of the rules, which skips non-UTF-8 names as needing a newer reader.
        if (!isUtf8 && readerVersion === 1) {
          skipLog.add('newerReader', displayPath);
          continue;
        }
        if (isLink && isLinkToData()) assertLinkIsAllowed(child);
        if (stats === null) {
          skipLog.add('brokenLink', displayPath);
        } else if (stats.isFile()) {
          files.push({ path: displayPath, bytes: stats.size, ...(!isUtf8 && { pathOnDisk: child }) });
        } else if (!stats.isDirectory()) {
          skipLog.add('specialFile', displayPath);
        } else if (isSystemFile(child, readerVersion)) {
          systemFolders.push(displayPath);
        } else {
          const key = await inodeKey(join(root, child), stats);
          if (ancestors.includes(key)) continue;
          const numVisits = (visitCounts.get(key) ?? 0) + 1;
          visitCounts.set(key, numVisits);
          assertWalkIsBounded(root, displayPath, ancestors.length, numVisits);
          await enter(child, [...ancestors, key], share / names.length);
        }
      }
      reportShare(options, shareDone);
    }
  };
  await enter('', [await inodeKey(root, await statOf(root))], 1);
  // The log of skipped entries calls hidden, system and run folders `litter`. `caveats` are warnings for the user.
  for (const systemFolder of systemFolders) skipLog.add('litterFolder', systemFolder);
  const notUtf8 = files.filter(({ pathOnDisk }) => pathOnDisk !== undefined);
  const example = readable(notUtf8[0]?.path ?? '', 100);
  return {
    root: path,
    name: basename(root),
    files: notUtf8.length === 0 ? files : withUniquePaths(files),
    folders,
    systemFolders,
    skipLog,
    caveats:
      notUtf8.length === 0 ? [] : [`${notUtf8.length} paths are not UTF-8 and are shown as Windows-1252: ${example}`],
    locate: (file) => ({ kind: 'file', path: join(root, file.pathOnDisk ?? file.path) }),
  };
}

/** Two files can have one printable name, in UTF-8 and in Windows-1252. The latter gets a `~` before its extension. */
function withUniquePaths(files: readonly FolderFile[]): FolderFile[] {
  const taken = new Set(files.filter(({ pathOnDisk }) => pathOnDisk === undefined).map(({ path }) => path));
  return files.map((file) => {
    if (file.pathOnDisk === undefined) return file;
    let { path } = file;
    while (taken.has(path)) path = path.replace(/(\.[^./]*)?$/, '~$1');
    taken.add(path);
    return { ...file, path };
  });
}

/** The stats are those of a link's target. They are null for a dangling link, or a file removed during the walk. */
async function entryAt(root: string, child: string): Promise<{ child: string; isLink: boolean; stats: Stats | null }> {
  const path = systemPath(`${root}/${child}`);
  try {
    const linkStats = await lstatOf(path);
    const isLink = linkStats.isSymbolicLink();
    return { child, isLink, stats: isLink ? await statOf(path) : linkStats };
  } catch (error) {
    if (!BROKEN_LINK_CODES.includes((error as NodeJS.ErrnoException).code ?? '')) throw error;
    return { child, isLink: false, stats: null };
  }
}

/** Throws DataUnreadableError if the folders nest too deeply, or if too many links lead to the same folder. */
function assertWalkIsBounded(root: string, child: string, depth: number, numVisits: number): void {
  if (depth > MAX_FOLDER_DEPTH) {
    throw new DataUnreadableError(root, `${child} lies more than ${MAX_FOLDER_DEPTH} folders deep`);
  }
  if (numVisits > MAX_WAYS_TO_FOLDER) {
    throw new DataUnreadableError(root, `links lead to ${child} in more than ${MAX_WAYS_TO_FOLDER} ways`);
  }
}

/** Identifies a folder by device and inode. NTFS has 64-bit inodes, of which two could be equal as doubles. */
async function inodeKey(path: string, stats: Stats): Promise<string> {
  const { ino } = Number.isSafeInteger(stats.ino) ? stats : await statOf(systemPath(path), { bigint: true });
  return `${stats.dev}:${ino}`;
}
