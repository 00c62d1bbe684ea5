import { existsSync, statfsSync } from 'node:fs';
import { dirname } from 'node:path';
import { probeFolder } from '@circlet/common/internal/folders';

/** The free space and writability of a folder, which need not exist yet. */
export interface FolderInfo {
  readonly path: string;
  readonly freeBytes: number | null;
  /** The error of a test write, or null if it succeeded. */
  readonly writeError: string | null;
}

/** Tests the folder, or its nearest existing ancestor, which is on the same file system. */
export function folderInfo(path: string): FolderInfo {
  let existing = path;
  while (!existsSync(existing) && dirname(existing) !== existing) existing = dirname(existing);
  return { path, freeBytes: freeBytes(existing), writeError: probeFolder(existing)?.message ?? null };
}

function freeBytes(path: string): number | null {
  try {
    const { bavail, bsize } = statfsSync(path);
    return bavail * bsize;
  } catch {
    return null;
  }
}

/** Returns the size of the file system at a path such as /dev/shm, or null if it does not exist. */
export function sizeOf(path: string): number | null {
  try {
    const { blocks, bsize } = statfsSync(path);
    return blocks * bsize;
  } catch {
    return null;
  }
}
