// The connections to a PostgreSQL server: their transactions, deadlines and errors.
import { setTimeout as sleep } from 'node:timers/promises';
import { messageOf } from '@circlet/common';
import type { PoolClient, QueryConfig } from 'pg';
import { IndexBusyError, IndexError, IndexStorageError, IndexUnavailableError } from './errors.ts';

export type Row = Readonly<Record<string, unknown>>;
export type Sql = (text: string, ...values: unknown[]) => Promise<Row[]>;
export type Transaction = <Result>(work: (sql: Sql) => Promise<Result>, deadlineMs?: number) => Promise<Result>;

/** The server ends the transaction of a client that is silent for this long, which frees its locks. */
const MAX_IDLE_MS = 60_000;

/** @param location - The URL without its password, which errors name. @throws IndexError */
export async function connectPostgres(
  url: string,
  location: string,
  timeoutMs: number,
): Promise<{ transaction: Transaction; close: () => Promise<void> }> {
  const { default: pg } = await import('pg').catch((cause: unknown) => {
    const message = 'postgres:// URLs need an optional dependency. Install it with: npm install pg';
    throw new IndexUnavailableError(message, { cause });
  });
  const pool = new pg.Pool({
    connectionString: url,
    connectionTimeoutMillis: timeoutMs,
    keepAlive: true,
    keepAliveInitialDelayMillis: 10_000,
    allowExitOnIdle: true,
  });
  // A lost connection fails the query that uses it. Without listeners it would also end the process.
  pool.on('error', () => undefined).on('connect', (client) => client.on('error', () => undefined));

  /** The server ends a slow statement or a wait for a lock first. The client's deadline is for a server that is silent. */
  async function transaction<Result>(work: (sql: Sql) => Promise<Result>, deadlineMs = timeoutMs): Promise<Result> {
    let client: PoolClient | undefined;
    try {
      const connection = (client = await pool.connect()); // `catch` needs `client`, and the closure needs a const.
      const send = (text: string, values: unknown[], waitMs: number): Promise<{ rows: Row[] }> =>
        connection.query<Row>({ text, values, query_timeout: waitMs } as QueryConfig);
      const begin = `BEGIN ISOLATION LEVEL READ COMMITTED; SET LOCAL lock_timeout = ${Math.ceil(0.8 * deadlineMs)};
        SET LOCAL statement_timeout = ${Math.ceil(0.9 * deadlineMs)};
        SET LOCAL idle_in_transaction_session_timeout = ${MAX_IDLE_MS}`;
      await send(begin, [], timeoutMs);
      const result = await work(async (text, ...values) => (await send(text, values, deadlineMs)).rows);
      await send('COMMIT', [], deadlineMs);
      client.release();
      return result;
    } catch (error) {
      // Closing the connection rolls the transaction back.
      client?.release(true);
      throw error instanceof IndexError ? error : postgresError(location, error);
    }
  }
  // A silent server would not confirm the end of a connection.
  return { transaction, close: () => Promise.race([pool.end(), sleep(timeoutMs, undefined, { ref: false })]) };
}

const TLS_OPTIONS = 'sslmode=verify-full&sslrootcert=FILE';

/** Each pattern is matched against an error's code and message. */
const REMEDIES: readonly (readonly [RegExp, string])[] = [
  // Unlike libpq, `pg` tries no TLS unless the URL asks for it, and then always verifies the certificate.
  [
    /no encryption|SSL off|(?:SSL|TLS)\b.* required|connection is insecure/i,
    `The connection is not encrypted. If the server demands TLS, add ${TLS_OPTIONS} to the URL, where FILE is the certificate of the server's authority.`,
  ],
  [/^ERR_TLS_CERT_ALTNAME_INVALID /, "TLS needs the URL to name the host as the server's certificate does."],
  [/^CERT_(?:HAS_EXPIRED|NOT_YET_VALID) /, "Renew the server's TLS certificate, or correct this host's clock."],
  [
    /^\w*(?:SELF_SIGNED|UNABLE_TO_(?:GET_ISSUER|VERIFY))\w* /,
    `The server's TLS certificate is not trusted. Put ${TLS_OPTIONS} in the URL, where FILE is the certificate of its authority, or its own if it is self-signed.`,
  ],
  [/does not support SSL/, 'Turn TLS on in the server, or take sslmode and sslrootcert out of the URL.'],
  [/^E[A-Z]+ .*, (?:open '|read$)/, 'Check the TLS files that the URL names in sslrootcert, sslcert and sslkey.'],
  [
    /extension "vector"/,
    'Install pgvector on the server, and have a superuser run CREATE EXTENSION vector in this database.',
  ],
  [/^42704 .*"(?:vector|halfvec)|^42883 .*vector/, "Add pgvector's schema to the role's search_path, with ALTER ROLE."],
  [/^42501 must be owner/, 'This changes the tables, so run it as the role that owns them.'],
  [
    /^42501 /,
    "Grant the role SELECT, INSERT, UPDATE and DELETE on the index's tables, or CREATE on the schema for a new index or its first grouping.",
  ],
  [/^42(?:703|P01) /, 'The tables have been dropped or restored from an earlier version. Open the index again.'],
  [
    /^57014 |timeout/i,
    'The server did not answer in time. Check it, or allow more time with timeout=SECONDS in the URL.',
  ],
  [
    /^(?:57P0\d|08\w+|ECONNRESET|EPIPE) |terminated/,
    'The server has ended the connection, as it does at a restart. Try again.',
  ],
  [/^(?:ECONNREFUSED|ENOENT) /, 'Check that the server is running, and that the URL has its host and port.'],
];
const OTHER_REMEDY = 'Check the server, the login and the URL, in which special characters must be percent-encoded.';

/** Sorts an error by its SQLSTATE. It has no `cause`, since that of a malformed URL may quote the password. */
function postgresError(location: string, error: unknown): IndexError {
  const { code = '' } = error as { code?: string };
  const start = `Cannot use ${location}: ${messageOf(error) || code}.`;
  // 55P03 is lock_not_available, 40P01 is deadlock_detected, and 53100 is disk_full.
  if (code === '55P03' || code === '40P01') return new IndexBusyError(`${start} Try again.`);
  if (code === '53100') return new IndexStorageError(`${start} Nothing was changed. Free some space on the server.`);
  const [, remedy = OTHER_REMEDY] = REMEDIES.find(([pattern]) => pattern.test(`${code} ${messageOf(error)}`)) ?? [];
  return new IndexUnavailableError(`${start} ${remedy}`);
}
