// The store for several servers: PostgreSQL, whose pgvector extension searches approximately with an HNSW graph.
//
// A burst of near-copies, such as the frames of a video, traps the graph's searches. So only the first of them is in the
// graph. The others name it as their `original`, and a search that reaches it compares them too.
//
// `Store` documents the methods. There are three tables:
// - Items are the enrolled images. `former_label` lists an item's earlier labels. One that ends in MOVE_MARK is a label
//   that the item was moved out of, as opposed to one that was renamed.
// - The state is one row. It has the model, the `count` of items, and a running total of `changes` to them. It also
//   caches the similarity `scores` from which the threshold is calibrated for a `target` rate of false matches.
//   Its `dismissals` are the suspects that a user has found to be no mistakes.
// - Photos hold what `circlet group` remembers about each file, by its hash.
import { IndexInputError } from './errors.ts';
import { connectPostgres, type Row, type Sql } from './postgres-connection.ts';
import { findNearest, ITEM_COLUMNS, vectorText } from './postgres-search.ts';
import {
  createGraph,
  hasTable,
  modelJson,
  originalSql,
  PREFER_INDEXES_SQL,
  prepareTables,
  readState,
  REBUILD_TIMEOUT_MS,
} from './postgres-tables.ts';
import {
  assertSameModel,
  formerLabelsSql,
  groupLabelsSql,
  labelInUseError,
  labelsOf,
  MOVE_MARK,
  needsNewLabel,
  type NewRow,
  parseItem,
  parseLabelledVector,
  parsePictures,
  type PhotoRow,
  pictureJson,
  regionJson,
  type RowChange,
  rowsToRestore,
  sampleSql,
  type Selection,
  type Store,
  type StoredModel,
  type StoreState,
} from './store.ts';

/** Its parameters are the result of {@link selectionValues}. */
const IS_SELECTED = '($1::text IS NULL OR label = $1) AND ($2::bigint[] IS NULL OR id = ANY($2))';
const ROWS_PER_UPDATE = 500;
const DEFAULT_TIMEOUT_SECONDS = 30;

export function isPostgresUrl(location: string): boolean {
  return /^postgres(?:ql)?:\/\//i.test(location);
}

