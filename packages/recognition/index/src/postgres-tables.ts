// The tables of an index in PostgreSQL: their creation, their migration and their HNSW graph.
// Near-copies, such as video frames, stay out of the graph, because they would lead its searches astray.
// Their column `original` names their stand-in there.
import { IndexUnavailableError } from './errors.ts';
import type { Row, Sql, Transaction } from './postgres-connection.ts';
import { FORMAT_VERSION, noIndexError, parseState, type StoredModel, type StoreState } from './store.ts';

interface Tables {
  readonly location: string;
  readonly items: string;
  readonly stateTable: string;
}

/** These are the largest dimensions that pgvector can index. */
const MAX_FLOAT32_DIMENSION = 2000;
export const MAX_FLOAT16_DIMENSION = 4000;
/** A migration or a change of model builds the graph, so each of its statements may take up to a day. */
export const REBUILD_TIMEOUT_MS: number = 24 * 3600 * 1000;
/** An item is a near-copy if it is this similar to one of the latest originals of its label, or of all labels. */
const NEAR_COPY = { ofLabel: { similarity: 0.9, numLatest: 200 }, ofAll: { similarity: 0.97, numLatest: 50 } };
/** Without statistics, as in a table that is being filled, the planner would sort the table for each `originalSql`. */
export const PREFER_INDEXES_SQL = 'SET LOCAL enable_sort = off; SET LOCAL jit = off';
const INSUFFICIENT_PRIVILEGE = '42501';

/** Makes missing tables for the model `createFor`, migrates old ones, and returns what pgvector can do. @throws IndexError */
export async function prepareTables(
  transaction: Transaction,
  tables: Tables,
  createFor: StoredModel | null,
): Promise<{ hasIterativeScan: boolean }> {
  const { location, items, stateTable } = tables;
  const { isOld, hasIterativeScan } = await transaction(async (sql) => {
    // Servers that start together create the extension and the tables one after another.
    await sql(`SELECT pg_advisory_xact_lock(hashtext('circlet'))`);
    if (!(await hasTable(sql, stateTable))) {
      if (createFor === null) throw noIndexError(location);
      await sql('CREATE EXTENSION IF NOT EXISTS vector');
      await sql(`CREATE TABLE ${stateTable}
        (version integer, model text, count bigint, changes bigint, calibrations bigint, target float8, scores text)`);
      await sql(`CREATE TABLE ${items} (id bigint GENERATED ALWAYS AS IDENTITY PRIMARY KEY, label text NOT NULL,
        metadata text, path text, digest text, vector vector(${createFor.dimension}), fingerprint bytea, image bytea)`);
      await sql(`CREATE INDEX ON ${items} (label)`);
      // New tables start at version 1, and are migrated like old ones.
      await sql(`INSERT INTO ${stateTable} VALUES (1, $1, 0, 0, 0)`, modelJson(createFor));
      await migrate(sql, tables);
    }
    await readState(sql, tables); // This throws if a newer release wrote the tables.
    // Only two numbers are compared, because a provider's version may have a suffix, as in 0.8.0.google-3.
    const isRecent = `regexp_match(extversion, '^([0-9]+)[.]([0-9]+)')::int[] >= '{0,8}'`;
    return {
      isOld: (await sql(`SELECT 1 FROM ${stateTable} WHERE version < $1`, FORMAT_VERSION)).length > 0,
      hasIterativeScan: (await sql(`SELECT 1 FROM pg_extension WHERE extname = 'vector' AND ${isRecent}`)).length > 0,
    };
  });
  if (isOld) {
    await transaction(async (sql) => {
      await migrate(sql, tables).catch((error: unknown) => {
        if ((error as { code?: string }).code !== INSUFFICIENT_PRIVILEGE) throw error;
        throw new IndexUnavailableError(
          `${location} has the tables of an earlier release, and this role may not migrate them. Open it once as their owner, who also needs CREATE on the schema, with: circlet index labels --index=URL`,
        );
      });
    }, REBUILD_TIMEOUT_MS);
  }
  return { hasIterativeScan };
}

