// The connection to an index's SQLite file: its settings, transactions and errors.
import { mkdirSync } from 'node:fs';
import { dirname } from 'node:path';
import { setImmediate as nextTurn, setTimeout as sleep } from 'node:timers/promises';
import { messageOf } from '@circlet/common';
import type Database from 'libsql';
import { IndexBusyError, IndexError, IndexFormatError, IndexStorageError, IndexUnavailableError } from './errors.ts';
import { LOCK_TIMEOUT_MS } from './store.ts';

export type Row = Readonly<Record<string, unknown>>;

export interface SqliteFile {
  /** Runs one statement inside `read` or `write`, and returns its rows. Blobs arrive as ArrayBuffers. */
  query(sql: string, ...parameters: (string | number | Uint8Array | null)[]): Row[];
  read<Result>(work: () => Result): Promise<Result>;
  /** Runs `work` as one transaction, which is on the disk when the promise resolves. */
  write<Result>(work: () => Result): Promise<Result>;
  /** Rewrites the file without its unused space, or throws at once. */
  vacuum(): void;
  close(): void;
}

/**
 * A rollback journal is deleted at each commit, whereas a write-ahead log would keep removed items. With the default
 * pages of 4 KiB, a vector of 512 dimensions would take a page of its own.
 */
const SETTINGS = `PRAGMA page_size = 32768; PRAGMA journal_mode = DELETE; PRAGMA synchronous = EXTRA;
  PRAGMA fullfsync = ON; PRAGMA secure_delete = ON; PRAGMA temp_store = FILE`;

/** SQLite's wait for a lock blocks the event loop, so it is short and is repeated. */
const BLOCKING_WAIT_MS = 20;
const [SQLITE_BUSY, SQLITE_CORRUPT, SQLITE_NOTADB] = [5, 11, 26];

export async function openSqliteFile(path: string): Promise<SqliteFile> {
  const { default: Connection } = await import('libsql').catch((cause: unknown) => {
    throw new IndexUnavailableError(
      `An index in a folder needs libsql's build for ${process.platform} on ${process.arch}, which cannot be loaded. Install Circlet again without --omit=optional, or use a postgres:// URL.`,
      { cause },
    );
  });
  let database: Database.Database;
  try {
    // The files may hold people's faces, so only their owner can enter a new folder.
    mkdirSync(dirname(path), { recursive: true, mode: 0o700 });
    database = new Connection(path);
    database.exec(`PRAGMA busy_timeout = ${BLOCKING_WAIT_MS}`);
  } catch (cause) {
    throw storageError(path, cause);
  }
  const statements = new Map<string, Database.Statement>();

  let lastInLine: Promise<unknown> = Promise.resolve();
  /** Calls wait in line, so that they keep their order, and only the first blocks the event loop with its attempts. */
  function whenUnlocked<Result>(attempt: () => Result): Promise<Result> {
    const deadlineMs = performance.now() + LOCK_TIMEOUT_MS;
    const result = lastInLine.then(() => repeatWhileLocked(attempt, deadlineMs));
    // Other work gets a turn between two calls. So do libsql's finalisers, which free the memory of each query.
    lastInLine = Promise.allSettled([result]).then(() => nextTurn());
    return result;
  }
  async function repeatWhileLocked<Result>(attempt: () => Result, deadlineMs: number): Promise<Result> {
    for (;;) {
      try {
        return attempt();
      } catch (cause) {
        if (cause instanceof IndexError) throw cause;
        if (primaryCode(cause) !== SQLITE_BUSY) throw storageError(path, cause);
      }
      await sleep(BLOCKING_WAIT_MS);
      if (performance.now() > deadlineMs) {
        throw new IndexBusyError(`Another process keeps ${path} locked. Try again when it has finished.`);
      }
    }
  }
  function transaction<Result>(begin: string, work: () => Result): Result {
    try {
      database.exec(begin);
      const result = work();
      database.exec('COMMIT');
      return result;
    } finally {
      if (database.inTransaction) database.exec('ROLLBACK');
    }
  }

  await whenUnlocked(() => database.exec(SETTINGS));
  return {
    query(sql, ...parameters) {
      const statement = statements.get(sql) ?? database.prepare(sql);
      statements.set(sql, statement);
      if (sql.startsWith('SELECT')) return statement.all(parameters) as Row[];
      statement.run(parameters);
      return [];
    },
    // Both take their lock first, so that no later statement has to wait.
    read: (work) => whenUnlocked(() => transaction('BEGIN; PRAGMA schema_version', work)),
    write: (work) => whenUnlocked(() => transaction('BEGIN EXCLUSIVE', work)),
    vacuum: () => void database.exec('VACUUM'),
    close() {
      statements.clear();
      database.close();
    },
  };
}

function primaryCode(error: unknown): number {
  return ((error as { rawCode?: number }).rawCode ?? 0) & 0xff;
}

function storageError(path: string, cause: unknown): IndexError {
  const start = `Cannot use ${path}: ${messageOf(cause)}.`;
  return [SQLITE_CORRUPT, SQLITE_NOTADB].includes(primaryCode(cause))
    ? new IndexFormatError(`${start} Restore it from a backup, or choose another folder.`, { cause })
    : new IndexStorageError(`${start} Nothing was changed. Check the free space and the permissions.`, { cause });
}
