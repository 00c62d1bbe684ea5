import { type Dirent, readdirSync } from 'node:fs';
import { join, posix } from 'node:path';
import { addFolder, type FoundFile, reasonToSkip } from '../../core/build-index.ts';
import { isSystemFile, nameOfBytes, parentOf, printablePath, systemPath } from '../../core/file-names.ts';
import { READER_VERSION } from '../../core/reader-version.ts';
import type { SkipLog } from '../../core/skipped-files.ts';

/** Logs every file of a data set's folder that its table of labels does not list. Paths are relative to the folder. */
export function logUnusedFiles(files: readonly FoundFile[], used: readonly string[], skipLog: SkipLog): void {
  const usedPaths = new Set(used.map(printablePath));
  const unused = files.map(({ path }) => path).filter((path) => !usedPaths.has(path));
  for (const path of unused.sort()) skipLog.add(reasonToSkip(path, READER_VERSION) ?? 'notListed', path);
}

/**
 * Logs the unused images and tables in and below the folder of a table's images. That folder may hold anything else too, so other
 * files are not reported, and a link is followed only where a row leads through it.
 */
export function logUnusedImages(root: string, used: readonly string[], skipLog: SkipLog): void {
  const usedPaths = new Set(used);
  const usedFolders = new Set(['']);
  for (const path of used) addFolder(usedFolders, parentOf(path));
  const visit = (folder: string): void => {
    const entries = entriesOf(join(root, folder));
    // These two files mark the output folder of a training run.
    const isRunFolder = ['run.json', 'recipe.yaml'].every((name) => entries.some((entry) => entry.name === name));
    if (isRunFolder && !usedFolders.has(folder)) return;
    for (const entry of entries) {
      const name = nameOfBytes(entry.name);
      const path = posix.join(folder, name);
      if (usedPaths.has(path)) continue;
      if (usedFolders.has(path) || (entry.isDirectory() && !isSystemFile(name, READER_VERSION))) {
        visit(path);
        continue;
      }
      const reason = reasonToSkip(name, READER_VERSION) ?? 'notListed';
      if (reason !== 'litter' && reason !== 'notAnImage') skipLog.add(reason, printablePath(path));
    }
  };
  visit('');
}

/** A folder that cannot be listed has no entries. */
function entriesOf(folder: string): Dirent[] {
  try {
    return readdirSync(systemPath(folder), { encoding: 'latin1', withFileTypes: true });
  } catch {
    return [];
  }
}
