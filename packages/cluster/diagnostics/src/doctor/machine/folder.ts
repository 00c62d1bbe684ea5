import { statfsSync } from 'node:fs';
import { messageOf } from '@circlet/common';
import { bucketLimitOf, nearestFolder } from '@circlet/common/internal';
import { probeFolder } from '@circlet/common/internal/folders';

/** The free space and writability of a folder, which need not exist yet. */
export interface FolderInfo {
  readonly path: string;
  readonly freeBytes: number | null;
  /** The error of a test write, or null if it succeeded. */
  readonly writeError: string | null;
  /** What the folder cannot do, if it is a mounted bucket. */
  readonly bucketLimit?: string | null;
  /** Why no run can use this bucket. */
  readonly refusal?: string;
}

/** Tests the folder, or its nearest existing ancestor, which is on the same file system. */
export function folderInfo(path: string): FolderInfo {
  const existing = nearestFolder(path);
  return { path, freeBytes: freeBytes(existing), writeError: probeFolder(existing)?.message ?? null };
}

/** Also tries what a run needs of its folder. */
export function runsFolderInfo(path: string): FolderInfo {
  try {
    return { ...folderInfo(path), bucketLimit: bucketLimitOf(path) };
  } catch (error) {
    return { ...folderInfo(path), refusal: messageOf(error) };
  }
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
