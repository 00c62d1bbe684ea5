// The connection to an index's SQLite file: its settings, transactions and errors.
//
// The file is attached to a database in memory, because libsql keeps a closed connection's descriptor until its
// statements are garbage collected, whereas DETACH closes it at once. Attaching it again also drops SQLite's cache,
// which is wrong after a backup has been copied over the file.
import { mkdirSync, statSync } from 'node:fs';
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
  /** Rewrites the file without its unused space, in another thread. Other calls wait. */
  vacuum(waitsForLock: boolean): Promise<void>; // On a locked file, it fails after 60 s if it waits, else after 20 ms.
  /** Writes a consistent copy to a new file, in another thread. */
  copyTo(target: string): Promise<void>;
  /** Returns the file's inode, size and change time that the last `read` or `write` saw, without a new `stat`. */
  stamp(): string;
  close(): void;
}

/**
 * A rollback journal is deleted at each commit, whereas a write-ahead log would keep removed items. With the default
 * pages of 4 KiB, a vector of 512 dimensions would take a page of its own.
 */
const SETTINGS = `PRAGMA store.page_size = 32768; PRAGMA store.journal_mode = DELETE; PRAGMA store.synchronous = EXTRA;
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
    database = new Connection(':memory:');
    database.exec(`PRAGMA busy_timeout = ${BLOCKING_WAIT_MS}`);
  } catch (cause) {
    throw storageError(path, cause);
  }
  const statements = new Map<string, Database.Statement>();
  const attachSql = `ATTACH ${quoted(path)} AS store`;

  let isAttached = false;
  /** The file's inode, size and change time after this connection's last transaction. It is null before the first. */
  let lastStamp: FileStamp | null = null;
  function attachIfChanged(): void {
    const currentStamp = stampOf(path);
    if (currentStamp === null && lastStamp !== null) {
      throw new IndexFormatError(`${path} has been moved or deleted. Put it back, or open it at its new place.`);
    }
    if (currentStamp !== null && currentStamp.text === lastStamp?.text) return;
    if (isAttached) database.exec('DETACH store');
    isAttached = false;
    database.exec(attachSql);
    isAttached = true;
    database.exec(SETTINGS);
    lastStamp = currentStamp ?? stampOf(path);
  }

  let queueTail: Promise<unknown> = Promise.resolve();
  /** Calls wait in line, so that they keep their order, and only the first blocks the event loop with its attempts. */
  function enqueueWithRetries<Result>(attempt: () => Result): Promise<Result> {
    const deadlineMs = performance.now() + LOCK_TIMEOUT_MS;
    return enqueue(() => repeatWhileLocked(attempt, deadlineMs));
  }
  function enqueue<Result>(call: () => Promise<Result>): Promise<Result> {
    const result = queueTail.then(call);
    // Other work gets a turn between two calls. So do libsql's finalisers, which free the memory of each query.
    queueTail = Promise.allSettled([result]).then(() => nextTurn());
    return result;
  }
  async function repeatWhileLocked<Result>(attempt: () => Result, deadlineMs: number): Promise<Result> {
    for (;;) {
      try {
        attachIfChanged();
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

  /** Runs a statement on a connection of its own, which libsql serves from another thread. */
  async function execInThread(sql: string, waitMs: number): Promise<void> {
    const { default: ThreadConnection } = await import('libsql/promise');
    const connection = new ThreadConnection(':memory:', {});
    try {
      await connection.exec(`PRAGMA busy_timeout = ${waitMs}; ${attachSql}; ${SETTINGS}; ${sql}`);
    } finally {
      connection.close();
    }
  }

  return {
    query(sql, ...parameters) {
      const statement = statements.get(sql) ?? database.prepare(sql);
      statements.set(sql, statement);
      if (sql.startsWith('SELECT')) return statement.all(parameters) as Row[];
      statement.run(parameters);
      return [];
    },
    // `read` and `write` take their lock first, so that no later statement waits. The PRAGMA takes the read lock.
    read: (work) =>
      enqueueWithRetries(() =>
        transaction('BEGIN; PRAGMA store.schema_version', () => {
          const result = work();
          // A copy over the file ignores the lock, and the result may then mix the old file with the new one.
          if (stampOf(path)?.text === lastStamp?.text) return result;
          // SQLITE_BUSY makes `repeatWhileLocked` attach the file again and retry.
          throw Object.assign(new Error('the file has changed'), { rawCode: SQLITE_BUSY });
        }),
      ),
    write: (work) =>
      enqueueWithRetries(() => {
        const result = transaction('BEGIN EXCLUSIVE', work);
        const currentStamp = stampOf(path);
        // This connection's own write needs no new ATTACH, but a file that was replaced meanwhile does.
        if (currentStamp?.inode === lastStamp?.inode) lastStamp = currentStamp;
        return result;
      }),
    vacuum: (waitsForLock) =>
      enqueue(() => execInThread('VACUUM store', waitsForLock ? LOCK_TIMEOUT_MS : BLOCKING_WAIT_MS)),
    copyTo: (target) =>
      execInThread(`VACUUM store INTO ${quoted(target)}`, LOCK_TIMEOUT_MS).catch((cause: unknown) => {
        throw storageError(target, cause);
      }),
    stamp: () => lastStamp?.text ?? '',
    close() {
      if (isAttached) database.exec('DETACH store');
      isAttached = false;
      statements.clear();
      database.close();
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
  return ((error as { rawCode?: number }).rawCode ?? 0) & 0xff;
}

function storageError(path: string, cause: unknown): IndexError {
  const start = `Cannot use ${path}: ${messageOf(cause)}.`;
  return [SQLITE_CORRUPT, SQLITE_NOTADB].includes(primaryCode(cause))
    ? new IndexFormatError(`${start} Restore it from a backup, or choose another folder.`, { cause })
    : new IndexStorageError(`${start} Nothing was changed. Check the free space and the permissions.`, { cause });
}
