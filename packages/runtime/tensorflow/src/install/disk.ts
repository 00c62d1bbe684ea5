import { lstatSync, mkdtempSync, readdirSync, rmSync, statfsSync } from 'node:fs';
import { join } from 'node:path';
import { makeFolder } from '@circlet/common/internal/folders';
import { InstallError } from '../errors.ts';
import { tryOr } from '../try-or.ts';
import type { Flavour } from './location.ts';

const OTHER_FOLDER = 'or name another cache folder with XDG_CACHE_HOME';

/**
 * The peak disk space of an installation, in bytes. The CPU build needs a wheel of 0.3 GB and 0.9 GB of libraries. The
 * GPU build needs 1.3 GB of libraries, one CUDA wheel of up to 0.7 GB at a time, and 4.4 GB of CUDA's libraries.
 */
export const NEEDED_BYTES: Readonly<Record<Flavour | 'windows', number>> = {
  cpu: 1_300_000_000,
  gpu: 8_000_000_000,
  windows: 1_500_000_000,
};

/** @throws InstallError when the folder's file system has less free space than `neededBytes` */
export function checkSpace(directory: string, neededBytes: number): void {
  const { bavail, bsize } = statfsSync(directory);
  if (bavail * bsize < neededBytes) {
    throw new InstallError(
      `${directory} needs ${gigabytes(neededBytes)} of free space, but has ${gigabytes(bavail * bsize)}`,
      `free some space, ${OTHER_FOLDER}`,
    );
  }
}

/** @throws InstallError when the folder cannot be made or written */
export function makeWritable(directory: string): void {
  try {
    makeFolder(directory);
    rmSync(mkdtempSync(join(directory, '.probe-')), { recursive: true });
  } catch (cause) {
    if (isFull(cause)) {
      throw diskFull(cause);
    }
    throw new InstallError(
      `${directory} cannot be written (${(cause as Error).message})`,
      'make it writable, or name another cache folder with XDG_CACHE_HOME',
      { cause },
    );
  }
}

/** Returns the error for a disk that has filled up during the installation. */
export function diskFull(cause?: unknown): InstallError {
  return new InstallError('the disk or its quota is full', `free some space, ${OTHER_FOLDER}`, {
    cause,
    fault: 'disk-full',
  });
}

/** Whether a write failed because of a full disk, the user's quota or a limit on the file's size. */
export function isFull(error: unknown): boolean {
  return ['ENOSPC', 'EDQUOT', 'EFBIG'].includes((error as NodeJS.ErrnoException).code ?? '');
}

/** Whether Python's output reports one of the errors that `isFull` recognizes. */
export function isFullText(output: string): boolean {
  return /No space left on device|Disk quota exceeded|File too large/.test(output);
}

/** Returns the total size of the files below a folder. Files that pip moves away meanwhile count as 0. */
export function bytesIn(directory: string): number {
  return tryOr(() => readdirSync(directory, { withFileTypes: true }), []).reduce((sum, entry) => {
    const path = join(directory, entry.name);
    return sum + (entry.isDirectory() ? bytesIn(path) : tryOr(() => lstatSync(path).size, 0));
  }, 0);
}

function gigabytes(bytes: number): string {
  return `${(bytes / 1e9).toFixed(1)} GB`;
}