/** Opens the index that a URL names with `?index=NAME`. If there is none, it makes one for `createFor`. @throws IndexError */
export async function openPostgresStore(url: string, createFor: StoredModel | null): Promise<Store> {
  const { location, name, timeoutMs } = parseUrl(url);
  const [items, stateTable, photos] = [`circlet_${name}_items`, `circlet_${name}_state`, `circlet_${name}_photos`];
  const tables = { location, items, stateTable };
  const { transaction, close } = await connectPostgres(url, location, timeoutMs);
  const queryOnce = (text: string, ...values: unknown[]): Promise<Row[]> => transaction((sql) => sql(text, ...values));
  const state = (sql: Sql): Promise<StoreState> => readState(sql, tables);
  /** The lock keeps `replaceVectors` from changing the model until the transaction ends. */
  async function lockModel(sql: Sql, model: StoredModel): Promise<StoreState> {
    await sql(`LOCK TABLE ${items} IN ACCESS SHARE MODE`);
    const current = await state(sql);
    assertSameModel(location, current.model, model);
    return current;
  }
  const isInUse = async (sql: Sql, label: string): Promise<boolean> =>
    (await sql(`SELECT 1 FROM ${items} WHERE label = $1 LIMIT 1`, label)).length > 0;
  const selectPhotos = (condition: string, ...values: unknown[]): Promise<PhotoRow[]> =>
    transaction(async (sql) => {
      if (!(await hasTable(sql, photos))) return [];
      return (await sql(`SELECT * FROM ${photos} WHERE ${condition}`, ...values)) as (Row & PhotoRow)[];
    });
  /** Additions share this lock. A removal takes it alone, so that no new item names a removed original. */
  const lockItems = (sql: Sql, mode: 'exclusive' | 'shared'): Promise<Row[]> =>
    sql(`SELECT pg_advisory_xact_lock${mode === 'shared' ? '_shared' : ''}(hashtext($1))`, items);

  const { hasIterativeScan } = await prepareTables(transaction, tables, createFor).catch(async (error: unknown) => {
    await close();
    throw error;
  });

  return {
    location,
    address: url,
    state: () => transaction(state),
    add: (model, rows) =>
      transaction(async (sql) => {
        await lockModel(sql, model);
        await lockItems(sql, 'shared');
        await sql(PREFER_INDEXES_SQL);
        const ids: number[] = [];
        for (const row of rows) ids.push(await insertItem(sql, items, row));
        await sql(`UPDATE ${stateTable} SET count = count + $1, changes = changes + $1`, ids.length);
        return ids;
      }),
    remove: (which) =>
      transaction(async (sql) => {
        await lockItems(sql, 'exclusive');
        const removed = await sql(`DELETE FROM ${items} WHERE ${IS_SELECTED} RETURNING id`, ...selectionValues(which));
        const ids = removed.map(({ id }) => id);
        await promoteNearCopies(sql, items, ids);
        await sql(`UPDATE ${stateTable} SET count = count - $1, changes = changes + $1`, ids.length);
        return ids.length;
      }),
    relabel: (which, label, how) =>
      transaction(async (sql) => {
        await lockItems(sql, 'exclusive');
        const isRefused = needsNewLabel(how) && (await isInUse(sql, label));
        const { length } = await sql(
          `UPDATE ${items} SET former_label = ${formerLabelsSql('$3', how)}, label = $3 WHERE ${IS_SELECTED} RETURNING id`,
          ...[...selectionValues(which), label],
        );
        if (isRefused && length > 0) throw labelInUseError(label); // This rolls the update back.
        await sql(`UPDATE ${stateTable} SET changes = changes + $1`, length);
        return length;
      }),
    undoRelabel: (which, former) =>
      transaction(async (sql) => {
        await lockItems(sql, 'exclusive');
        const selected = await sql(
          `SELECT id, former_label FROM ${items} WHERE ${IS_SELECTED}`,
          ...selectionValues(which),
        );
        const rows = rowsToRestore(selected, former, await isInUse(sql, former));
        await sql(
          `UPDATE ${items} SET label = $1, former_label = history
            FROM unnest($2::bigint[], $3::text[]) AS restored (id, history) WHERE ${items}.id = restored.id`,
          ...[former, rows.map(({ id }) => id), rows.map(({ history }) => history)],
        );
        await sql(`UPDATE ${stateTable} SET changes = changes + $1`, rows.length);
        return rows.length;
      }),
    update: (changes) =>
      transaction(async (sql) => {
        await lockItems(sql, 'exclusive');
        for (const change of changes) await updateItem(sql, items, change);
        const numRelabelled = changes.filter(({ label }) => label !== undefined).length;
        await sql(`UPDATE ${stateTable} SET changes = changes + $1`, numRelabelled);
      }),
    async labels() {
      const rows = await queryOnce(`SELECT label, count(*) FROM ${items} GROUP BY label`);
      return rows.map(({ label, count }) => ({ label: label as string, count: Number(count) }));
    },
    groupLabels: async () => (await queryOnce(groupLabelsSql(items))).flatMap(labelsOf),
    async list({ after = 0, limit = null, ...which }) {
      const text = `SELECT ${ITEM_COLUMNS} FROM ${items} WHERE ${IS_SELECTED} AND id > $3 ORDER BY id LIMIT $4`;
      return (await queryOnce(text, ...selectionValues(which), after, limit)).map(parseItem);
    },
    nearest: (model, queries, k) =>
      transaction(async (sql) => {
        const { count } = await lockModel(sql, model);
        return await findNearest(sql, { items, count, dimension: model.dimension, hasIterativeScan }, queries, k);
      }),
    ofLabels: (model, labels, limit, ids) =>
      transaction(async (sql) => {
        await lockModel(sql, model);
        const rows = await sql(
          `SELECT id, label, region, vector FROM ${items} JOIN (
            SELECT id, row_number() OVER (PARTITION BY label ORDER BY id DESC) AS age FROM ${items} WHERE label = ANY($1)
          ) AS ages USING (id) WHERE age <= $2 OR id = ANY($3) ORDER BY id DESC`,
          ...[labels, limit, ids],
        );
        return rows.map((row) => parseLabelledVector(row, parseVector(row)));
      }),
    image: async (id) =>
      ((await queryOnce(`SELECT image FROM ${items} WHERE id = $1`, id))[0]?.['image'] ?? null) as Buffer | null,
    async fingerprints(ids) {
      const rows = await queryOnce(
        `SELECT id, fingerprint FROM ${items} WHERE id = ANY($1) AND fingerprint IS NOT NULL`,
        ids,
      );
      return new Map(rows.map(({ id, fingerprint }) => [Number(id), fingerprint as Buffer]));
    },
    pictures: async (ids) => parsePictures(await queryOnce(`SELECT id, picture FROM ${items} WHERE id = ANY($1)`, ids)),
    async sample(size) {
      const rows = await queryOnce(
        `SELECT ${ITEM_COLUMNS}, vector FROM (${sampleSql(items, size)}) AS sample JOIN ${items} USING (id) ORDER BY id`,
      );
      return rows.map((row) => ({ ...parseItem(row), vector: parseVector(row) }));
    },
    replaceVectors: (model, vectors) =>
      transaction(async (sql) => {
        await sql(`LOCK TABLE ${items} IN ACCESS EXCLUSIVE MODE`);
        const ids = (await sql(`SELECT id FROM ${items}`)).map(({ id }) => Number(id));
        if (!ids.every((id) => vectors.has(id))) return false;
        await sql(`DROP INDEX IF EXISTS ${items}_graph`);
        // The new model may have another dimension. `USING NULL` discards the old vectors.
        await sql(`ALTER TABLE ${items} ALTER vector TYPE vector(${model.dimension}) USING NULL`);
        for (let first = 0; first < ids.length; first += ROWS_PER_UPDATE) {
          const batch = ids.slice(first, first + ROWS_PER_UPDATE);
          await sql(
            `UPDATE ${items} SET vector = next.text::vector FROM unnest($1::bigint[], $2::text[]) AS next (id, text) WHERE ${items}.id = next.id`,
            ...[batch, batch.map((id) => vectorText(vectors.get(id) as Float32Array))],
          );
        }
        await createGraph(sql, tables, model);
        await sql(`UPDATE ${stateTable} SET model = $1, changes = changes + count, scores = NULL`, modelJson(model));
        return true;
      }, REBUILD_TIMEOUT_MS),
    readScores: async () => (await queryOnce(`SELECT scores FROM ${stateTable}`))[0]?.['scores'] as string | null,
    writeScores: (model, json, target) =>
      transaction(async (sql) => {
        await lockModel(sql, model);
        await sql(
          `UPDATE ${stateTable} SET scores = $1, calibrations = calibrations + 1, target = coalesce($2, target)`,
          json,
          target,
        );
      }),
    writeSource: (model) =>
      transaction(async (sql) => {
        await lockModel(sql, model);
        await sql(`UPDATE ${stateTable} SET model = $1`, modelJson(model));
      }),
    readPhotos: (after, limit) => selectPhotos('digest > $1 ORDER BY digest LIMIT $2', after, limit),
    photosOf: (digests) => selectPhotos('digest = ANY($1)', digests),
    writePhotos: (rows) =>
      transaction(async (sql) => {
        if (!(await hasTable(sql, photos))) await sql(`CREATE TABLE ${photos} (digest text PRIMARY KEY, json text)`);
        await sql(
          `INSERT INTO ${photos} SELECT * FROM unnest($1::text[], $2::text[]) ON CONFLICT (digest) DO UPDATE SET json = excluded.json`,
          ...[rows.map(({ digest }) => digest), rows.map(({ json }) => json)],
        );
      }),
    readDismissals: async () =>
      ((await queryOnce(`SELECT dismissals FROM ${stateTable}`))[0]?.['dismissals'] ?? '') as string,
    async addDismissal(line) {
      await queryOnce(
        `UPDATE ${stateTable} SET dismissals = concat(dismissals, $1::text), changes = changes + 1`,
        line,
      );
    },
    backup: () =>
      Promise.reject(
        new IndexInputError(
          `PostgreSQL makes its own backups, which are consistent under writes. Run: pg_dump --format=custom --table=${items} --table=${stateTable} --table=${photos} --file=index.dump DATABASE`,
        ),
      ),
    close,
  };
}

