import { appendFileSync, closeSync, fsyncSync, openSync, readFileSync, statSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { CircletError, replaceFileSync, UsageError } from '@circlet/common';
import { pathExists } from '@circlet/common/internal';
import { assertMayWrite, withRoomSync, writeRemedy, type Writer } from '@circlet/common/internal/files';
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
 * Returns the store for the ledger in a run's folder. Its first write replaces the file atomically, and so does the
 * first after a failure. That drops torn records, and an earlier coordinator that wakes up holds a file without a name.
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
  const pieces = [history];
  let numWritten = fileExists ? 1 : 0;
  let file: number | null = null;
  let isFailing = false;
  let needsFsync = false;

  const close = (): void => {
    const open = file;
    file = null;
    try {
      if (open !== null) closeSync(open);
    } catch {
      // NFS repeats the error of an earlier write here.
    }
  };
  const write = (isSynced: boolean): void => {
    try {
      if (pieces.slice(numWritten).some(({ length }) => length > 0)) {
        assertMayWrite(path);
        needsFsync = file !== null;
        if (file !== null) appendFileSync(file, Buffer.concat(pieces.slice(numWritten)));
        file ??= replaceLedger(path, Buffer.concat(pieces));
        numWritten = pieces.length;
      }
      if (!isSynced || !needsFsync || file === null) return;
      fsyncSync(file);
      needsFsync = false;
    } catch (error) {
      // A failed fsync may have lost earlier records too.
      close();
      numWritten = 0;
      throw error;
    }
  };
  const writeOrWarn = (isSynced: boolean, writer: Writer = 'catches up'): void => {
    try {
      withRoomSync(path, () => write(isSynced), writer);
      isFailing = false;
    } catch (error) {
      // An error of Circlet's own comes from the fence, and ends the job.
      if (!isFailing && !(error instanceof CircletError)) {
        warn(
          `cannot write ${path}: ${(error as Error).message}; training continues, and the ledger catches up once it can be written; ${writeRemedy(error)}`,
        );
      }
      isFailing = true;
    }
  };
  return {
    append(text) {
      pieces.push(Buffer.from(text));
      writeOrWarn(/* isSynced */ false);
    },
    sync: () => writeOrWarn(/* isSynced */ true),
    [Symbol.dispose]() {
      if (isFailing) writeOrWarn(/* isSynced */ true, 'waits');
      close();
    },
  };
}

/** Replaces the file durably, and opens it for appending. */
function replaceLedger(path: string, bytes: Buffer): number {
  replaceFileSync(path, (partial) => writeFileSync(partial, bytes, { flush: true }));
  syncFolder(dirname(path));
  return openSync(path, 'a');
}

export interface FoundLedger {
  readonly stored: StoredLedger;
  readonly bytes: Buffer;
}

/** Reads the ledger in a run's folder, or returns null if there is none. @throws UsageError, LedgerVersionError */
export function ledgerOf(folder: string): FoundLedger | null {
  const path = join(folder, LEDGER_FILE);
  if (!pathExists(path) || !statSync(path).isFile()) return null;
  const { size } = statSync(path);
  if (size > MAX_LEDGER_BYTES) {
    throw new UsageError(`${path}: expected a ledger of at most ${MAX_LEDGER_BYTES} bytes, got ${size}`);
  }
  const bytes = readFileSync(path);
  return { stored: readLedger(path, bytes), bytes };
}