/** Brings the tables to the latest version, unless another server has done so. */
async function migrate(sql: Sql, tables: Tables): Promise<void> {
  const { items, stateTable } = tables;
  await sql(`LOCK TABLE ${items} IN ACCESS EXCLUSIVE MODE`);
  const [{ version }] = (await sql(`SELECT version FROM ${stateTable}`)) as [Row];
  if ((version as number) >= FORMAT_VERSION) return;
  if (version === 1) await migrateToVersion2(sql, tables);
  // The pictures need the photos, so `photoKeys` fills them in when it meets those.
  await sql(`ALTER TABLE ${items} ADD picture text`);
  await sql(`ALTER TABLE ${stateTable} ADD dismissals text`);
  await sql(`UPDATE ${stateTable} SET version = $1`, FORMAT_VERSION);
}

async function migrateToVersion2(sql: Sql, tables: Tables): Promise<void> {
  const { items } = tables;
  await sql(`ALTER TABLE ${items} ADD region text, ADD former_label text, ADD original bigint`);
  await sql(`CREATE INDEX ON ${items} (original) WHERE original IS NOT NULL`);
  await sql(`CREATE INDEX ON ${items} (label, id) WHERE original IS NULL`);
  await sql(`DROP INDEX IF EXISTS ${items}_graph`);
  await markNearCopies(sql, items);
  await createGraph(sql, tables, (await readState(sql, tables)).model);
}

/** Fills the column `original` as if the items were added in the order of their ids. */
async function markNearCopies(sql: Sql, items: string): Promise<void> {
  await sql(PREFER_INDEXES_SQL);
  await sql(`DO $$ DECLARE item record; original_id bigint; BEGIN
    FOR item IN SELECT id, label, vector FROM ${items} ORDER BY id LOOP
      original_id := (${originalSql(items, 'item.label', 'item.vector', 'id < item.id')});
      IF original_id IS NOT NULL THEN UPDATE ${items} SET original = original_id WHERE id = item.id; END IF;
    END LOOP; END $$`);
  // A graph that this transaction builds would include the old versions of the updated rows.
  // This statement changes no value, but forces a rewrite of the table, which drops them.
  await sql(`ALTER TABLE ${items} ALTER original TYPE bigint USING original + 0`);
}

/**
 * Returns a query for the id of the item of which a vector is a near-copy. Only items without such an original join the
 * graph. The arguments are SQL expressions.
 */
export function originalSql(items: string, label: string, vector: string, isEarlier: string = 'true'): string {
  // pgvector's operator <#> is the negative dot product.
  const among = (condition: string, { similarity, numLatest }: typeof NEAR_COPY.ofAll): string =>
    `SELECT id FROM (
      SELECT id, vector FROM ${items} WHERE original IS NULL AND ${condition} ORDER BY id DESC LIMIT ${numLatest}
    ) AS latest WHERE (vector <#> ${vector}) <= ${-similarity}`;
  const ofLabel = among(`label = ${label} AND ${isEarlier}`, NEAR_COPY.ofLabel);
  return `${ofLabel} UNION ALL ${among(isEarlier, NEAR_COPY.ofAll)} LIMIT 1`;
}

export async function readState(sql: Sql, { location, stateTable }: Tables): Promise<StoreState> {
  const [row] = await sql(`SELECT version, model, count, changes, calibrations, target FROM ${stateTable}`);
  return parseState(location, row as Row);
}

export async function createGraph(sql: Sql, { items }: Tables, { dimension }: StoredModel): Promise<void> {
  if (dimension > MAX_FLOAT16_DIMENSION) return;
  const type = graphType(dimension);
  await sql(
    `CREATE INDEX ${items}_graph ON ${items} USING hnsw ((vector::${type}(${dimension})) ${type}_ip_ops) WHERE original IS NULL`,
  );
}

export async function hasTable(sql: Sql, name: string): Promise<boolean> {
  return (await sql('SELECT 1 WHERE to_regclass($1) IS NOT NULL', name)).length > 0;
}

export function modelJson({ sha256, dimension, source }: StoredModel): string {
  return JSON.stringify({ sha256, dimension, source });
}

export function graphType(dimension: number): string {
  return dimension > MAX_FLOAT32_DIMENSION ? 'halfvec' : 'vector';
}
