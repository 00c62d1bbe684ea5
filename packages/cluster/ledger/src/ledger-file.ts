import { closeSync, existsSync, fsyncSync, ftruncateSync, openSync, readFileSync, statSync, writeSync } from 'node:fs';
import { join } from 'node:path';
import { UsageError } from '@circlet/common';
import { syncFolder } from '@circlet/common/system';
import { readLedger, type StoredLedger } from './format.ts';
import { MAX_LEDGER_BYTES } from './limits.ts';

/** The file in a run's folder that holds the ledger, the log of which samples the job has trained. */
export const LEDGER_FILE = 'ledger.jsonl';

/** Stores a ledger's lines. It never throws, so that training goes on. A failed write is retried with the next one. */
export interface LedgerStore extends Disposable {
  append(text: string): void;
  /** Returns when all appended lines are on the disk, or after a warning that they are not. */
  sync(): void;
}

/**
 * Returns the store for the ledger in a run's folder. The file is created with the first record.
 *
 * @param history - The intact records of the run that is resumed, which come first in the file.
 * @param warn - Called once when writes begin to fail.
 * @param fileExists - Whether the file already begins with `history`, because this run's coordinator was killed.
 */
export function ledgerFile(
  folder: string,
  history: Buffer,
  warn: (text: string) => void,
  fileExists = false,
): LedgerStore {
  const path = join(folder, LEDGER_FILE);
  let file: number | null = null;
  let pending = fileExists ? Buffer.alloc(0) : history;
  /** The size of the complete records in the file. A write that a full disk cut short is overwritten from here. */
  let length = fileExists ? history.length : 0;
  let isFailing = false;
  let needsFsync = false;
  let isFolderSynced = false;

  const tryOrWarn = (write: () => void): void => {
    try {
      write();
      isFailing = false;
    } catch (error) {
      if (!isFailing) {
        warn(
          `cannot write ${path}: ${(error as Error).message}; training continues, and the ledger catches up once it can be written: free some space or check the folder's permissions`,
        );
      }
      isFailing = true;
    }
  };
  const flush = (): void => {
    if (pending.length === 0) return;
    needsFsync = true;
    file ??= openLedger(path, fileExists ? length : null);
    for (let written = 0; written < pending.length;) {
      written += writeSync(file, pending, written, pending.length - written, length + written);
    }
    length += pending.length;
    pending = Buffer.alloc(0);
  };
  return {
    append(text) {
      pending = Buffer.concat([pending, Buffer.from(text)]);
      tryOrWarn(flush);
    },
    sync() {
      tryOrWarn(() => {
        flush();
        if (!needsFsync || file === null) return;
        fsyncSync(file);
        needsFsync = false;
        if (!isFolderSynced) syncFolder(folder);
        isFolderSynced = true;
      });
    },
    [Symbol.dispose]() {
      if (file === null) return;
      // This removes the remains of a write that was cut short.
      tryOrWarn(() => ftruncateSync(file as number, length));
      closeSync(file);
      file = null;
    },
  };
}

/** Opens the file and cuts it to `keptBytes`, which drops torn or damaged records. With null it creates a new file. */
function openLedger(path: string, keptBytes: number | null): number {
  if (keptBytes === null) return openSync(path, 'w');
  const file = openSync(path, 'r+');
  ftruncateSync(file, keptBytes);
  return file;
}

export interface FoundLedger {
  readonly stored: StoredLedger;
  readonly bytes: Buffer;
}

/** Reads the ledger in a run's folder, or returns null if there is none. @throws UsageError, LedgerVersionError */
export function ledgerOf(folder: string): FoundLedger | null {
  const path = join(folder, LEDGER_FILE);
  if (!existsSync(path) || !statSync(path).isFile()) return null;
  const { size } = statSync(path);
  if (size > MAX_LEDGER_BYTES) {
    throw new UsageError(`${path}: expected a ledger of at most ${MAX_LEDGER_BYTES} bytes, got ${size}`);
  }
  const bytes = readFileSync(path);
  return { stored: readLedger(path, bytes), bytes };
}
