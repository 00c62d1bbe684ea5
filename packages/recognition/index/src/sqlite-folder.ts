// The folder that holds an index's SQLite file, or a backup of it.
import { randomUUID } from 'node:crypto';
import { existsSync, mkdirSync, readdirSync } from 'node:fs';
import { open, rm } from 'node:fs/promises';
import { join } from 'node:path';
import { messageOf } from '@circlet/common';
import { rename } from '@circlet/common/system';
import { IndexError, IndexFormatError, IndexInputError, IndexStorageError } from './errors.ts';
import type { SqliteFile } from './sqlite-file.ts';

export const SQLITE_FILE = 'index.sqlite';

/** The copy gets its name only when all of it is on the disk, so an interrupted backup cannot pass for a whole one. */
export async function writeBackup(file: SqliteFile, folder: string): Promise<void> {
  const path = join(folder, SQLITE_FILE);
  if (existsSync(path)) throw new IndexInputError(`${folder} holds an index already. Name a new or empty folder.`);
  assertUnused(folder);
  const unfinished = `${path}.${randomUUID()}.unfinished`;
  try {
    mkdirSync(folder, { recursive: true, mode: 0o700 });
    await file.copyTo(unfinished);
    await using copy = await open(unfinished, 'r+');
    await copy.sync();
    await rename(unfinished, path);
  } catch (cause) {
    await rm(unfinished, { force: true }).catch(() => undefined);
    if (cause instanceof IndexError) throw cause;
    const remedy = 'Check the free space and the permissions.';
    throw new IndexStorageError(`Cannot write ${path}: ${messageOf(cause)}. ${remedy}`, { cause });
  }
}

/** A mistyped location must not put an index among the user's photos. */
export function assertUnused(location: string): void {
  let isUnused: boolean;
  try {
    isUnused = readdirSync(location).every(
      (name) => name.startsWith('.') || name.startsWith(SQLITE_FILE) || name === 'lost+found',
    );
  } catch (error) {
    isUnused = (error as NodeJS.ErrnoException).code !== 'ENOTDIR';
  }
  if (!isUnused) throw new IndexFormatError(`${location} exists and is not an index. Name a new or empty folder.`);
}