function selectionValues({ label, ids }: Selection): unknown[] {
  return [label ?? null, ids ?? null];
}

function parseUrl(url: string): { location: string; name: string; timeoutMs: number } {
  // The location appears in messages, so it hides a password in the query or before the @.
  const location = url.replace(/(?<=[?&]\w*password=)[^&]*/gi, '***').replace(/(?<=^\w+:\/\/[^:/]*):.*@/s, '@');
  const name = /[?&]index=([^&]*)/.exec(location)?.[1] ?? 'default';
  if (!/^[a-z0-9_]{1,32}$/.test(name)) {
    throw new IndexInputError(`Expected up to 32 of a-z, 0-9 and _ after index= in ${location}.`);
  }
  const timeoutMs = Math.ceil(1000 * Number(/[?&]timeout=([^&]*)/.exec(location)?.[1] ?? DEFAULT_TIMEOUT_SECONDS));
  if (!(timeoutMs > 0 && timeoutMs <= REBUILD_TIMEOUT_MS)) {
    throw new IndexInputError(`Expected a number of seconds, of at most a day, after timeout= in ${location}.`);
  }
  return { location, name, timeoutMs };
}

/** Returns the new item's id. If it is a near-copy, a subquery finds its original by its label and vector. */
async function insertItem(sql: Sql, items: string, item: NewRow): Promise<number> {
  const { label, metadata, path, digest, vector, fingerprint, image } = item;
  const [row] = await sql(
    `INSERT INTO ${items} (label, metadata, path, digest, vector, fingerprint, image, region, picture, original)
      VALUES ($1, $2, $3, $4, $5::vector, $6, $7, $8, $9, (${originalSql(items, '$1', '$5::vector')})) RETURNING id`,
    ...[label, JSON.stringify(metadata), path, digest, vectorText(vector), fingerprint, image],
    ...[regionJson(item), pictureJson(item)],
  );
  return Number(row?.['id']);
}

