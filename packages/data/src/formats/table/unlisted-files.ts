import type { Dirent } from 'node:fs';
import { readdir } from 'node:fs/promises';
import { join } from 'node:path';
import { addFolder, type FoundFile, reasonToSkip } from '../../core/build-index.ts';
import type { TextSet } from '../../core/columns.ts';
import { throwIfStorageFault } from '../../core/disk-faults.ts';
import { isSystemFile, nameOfBytes, parentOf, printablePath, systemPath } from '../../core/file-names.ts';
import { READER_VERSION } from '../../core/reader-version.ts';
import { retryScan } from '../../core/retry-read.ts';
import type { SkipLog } from '../../core/skipped-files.ts';
import { forEachInTurns } from '../../core/walk-progress.ts';

/** Logs every file of a data set's folder that its table of labels does not list. Paths are relative to the folder. */
export function logUnusedFiles(files: readonly FoundFile[], used: Pick<TextSet, 'has'>, skipLog: SkipLog): void {
  const unused = files.filter(({ path }) => !used.has(path)).map(({ path }) => path);
  for (const path of unused.sort()) skipLog.add(reasonToSkip(path, READER_VERSION) ?? 'notListed', path);
}

/**
 * Logs the unused images and tables in and below the folder of a table's images. That folder may hold anything else too, so other
 * files are not reported, and a link is followed only where a row leads through it.
 */
export async function logUnusedImages(root: string, used: TextSet, skipLog: SkipLog): Promise<void> {
  const usedFolders = new Set(['']);
  await forEachInTurns({ length: used.size }, (_, index) => addFolder(usedFolders, parentOf(used.at(index))));
  const visit = async (folder: string): Promise<void> => {
    const entries = await entriesOf(join(root, folder));
    // These two files mark the output folder of a training run.
    const isRunFolder = ['run.json', 'recipe.yaml'].every((name) => entries.some((entry) => entry.name === name));
    if (isRunFolder && !usedFolders.has(folder)) return;
    for (const entry of entries) {
      const name = nameOfBytes(entry.name);
      const path = folder === '' ? name : `${folder}/${name}`;
      if (used.has(path)) continue;
      if (usedFolders.has(path) || (entry.isDirectory() && !isSystemFile(name, READER_VERSION))) {
        await visit(path);
        continue;
      }
      const reason = reasonToSkip(name, READER_VERSION) ?? 'notListed';
      if (reason !== 'litter' && reason !== 'notAnImage') skipLog.add(reason, printablePath(path));
    }
  };
  await visit('');
}

/** A folder that cannot be listed has no entries. */
async function entriesOf(folder: string): Promise<Dirent[]> {
  const list = (): Promise<Dirent[]> => readdir(systemPath(folder), { encoding: 'latin1', withFileTypes: true });
  return (await retryScan(folder, list).catch(throwIfStorageFault)) ?? [];
}
