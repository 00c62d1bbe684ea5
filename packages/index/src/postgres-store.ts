// The store for several servers: PostgreSQL, whose pgvector extension searches approximately with an HNSW graph.
import { messageOf } from '@circlet/common';
import type { PoolClient } from 'pg';
import type { Match } from './contract.ts';
import { IndexBusyError, IndexError, IndexInputError, IndexStorageError, IndexUnavailableError } from './errors.ts';
import {
  assertSameModel,
  FORMAT_VERSION,
  ITEM_COLUMNS,
  LOCK_TIMEOUT_MS,
  modelJson,
  noIndexError,
  parseItem,
  parseState,
  sampleSql,
  type Store,
  type StoredModel,
  type StoreState,
} from './store.ts';

type Row = Readonly<Record<string, unknown>>;
type Sql = (text: string, ...values: unknown[]) => Promise<Row[]>;

/** HNSW examines this many candidates for each query. pgvector's default of 40 misses too many neighbours. */
const EF_SEARCH = 200;
/** An index of at most this many items is searched exactly. */
const MAX_SCANNED_ITEMS = 2000;
/** pgvector indexes float32 vectors up to the first dimension, and float16 ones up to the second. */
const [MAX_FLOAT32_DIMENSION, MAX_FLOAT16_DIMENSION] = [2000, 4000];
const ROWS_PER_UPDATE = 500;

export function isPostgresUrl(location: string): boolean {
  return /^postgres(?:ql)?:\/\//i.test(location);
}

