import { readFileSync, statSync } from 'node:fs';
import { type FileHandle, open } from 'node:fs/promises';
import { join } from 'node:path';
import { CircletError, UsageError, writeWhole } from '@circlet/common';
import { backgroundWriter, pathExists } from '@circlet/common/internal';
import { confirmMayWrite, withRoom, writeRemedy, type Writer } from '@circlet/common/internal/files';
import { flushPath } from '@circlet/common/system';
import { readLedger, type StoredLedger } from './format.ts';
import { MAX_LEDGER_BYTES } from './limits.ts';

/** The file in a run's folder that holds the ledger, the log of which samples the job has trained. */
export const LEDGER_FILE = 'ledger.jsonl';

/** Stores a ledger's lines. It never throws, so that training goes on. A failed write is retried with the next one. */
export interface LedgerStore {
  append(text: string): void;
  /** Starts to put all appended lines on the disk. */
  sync(): unknown;
}

export interface LedgerFile extends LedgerStore, AsyncDisposable {
  /** Resolves when all appended lines are on the disk, or after a warning that they are not. */
  sync(): Promise<void>;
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
): LedgerFile {
  const path = join(folder, LEDGER_FILE);
  const lines: string[] = [];
  let numWritten = 0;
  let hasHistory = fileExists || history.length === 0;
  let file: FileHandle | null = null;
  let isFailing = false;

  const close = async (): Promise<void> => {
    // NFS repeats the error of an earlier write here.
    await file?.close().catch(() => undefined);
    file = null;
  };
  const write = async (): Promise<void> => {
    const numLines = lines.length;
    if (hasHistory && numWritten === numLines) return;
    try {
      if (file === null) {
        await writeWhole(path, Buffer.concat([history, Buffer.from(lines.join(''))]));
        await flushPath(folder);
        file = await open(path, 'a');
      } else {
        await confirmMayWrite(path);
        await file.appendFile(lines.slice(numWritten, numLines).join(''));
        await file.sync();
      }
      numWritten = numLines;
      hasHistory = true;
    } catch (error) {
      // A failed fsync may have lost earlier records too.
      await close();
      numWritten = 0;
      hasHistory = false;
      throw error;
    }
  };
  const writeOrWarn = async (writer: Writer): Promise<void> => {
    try {
      await withRoom(path, write, writer);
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
  const sync = backgroundWriter(path, () => writeOrWarn('catches up'));
  return {
    append(text) {
      lines.push(text);
      void sync();
    },
    sync,
    async [Symbol.asyncDispose]() {
      await sync();
      if (isFailing) await writeOrWarn('waits');
      await close();
    },
  };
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
    throw new UsageError(
      `${path}: expected a ledger of at most ${MAX_LEDGER_BYTES} bytes, got ${size}; move it out of the folder to resume without an audit of the earlier steps`,
    );
  }
  const bytes = readFileSync(path);
  return { stored: readLedger(path, bytes), bytes };
}
