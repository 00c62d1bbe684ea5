// The connection to an index's SQLite file: its settings, transactions and errors.
import { once } from 'node:events';
import { mkdirSync, statSync } from 'node:fs';
import { dirname, extname } from 'node:path';
import type { DatabaseSync, StatementSync } from 'node:sqlite';
import { setImmediate as nextTurn, setTimeout as sleep } from 'node:timers/promises';
import { messageOf } from '@circlet/common';
import { assertNodeVersion, startThread } from '@circlet/common/internal';
import { IndexBusyError, IndexError, IndexFormatError, IndexStorageError } from './errors.ts';
import { LOCK_TIMEOUT_MS } from './store.ts';

export type Row = Readonly<Record<string, unknown>>;

export interface SqliteFile {
  /** Runs one statement inside `read` or `write`, and returns its rows. Each blob is a Uint8Array with a buffer of its own. */
  query(sql: string, ...parameters: (string | number | Uint8Array | null)[]): Row[];
  read<Result>(work: () => Result): Promise<Result>;
  /** Runs `work` as one transaction, which is on the disk when the promise resolves. */
  write<Result>(work: () => Result): Promise<Result>;
  /** Rewrites the file without its unused space. Other calls wait. */
  vacuum(waitsForLock: boolean): Promise<void>; // On a locked file, it fails after 60 s if it waits, else after 20 ms.
  /** Writes a consistent copy to a new file. */
  copyTo(target: string): Promise<void>;
  /** Returns the file's inode, size and change time that the last `read` or `write` saw, without a new `stat`. */
  stamp(): string;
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
/** A VACUUM of a smaller file takes less time than starting a thread. */
const MIN_THREAD_BYTES = 2 ** 22;
/** A process cannot exit while its thread waits inside SQLite. */
const THREAD_WAIT_MS = 500;
const [SQLITE_BUSY, SQLITE_CORRUPT, SQLITE_NOTADB] = [5, 11, 26];

export function openSqliteFile(path: string): SqliteFile {
  assertNodeVersion('An index');
  try {
    // The files may hold people's faces, so only their owner can enter a new folder.
    mkdirSync(dirname(path), { recursive: true, mode: 0o700 });
  } catch (cause) {
    throw storageError(path, cause);
  }
  let database: DatabaseSync | undefined;
  let isClosed = false;
  const statements = new Map<string, StatementSync>();
  /** The file's inode, size and change time after this connection's last transaction. It is null before the first. */
  let lastStamp: FileStamp | null = null;
  /** A new connection has no cache, which would be wrong after a backup has been copied over the file. */
  function connection(): DatabaseSync {
    if (isClosed) throw new Error('the index is closed');
    const currentStamp = stampOf(path);
    if (currentStamp === null && lastStamp !== null) {
      throw new IndexFormatError(`${path} has been moved or deleted. Put it back, or open it at its new place.`);
    }
    if (database !== undefined && currentStamp?.text === lastStamp?.text) return database;
    disconnect();
    const { DatabaseSync } = process.getBuiltinModule('node:sqlite');
    database = new DatabaseSync(path, { timeout: BLOCKING_WAIT_MS });
    try {
      database.exec(SETTINGS);
    } catch (error) {
      disconnect();
      throw error;
    }
    lastStamp = currentStamp ?? stampOf(path);
    return database;
  }
  function disconnect(): void {
    statements.clear();
    database?.close();
    database = undefined;
  }

  let queueTail: Promise<unknown> = Promise.resolve();
  /** Calls wait in line, so that they keep their order, and only the first blocks the event loop with its attempts. */
  function enqueueWithRetries<Result>(attempt: () => Result): Promise<Result> {
    const deadlineMs = performance.now() + LOCK_TIMEOUT_MS;
    return enqueue(() => repeatWhileLocked(attempt, deadlineMs));
  }
  function enqueue<Result>(call: () => Promise<Result>): Promise<Result> {
    const result = queueTail.then(call);
    // Other work gets a turn between two calls.
    queueTail = Promise.allSettled([result]).then(() => nextTurn());
    return result;
  }
  async function repeatWhileLocked<Result>(
    attempt: () => Result | Promise<Result>,
    deadlineMs: number,
    blamed = path,
  ): Promise<Result> {
    for (;;) {
      try {
        return await attempt();
      } catch (cause) {
        if (cause instanceof IndexError) throw cause;
        if (primaryCode(cause) !== SQLITE_BUSY) throw storageError(blamed, cause);
      }
      await sleep(BLOCKING_WAIT_MS);
      if (performance.now() > deadlineMs) {
        throw new IndexBusyError(`Another process keeps ${path} locked. Try again when it has finished.`);
      }
    }
  }
  function transaction<Result>(begin: string, work: () => Result): Result {
    const database = connection();
    try {
      database.exec(begin);
      const result = work();
      database.exec('COMMIT');
      return result;
    } finally {
      if (database.isTransaction) database.exec('ROLLBACK');
    }
  }

  function vacuum(sql: string, waitMs: number, target = path): Promise<void> {
    const entry = new URL(`vacuum-thread${extname(import.meta.url)}`, import.meta.url);
    const workerData = { path, timeout: Math.min(waitMs, THREAD_WAIT_MS), sql: `${SETTINGS}; ${sql}` };
    async function attempt(): Promise<void> {
      if (statSync(path).size < MIN_THREAD_BYTES) connection().exec(sql);
      else await once(startThread(entry, { workerData }), 'exit');
    }
    return repeatWhileLocked(attempt, performance.now() + waitMs, target);
  }

  return {
    query(sql, ...parameters) {
      const statement = statements.get(sql) ?? (database as DatabaseSync).prepare(sql);
      statements.set(sql, statement);
      return statement.all(...parameters);
    },
    // `read` and `write` take their lock first, so that no later statement waits. The PRAGMA takes the read lock.
    read: (work) =>
      enqueueWithRetries(() =>
        transaction('BEGIN; PRAGMA schema_version', () => {
          const result = work();
          // A copy over the file ignores the lock, and the result may then mix the old file with the new one.
          if (stampOf(path)?.text === lastStamp?.text) return result;
          // SQLITE_BUSY makes `repeatWhileLocked` open the file again and retry.
          throw Object.assign(new Error('the file has changed'), { errcode: SQLITE_BUSY });
        }),
      ),
    write: (work) =>
      enqueueWithRetries(() => {
        const result = transaction('BEGIN EXCLUSIVE', work);
        const currentStamp = stampOf(path);
        // This connection's own write needs no new connection, but a file that was replaced meanwhile does.
        if (currentStamp?.inode === lastStamp?.inode) lastStamp = currentStamp;
        return result;
      }),
    vacuum: (waitsForLock) => enqueue(() => vacuum('VACUUM', waitsForLock ? LOCK_TIMEOUT_MS : BLOCKING_WAIT_MS)),
    copyTo: (target) => vacuum(`VACUUM INTO ${quoted(target)}`, LOCK_TIMEOUT_MS, target),
    stamp: () => lastStamp?.text ?? '',
    close() {
      isClosed = true;
      disconnect();
    },
  };
}

interface FileStamp {
  readonly inode: bigint;
  readonly text: string;
}

function stampOf(path: string): FileStamp | null {
  const stats = statSync(path, { bigint: true, throwIfNoEntry: false });
  return stats === undefined ? null : { inode: stats.ino, text: `${stats.ino} ${stats.size} ${stats.ctimeNs}` };
}

function quoted(text: string): string {
  return `'${text.replaceAll("'", "''")}'`;
}

/** SQLite's extended result codes hold the primary code in their low byte. */
function primaryCode(error: unknown): number {
  return ((error as { errcode?: number }).errcode ?? 0) & 0xff;
}

function storageError(path: string, cause: unknown): IndexError {
  const start = `Cannot use ${path}: ${messageOf(cause)}.`;
  return [SQLITE_CORRUPT, SQLITE_NOTADB].includes(primaryCode(cause))
    ? new IndexFormatError(`${start} Restore it from a backup, or choose another folder.`, { cause })
    : new IndexStorageError(`${start} Nothing was changed. Check the free space and the permissions.`, { cause });
}
