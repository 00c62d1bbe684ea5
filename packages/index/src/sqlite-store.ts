// The embedded store: one SQLite file, whose vectors are searched exactly in memory.
//
// A removed item must leave no trace. `secure_delete` zeroes a row where it lies, but not the stale copies that remain
// when a B-tree moves rows between pages. So no row ever moves: rows are appended in the order of their ids, a removal
// shrinks them to NULLs in place, and no column has an SQL index. VACUUM reclaims the space from time to time.
import { existsSync, readdirSync } from 'node:fs';
import { join, resolve } from 'node:path';
import type { IndexItem, Match } from './contract.ts';
import { IndexFormatError } from './errors.ts';
import { type FlatSearch, flatSearch } from './flat-search.ts';
import { openSqliteFile, type Row } from './sqlite-file.ts';
import {
  assertSameModel,
  FORMAT_VERSION,
  ITEM_COLUMNS,
  modelJson,
  noIndexError,
  parseItem,
  parseState,
  sampleSql,
  type Store,
  type StoredModel,
  type StoreQuery,
  type StoreState,
} from './store.ts';

export const SQLITE_FILE = 'index.sqlite';

const VECTORS_TABLE = 'vectors (id INTEGER PRIMARY KEY, vector BLOB)';
const TABLES = [
  'state (version INTEGER, model TEXT, count INTEGER, changes INTEGER, calibrations INTEGER, target REAL, last_vacuum INTEGER)',
  'items (id INTEGER PRIMARY KEY, label TEXT, metadata TEXT, path TEXT, digest TEXT)',
  VECTORS_TABLE,
  'images (id INTEGER PRIMARY KEY, fingerprint BLOB, image BLOB)',
  // Other processes read this log to update their vectors in memory.
  'removals (sequence INTEGER PRIMARY KEY, id INTEGER)',
  'scores (json TEXT)',
];

/** Selects the rows whose ids are in a JSON array. */
const HAS_ID = 'id IN (SELECT value FROM json_each(?))';
/** Vectors are loaded this many values at a time, and other work gets a turn in between. */
const LOAD_VALUES = 2 ** 17;
/** The file is compacted when the items removed since the last time exceed this fraction of the remaining ones. */
const MAX_WASTE = 0.1;

/** The vectors in memory, and how far they have followed the file. */
interface Resident {
  readonly sha256: string;
  readonly search: FlatSearch;
  lastId: number;
  lastRemoval: number;
}