/** Opens the index that a URL names with `?index=NAME`. If there is none, it makes one for `createFor`. @throws IndexError */
export async function openPostgresStore(url: string, createFor: StoredModel | null): Promise<Store> {
  const location = url.replace(/(?<=[?&]\w*password=)[^&]*/gi, '***').replace(/(?<=^\w+:\/\/[^:/]*):.*@/s, '@');
  const name = /[?&]index=([^&]*)/.exec(location)?.[1] ?? 'default';
  if (!/^[a-z0-9_]{1,32}$/.test(name)) {
    throw new IndexInputError(`Expected up to 32 of a-z, 0-9 and _ after index= in ${location}.`);
  }
  const [items, stateTable] = [`circlet_${name}_items`, `circlet_${name}_state`];
  const { default: pg } = await import('pg').catch((cause: unknown) => {
    const message = 'postgres:// URLs need an optional dependency. Install it with: npm install pg';
    throw new IndexUnavailableError(message, { cause });
  });
  const pool = new pg.Pool({ connectionString: url, connectionTimeoutMillis: LOCK_TIMEOUT_MS, allowExitOnIdle: true });
  // A lost connection fails the query that uses it. Without listeners it would also end the process.
  pool.on('error', () => undefined).on('connect', (client) => client.on('error', () => undefined));

  async function transaction<Result>(work: (sql: Sql) => Promise<Result>): Promise<Result> {
    let client: PoolClient | undefined;
    try {
      const connection = (client = await pool.connect());
      await client.query(`BEGIN ISOLATION LEVEL READ COMMITTED; SET LOCAL lock_timeout = ${LOCK_TIMEOUT_MS}`);
      const result = await work(async (text, ...values) => (await connection.query<Row>(text, values)).rows);
      await client.query('COMMIT');
      client.release();
      return result;
    } catch (error) {
      // Closing the connection rolls the transaction back.
      client?.release(true);
      throw error instanceof IndexError ? error : postgresError(location, error);
    }
  }
  const single = (text: string, ...values: unknown[]): Promise<Row[]> => transaction((sql) => sql(text, ...values));
  const state = async (sql: Sql): Promise<StoreState> =>
    parseState(
      location,
      (await sql(`SELECT version, model, count, changes, calibrations, target FROM ${stateTable}`))[0] as Row,
    );
  /** The lock keeps `replaceVectors` from changing the model until the transaction ends. */
  async function lockModel(sql: Sql, model: StoredModel): Promise<StoreState> {
    await sql(`LOCK TABLE ${items} IN ACCESS SHARE MODE`);
    const current = await state(sql);
    assertSameModel(location, current.model, model);
    return current;
  }
  async function createGraph(sql: Sql, { dimension }: StoredModel): Promise<void> {
    if (dimension > MAX_FLOAT16_DIMENSION) return;
    const type = graphType(dimension);
    await sql(`CREATE INDEX ${items}_graph ON ${items} USING hnsw ((vector::${type}(${dimension})) ${type}_ip_ops)`);
  }

  const hasIterativeScan = await transaction(async (sql) => {
    // Servers that start together create the extension and the tables one after another.
    await sql(`SELECT pg_advisory_xact_lock(hashtext('circlet'))`);
    if ((await sql('SELECT 1 WHERE to_regclass($1) IS NOT NULL', stateTable)).length === 0) {
      if (createFor === null) throw noIndexError(location);
      await sql('CREATE EXTENSION IF NOT EXISTS vector');
      await sql(`CREATE TABLE ${stateTable}
        (version integer, model text, count bigint, changes bigint, calibrations bigint, target float8, scores text)`);
      await sql(`CREATE TABLE ${items} (id bigint GENERATED ALWAYS AS IDENTITY PRIMARY KEY, label text NOT NULL,
        metadata text, path text, digest text, vector vector(${createFor.dimension}), fingerprint bytea, image bytea)`);
      await sql(`CREATE INDEX ON ${items} (label)`);
      await createGraph(sql, createFor);
      await sql(`INSERT INTO ${stateTable} VALUES ($1, $2, 0, 0, 0)`, FORMAT_VERSION, modelJson(createFor));
    }
    await state(sql);
    const isRecent = `string_to_array(extversion, '.')::int[] >= '{0,8}'`;
    return (await sql(`SELECT 1 FROM pg_extension WHERE extname = 'vector' AND ${isRecent}`)).length > 0;
  }).catch(async (error: unknown) => {
    await pool.end();
    throw error;
  });

  return {
    location,
    state: () => transaction(state),
    add: (model, rows) =>
      transaction(async (sql) => {
        await lockModel(sql, model);
        const ids: number[] = [];
        for (const { label, metadata, path, digest, vector, fingerprint, image } of rows) {
          const [row] = await sql(
            `INSERT INTO ${items} VALUES (DEFAULT, $1, $2, $3, $4, $5, $6, $7) RETURNING id`,
            ...[label, JSON.stringify(metadata), path, digest, vectorText(vector), fingerprint, image],
          );
          ids.push(Number(row?.['id']));
        }
        await sql(`UPDATE ${stateTable} SET count = count + $1, changes = changes + $1`, ids.length);
        return ids;
      }),
    remove: (which) =>
      transaction(async (sql) => {
        const [condition, value] = 'label' in which ? ['label = $1', which.label] : ['id = ANY($1)', which];
        const { length } = await sql(`DELETE FROM ${items} WHERE ${condition} RETURNING id`, value);
        await sql(`UPDATE ${stateTable} SET count = count - $1, changes = changes + $1`, length);
        return length;
      }),
    async list({ label = null, after = 0, limit = null }) {
      const text = `SELECT ${ITEM_COLUMNS} FROM ${items} WHERE id > $1 AND label = coalesce($2, label) ORDER BY id LIMIT $3`;
      return (await single(text, after, label, limit)).map(parseItem);
    },
    nearest: (model, queries, k) =>
      transaction(async (sql) => {
        const { count } = await lockModel(sql, model);
        const usesGraph = count > MAX_SCANNED_ITEMS && model.dimension <= MAX_FLOAT16_DIMENSION;
        // The planner underestimates a scan, which must read every vector, and would prefer it to the graph.
        await sql(`SET LOCAL enable_seqscan = ${!usesGraph}`);
        await sql('SET LOCAL jit = off');
        await sql(`SET LOCAL hnsw.ef_search = ${Math.min(1000, Math.max(EF_SEARCH, 2 * k))}`);
        if (hasIterativeScan) await sql('SET LOCAL hnsw.iterative_scan = relaxed_order');
        const type = `${graphType(model.dimension)}(${model.dimension})`;
        const found: Match[][] = [];
        for (const { vector, exceptLabel = '' } of queries) {
          const select = (order: string): Promise<Row[]> =>
            sql(
              `SELECT ${ITEM_COLUMNS}, -(vector <#> $1::vector) AS similarity FROM ${items} WHERE label <> $2 ORDER BY ${order} LIMIT $3`,
              ...[vectorText(vector), exceptLabel, k],
            );
          let rows = usesGraph ? await select(`vector::${type} <#> $1::vector::${type}`) : [];
          // The graph may lead to too few items, as after many removals. An order that it cannot serve scans them all.
          if (rows.length < Math.min(k, count)) rows = await select('similarity DESC');
          const matches = rows.map((row) => ({ ...parseItem(row), similarity: row['similarity'] as number }));
          found.push(matches.sort((a, b) => b.similarity - a.similarity || a.id - b.id));
        }
        return found;
      }),
    ofLabels: (model, labels, limit, ids) =>
      transaction(async (sql) => {
        await lockModel(sql, model);
        const rows = await sql(
          `SELECT id, label, vector FROM ${items} JOIN (
            SELECT id, row_number() OVER (PARTITION BY label ORDER BY id DESC) AS age FROM ${items} WHERE label = ANY($1)
          ) AS ages USING (id) WHERE age <= $2 OR id = ANY($3) ORDER BY id DESC`,
          ...[labels, limit, ids],
        );
        return rows.map((row) => ({ id: Number(row['id']), label: row['label'] as string, vector: parseVector(row) }));
      }),
    image: async (id) =>
      ((await single(`SELECT image FROM ${items} WHERE id = $1`, id))[0]?.['image'] ?? null) as Buffer | null,
    async fingerprints(ids) {
      const rows = await single(
        `SELECT id, fingerprint FROM ${items} WHERE id = ANY($1) AND fingerprint IS NOT NULL`,
        ids,
      );
      return new Map(rows.map(({ id, fingerprint }) => [Number(id), fingerprint as Buffer]));
    },
    async sample(size) {
      const rows = await single(
        `SELECT ${ITEM_COLUMNS}, vector, label_size FROM (${sampleSql(items, size)}) AS sample JOIN ${items} USING (id) ORDER BY id`,
      );
      return rows.map((row) => ({
        ...parseItem(row),
        vector: parseVector(row),
        labelSize: Number(row['label_size']),
      }));
    },
    replaceVectors: (model, vectors) =>
      transaction(async (sql) => {
        await sql(`LOCK TABLE ${items} IN ACCESS EXCLUSIVE MODE`);
        const ids = (await sql(`SELECT id FROM ${items}`)).map(({ id }) => Number(id));
        if (!ids.every((id) => vectors.has(id))) return false;
        await sql(`DROP INDEX IF EXISTS ${items}_graph`);
        await sql(`ALTER TABLE ${items} ALTER vector TYPE vector(${model.dimension}) USING NULL`);
        for (let first = 0; first < ids.length; first += ROWS_PER_UPDATE) {
          const batch = ids.slice(first, first + ROWS_PER_UPDATE);
          await sql(
            `UPDATE ${items} SET vector = next.text::vector FROM unnest($1::bigint[], $2::text[]) AS next (id, text) WHERE ${items}.id = next.id`,
            ...[batch, batch.map((id) => vectorText(vectors.get(id) as Float32Array))],
          );
        }
        await createGraph(sql, model);
        await sql(`UPDATE ${stateTable} SET model = $1, changes = changes + count, scores = NULL`, modelJson(model));
        return true;
      }),
    readScores: async () => (await single(`SELECT scores FROM ${stateTable}`))[0]?.['scores'] as string | null,
    writeScores: (model, json, target) =>
      transaction(async (sql) => {
        await lockModel(sql, model);
        await sql(
          `UPDATE ${stateTable} SET scores = $1, calibrations = calibrations + 1, target = coalesce($2, target)`,
          json,
          target,
        );
      }),
    close: () => pool.end(),
  };
}

function graphType(dimension: number): string {
  return dimension > MAX_FLOAT32_DIMENSION ? 'halfvec' : 'vector';
}

function parseVector({ vector }: Row): Float32Array {
  return Float32Array.from(JSON.parse(vector as string) as number[]);
}

function vectorText(vector: Float32Array): string {
  return `[${vector.join()}]`;
}

/** Sorts an error by its SQLSTATE. It has no `cause`, since that of a malformed URL may quote the password. */
function postgresError(location: string, error: unknown): IndexError {
  const { code = '' } = error as { code?: string };
  const start = `Cannot use ${location}: ${messageOf(error) || code}.`;
  if (code === '55P03' || code === '40P01') return new IndexBusyError(`${start} Try again.`);
  if (code === '53100') return new IndexStorageError(`${start} Nothing was changed. Free some space on the server.`);
  const remedy = /extension "vector"/.test(start)
    ? 'Install pgvector on the server, and have a superuser run CREATE EXTENSION vector in this database.'
    : 'Check the server, the login and the URL, in which special characters must be percent-encoded.';
  return new IndexUnavailableError(`${start} ${remedy}`);
}