/** A field that is absent keeps its column, except that a new label clears the former ones. */
async function updateItem(sql: Sql, items: string, change: RowChange): Promise<void> {
  const { id, label = null, path = null, movedFrom, metadata, image } = change;
  const formerLabel = movedFrom === undefined ? null : movedFrom + MOVE_MARK;
  await sql(
    `UPDATE ${items} SET label = coalesce($2, label), path = coalesce($3, path),
      former_label = coalesce($4, CASE WHEN $2 IS NULL THEN former_label END),
      metadata = coalesce($5, metadata), image = coalesce($6, image), picture = coalesce($7, picture)
      WHERE id = $1`,
    ...[id, label, path, formerLabel, metadata && JSON.stringify(metadata), image, pictureJson(change)],
  );
}

/** The oldest near-copy (heir) of each removed item enters the graph, and becomes the `original` of the others. */
async function promoteNearCopies(sql: Sql, items: string, removedIds: readonly unknown[]): Promise<void> {
  await sql(
    `UPDATE ${items} SET original = nullif(heir, id)
      FROM (SELECT original AS removed, min(id) AS heir FROM ${items} WHERE original = ANY($1) GROUP BY original) AS heirs
      WHERE original = removed`,
    removedIds,
  );
}

function parseVector({ vector }: Row): Float32Array {
  return Float32Array.from(JSON.parse(vector as string) as number[]);
}