/** Opens the store in a folder. If there is none, it makes one for the model `createFor`. @throws IndexError */
export async function openSqliteStore(folder: string, createFor: StoredModel | null): Promise<Store> {
  const location = resolve(folder);
  const path = join(location, SQLITE_FILE);
  if (!existsSync(path)) {
    if (createFor === null) throw noIndexError(location);
    assertUnused(location);
  }
  const file = await openSqliteFile(path);
  const { query } = file;
  const number = (sql: string): number => Number(Object.values(query(sql)[0] as Row)[0]);
  const state = (): StoreState => parseState(location, query('SELECT * FROM state')[0] as Row);
  const isEmpty = (): boolean => number('SELECT count(*) FROM sqlite_schema') === 0;
  const numRemovals = (): number => number('SELECT max(sequence) FROM removals');
  try {
    if (await file.read(isEmpty)) {
      if (createFor === null) throw noIndexError(location);
      await file.write(() => {
        if (!isEmpty()) return;
        for (const table of TABLES) query(`CREATE TABLE ${table}`);
        query('INSERT INTO state VALUES (?, ?, 0, 0, 0, NULL, 0)', FORMAT_VERSION, modelJson(createFor));
        query('INSERT INTO scores VALUES (NULL)');
      });
    }
    await file.read(state);
  } catch (error) {
    file.close();
    throw error;
  }
  let resident: Resident | null = null;

  /** Brings the vectors in memory a step closer to the file, and returns them once they are up to date. */
  function catchUp({ sha256, dimension }: StoredModel): FlatSearch | null {
    if (resident?.sha256 !== sha256) {
      resident = { sha256, search: flatSearch(dimension), lastId: 0, lastRemoval: numRemovals() };
    }
    const removed = query('SELECT id FROM removals WHERE sequence > ?', resident.lastRemoval);
    resident.search.remove(new Set(removed.map(({ id }) => id as number)));
    resident.lastRemoval += removed.length;
    const limit = Math.ceil(LOAD_VALUES / dimension);
    const added = query(
      'SELECT * FROM vectors WHERE id > ? AND vector IS NOT NULL ORDER BY id LIMIT ?',
      resident.lastId,
      limit,
    );
    for (const { id, vector } of added) {
      resident.lastId = id as number;
      resident.search.add(resident.lastId, new Float32Array(vector as ArrayBuffer));
    }
    return added.length < limit ? resident.search : null;
  }

  function itemsById(ids: readonly number[]): Map<number, IndexItem> {
    const rows = query(`SELECT ${ITEM_COLUMNS} FROM items WHERE label IS NOT NULL AND ${HAS_ID}`, JSON.stringify(ids));
    return new Map(rows.map(parseItem).map((item) => [item.id, item]));
  }

  function idsByLabel(labels: readonly string[]): Map<string, Set<number>> {
    const ids = new Map(labels.map((label) => [label, new Set<number>()]));
    if (labels.length === 0) return ids;
    const sql = 'SELECT id, label FROM items WHERE label IN (SELECT value FROM json_each(?))';
    for (const { id, label } of query(sql, JSON.stringify(labels))) ids.get(label as string)?.add(id as number);
    return ids;
  }

  function findNearest(search: FlatSearch, queries: readonly StoreQuery[], k: number): Match[][] {
    const excepted = idsByLabel(queries.flatMap(({ exceptLabel }) => exceptLabel ?? []));
    const found = search.nearest(
      queries.map(({ vector, exceptLabel = '' }) => ({ vector, except: excepted.get(exceptLabel) })),
      k,
    );
    const items = itemsById(found.flat().map(({ id }) => id));
    return found.map((hits) => hits.map(({ id, similarity }) => ({ ...(items.get(id) as IndexItem), similarity })));
  }

  /** A failure, as for lack of space or another process's lock, loses nothing, and the next removal tries again. */
  async function compact(): Promise<void> {
    try {
      file.vacuum();
      await file.write(() => query('UPDATE state SET last_vacuum = ?', numRemovals()));
    } catch {
      return;
    }
  }

  return {
    location,
    state: () => file.read(state),
    add: (model, rows) =>
      file.write(() => {
        assertSameModel(location, state().model, model);
        const firstId = number('SELECT max(id) FROM items') + 1;
        query('UPDATE state SET count = count + ?1, changes = changes + ?1', rows.length);
        return rows.map(({ label, metadata, path, digest, vector, fingerprint, image }, offset) => {
          const id = firstId + offset;
          query('INSERT INTO items VALUES (?, ?, ?, ?, ?)', id, label, JSON.stringify(metadata), path, digest);
          query('INSERT INTO vectors VALUES (?, ?)', id, bytesOf(vector));
          if ((fingerprint ?? image) !== null) query('INSERT INTO images VALUES (?, ?, ?)', id, fingerprint, image);
          return id;
        });
      }),
    async remove(which) {
      const { numRemoved, isWasteful } = await file.write(() => {
        const found = 'label' in which ? idsByLabel([which.label]).get(which.label) : itemsById(which).keys();
        const ids = [...(found ?? [])];
        const json = JSON.stringify(ids);
        query(`UPDATE items SET label = NULL, metadata = NULL, path = NULL, digest = NULL WHERE ${HAS_ID}`, json);
        query(`UPDATE vectors SET vector = NULL WHERE ${HAS_ID}`, json);
        query(`UPDATE images SET fingerprint = NULL, image = NULL WHERE ${HAS_ID}`, json);
        query('INSERT INTO removals (id) SELECT value FROM json_each(?)', json);
        query('UPDATE state SET count = count - ?1, changes = changes + ?1', ids.length);
        const waste = numRemovals() - number('SELECT last_vacuum FROM state');
        return { numRemoved: ids.length, isWasteful: waste > MAX_WASTE * state().count };
      });
      if (isWasteful) await compact();
      return numRemoved;
    },
    list: ({ label = null, after = 0, limit = -1 }) =>
      file.read(() => {
        const sql = `SELECT ${ITEM_COLUMNS} FROM items WHERE id > ? AND label = coalesce(?, label) ORDER BY id LIMIT ?`;
        return query(sql, after, label, limit).map(parseItem);
      }),
    async nearest(model, queries, k) {
      for (;;) {
        const found = await file.read(() => {
          assertSameModel(location, state().model, model);
          const search = catchUp(model);
          return search && findNearest(search, queries, k);
        });
        if (found !== null) return found;
      }
    },
    ofLabels: (model, labels, limit, ids) =>
      file.read(() => {
        assertSameModel(location, state().model, model);
        const sql = `SELECT id, label, vector FROM (
            SELECT id, label, row_number() OVER (PARTITION BY label ORDER BY id DESC) AS age
            FROM items WHERE label IN (SELECT value FROM json_each(?))
          ) JOIN vectors USING (id) WHERE age <= ? OR ${HAS_ID} ORDER BY id DESC`;
        return query(sql, JSON.stringify(labels), limit, JSON.stringify(ids)).map(({ id, label, vector }) => ({
          id: id as number,
          label: label as string,
          vector: new Float32Array(vector as ArrayBuffer),
        }));
      }),
    image: (id) =>
      file.read(() => {
        const [row] = query('SELECT image FROM images WHERE id = ? AND image IS NOT NULL', id);
        return row === undefined ? null : Buffer.from(row['image'] as ArrayBuffer);
      }),
    fingerprints: (ids) =>
      file.read(() => {
        const sql = `SELECT id, fingerprint FROM images WHERE fingerprint IS NOT NULL AND ${HAS_ID}`;
        const rows = query(sql, JSON.stringify(ids));
        return new Map(rows.map(({ id, fingerprint }) => [id as number, new Uint8Array(fingerprint as ArrayBuffer)]));
      }),
    sample: (size) =>
      file.read(() =>
        query(
          `SELECT ${ITEM_COLUMNS}, vector, label_size FROM (${sampleSql('items', size)}) JOIN items USING (id) JOIN vectors USING (id) ORDER BY id`,
        ).map((row) => ({
          ...parseItem(row),
          vector: new Float32Array(row['vector'] as ArrayBuffer),
          labelSize: row['label_size'] as number,
        })),
      ),
    async replaceVectors(model, vectors) {
      const isReplaced = await file.write(() => {
        const ids = query('SELECT id FROM items WHERE label IS NOT NULL ORDER BY id').map(({ id }) => id as number);
        if (!ids.every((id) => vectors.has(id))) return false;
        query('DROP TABLE vectors');
        query(`CREATE TABLE ${VECTORS_TABLE}`);
        for (const id of ids) query('INSERT INTO vectors VALUES (?, ?)', id, bytesOf(vectors.get(id) as Float32Array));
        query('UPDATE state SET model = ?, changes = changes + count', modelJson(model));
        query('UPDATE scores SET json = NULL');
        return true;
      });
      if (isReplaced) await compact();
      return isReplaced;
    },
    readScores: () => file.read(() => query('SELECT json FROM scores')[0]?.['json'] as string | null),
    writeScores: (model, json, target) =>
      file.write(() => {
        assertSameModel(location, state().model, model);
        query('UPDATE scores SET json = ?', json);
        query('UPDATE state SET calibrations = calibrations + 1, target = coalesce(?, target)', target);
      }),
    close() {
      resident = null;
      return Promise.resolve(file.close());
    },
  };
}

/** A mistyped location must not put an index among the user's photos. */
function assertUnused(location: string): void {
  let isUnused: boolean;
  try {
    isUnused = readdirSync(location).every(
      (name) => name.startsWith('.') || name.startsWith(SQLITE_FILE) || name === 'lost+found',
    );
  } catch (error) {
    isUnused = (error as NodeJS.ErrnoException).code !== 'ENOTDIR';
  }
  if (!isUnused) throw new IndexFormatError(`${location} exists and is not an index. Name a new or empty folder.`);
}

function bytesOf({ buffer, byteOffset, byteLength }: Float32Array): Buffer {
  return Buffer.from(buffer, byteOffset, byteLength);
}
