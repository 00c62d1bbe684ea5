// The embedded store: one SQLite file, whose vectors are searched exactly in memory.
// `Store` documents the methods. These are the tables:
// - `items`, `vectors` and, optionally, `images` have a row for each enrolled image. `former_label` lists its
//   earlier labels. One that ends in MOVE_MARK is a label that the item was moved out of, not one that was renamed.
// - `state` is one row, with the model, the `count` of items, and a running total of `changes` to them.
// - `removals` logs the removed ids, so that other processes can drop them from their vector caches.
// - `scores` caches the similarities from which the threshold is calibrated for a `target` rate of false matches.
//   Its `dismissals` are the suspects that a user has found to be no mistakes.
// - `photos` holds what `circlet group` remembers about each file, by its hash.
//
// A removed item must leave no trace. `secure_delete` zeroes a row where it lies, but not the stale copies that remain
// when a B-tree moves rows between pages. Therefore:
// - Adding and removing move no rows. Rows are appended, and no column of an item has an SQL index. A removed item
//   stays as a tombstone, whose label and other columns are NULL.
// - Edits may move rows, so `state.edits` counts them. The next removal then runs VACUUM, which rewrites the file.
import { randomUUID } from 'node:crypto';
import { existsSync } from 'node:fs';
import { join, resolve } from 'node:path';
import { messageOf } from '@circlet/common';
import type { IndexItem, Match } from './contract.ts';
import type { FlatSearch } from './flat-search.ts';
import { openSqliteFile, type Row, type SqliteFile } from './sqlite-file.ts';
import { assertUnused, SQLITE_FILE, writeBackup } from './sqlite-folder.ts';
import { sqliteTables, VECTORS_TABLE } from './sqlite-tables.ts';
import { vectorCache, vectorOf } from './sqlite-vector-cache.ts';
import {
  assertSameModel,
  formerLabelsSql,
  groupLabelsSql,
  labelInUseError,
  labelsOf,
  MOVE_MARK,
  needsNewLabel,
  noIndexError,
  parseLabelledVector,
  parsePictures,
  type PhotoRow,
  pictureJson,
  regionJson,
  rowsToRestore,
  sampleSql,
  type Selection,
  type Store,
  type StoredModel,
  type StoreQuery,
  type StoreState,
} from './store.ts';

/** This selects the columns that the file's version has. */
const ITEM_COLUMNS = 'items.*';
/** Selects the rows whose ids are in a JSON array. */
const HAS_ID = 'id IN (SELECT value FROM json_each(?))';
/** The file is compacted when the items removed since the last time exceed this fraction of the remaining ones. */
const MAX_WASTE = 0.1;

/** Opens the store in a folder. If there is none, it makes one for the model `createFor`. @throws IndexError */
export async function openSqliteStore(folder: string, createFor: StoredModel | null): Promise<Store> {
  const location = resolve(folder);
  const path = join(location, SQLITE_FILE);
  if (!existsSync(path)) {
    if (createFor === null) throw noIndexError(location);
    assertUnused(location);
  }
  const file = openSqliteFile(path);
  const { query } = file;
  const tables = sqliteTables(file, location);
  const { number: queryNumber, relativeOf, itemOf, modelJson, state } = tables;
  const hasHistory = (): boolean => tables.version() >= 2;
  /** Runs a write transaction, and logs it in `history`, by which the vector caches detect a restored backup. */
  const writeRevision = <Result>(work: () => Result): Promise<Result> =>
    file.write(() => {
      tables.migrate();
      query('INSERT INTO history (token) VALUES (?)', randomUUID());
      return work();
    });
  const numRemovals = (): number => queryNumber('SELECT max(sequence) FROM removals');
  try {
    await tables.create(createFor);
    await file.read(state);
  } catch (error) {
    file.close();
    throw error;
  }
  const cache = vectorCache(file, hasHistory, numRemovals);

  function selectRows({ label, ids }: Selection, after = 0, limit = -1): Row[] {
    const sql = `SELECT ${ITEM_COLUMNS} FROM items WHERE id > ? AND label = coalesce(?, label)
      ${ids ? `AND ${HAS_ID}` : ''} ORDER BY id LIMIT ?`;
    return query(sql, after, label ?? null, ...(ids ? [JSON.stringify(ids)] : []), limit);
  }
  const idsOf = (which: Selection): number[] => selectRows(which).map(({ id }) => id as number);

  function idsByLabel(labels: readonly string[]): Map<string, Set<number>> {
    const ids = new Map(labels.map((label) => [label, new Set<number>()]));
    if (labels.length === 0) return ids;
    const sql = 'SELECT id, label FROM items WHERE label IN (SELECT value FROM json_each(?))';
    for (const { id, label } of query(sql, JSON.stringify(labels))) ids.get(label as string)?.add(id as number);
    return ids;
  }

  const selectPhotos = (condition: string, ...values: (string | number)[]): Promise<PhotoRow[]> =>
    file.read(() => {
      if (queryNumber("SELECT count(*) FROM sqlite_schema WHERE name = 'photos'") === 0) return [];
      return query(`SELECT * FROM photos WHERE ${condition}`, ...values) as (Row & PhotoRow)[];
    });

  function findNearest(search: FlatSearch, queries: readonly StoreQuery[], k: number): Match[][] {
    const excepted = idsByLabel(queries.flatMap(({ exceptLabel }) => exceptLabel ?? []));
    const found = search.nearest(
      queries.map(({ vector, exceptLabel = '' }) => ({ vector, except: excepted.get(exceptLabel) })),
      k,
    );
    const rows = selectRows({ ids: found.flat().map(({ id }) => id) });
    const items = new Map(rows.map((row) => [row['id'], itemOf(row)]));
    return found.map((hits) => hits.map(({ id, similarity }) => ({ ...(items.get(id) as IndexItem), similarity })));
  }

  /** No process can change the file while it is compacted, so `state()` returns this snapshot without waiting. */
  let stateWhileCompacting: Promise<StoreState> | null = null;
  /**
   * Runs VACUUM. It does not throw, because a full disk or a lock loses nothing, and the next removal tries again.
   * @param mustErase - Whether removed items may have left traces. It then waits for locks, and warns if it fails.
   */
  async function compact(mustErase = false): Promise<void> {
    const before = file.read(() => ({ ...state(), edits: queryNumber('SELECT edits FROM state') }));
    stateWhileCompacting = before;
    try {
      // The file queues its calls, so VACUUM runs after that read.
      const vacuumed = file.vacuum(mustErase).finally(() => (stateWhileCompacting = null));
      const [{ edits }] = await Promise.all([before, vacuumed]);
      // Edits that were made since the read stay counted.
      await file.write(() =>
        query('UPDATE state SET last_vacuum = ?, edits = max(0, edits - ?)', numRemovals(), edits),
      );
    } catch (error) {
      if (!mustErase) return;
      process.emitWarning(
        `The items are removed, but ${path} may hold traces of their labels until the next removal, because it could not be compacted: ${messageOf(error)}`,
        'CircletWarning',
      );
    }
  }

  return {
    location,
    address: location,
    state: () => stateWhileCompacting ?? file.read(state),
    add: (model, rows) =>
      writeRevision(() => {
        assertSameModel(location, state().model, model);
        const firstId = queryNumber('SELECT max(id) FROM items') + 1;
        query('UPDATE state SET count = count + ?1, changes = changes + ?1', rows.length);
        return rows.map((row, offset) => {
          const { label, metadata, path, digest, vector, fingerprint, image } = row;
          const id = firstId + offset;
          query(
            'INSERT INTO items (id, label, metadata, path, digest, region, relative_path, picture) VALUES (?, ?, ?, ?, ?, ?, ?, ?)',
            ...[id, label, JSON.stringify(metadata), path, digest, regionJson(row), relativeOf(path), pictureJson(row)],
          );
          query('INSERT INTO vectors VALUES (?, ?)', id, bytesOf(vector));
          if ((fingerprint ?? image) !== null) query('INSERT INTO images VALUES (?, ?, ?)', id, fingerprint, image);
          return id;
        });
      }),
    async remove(which) {
      const { numRemoved, mayHaveStaleCopies, isWasteful } = await writeRevision(() => {
        const ids = idsOf(which);
        writeTombstones(file, ids);
        query('UPDATE state SET count = count - ?1, changes = changes + ?1', ids.length);
        const removedSinceVacuum = numRemovals() - queryNumber('SELECT last_vacuum FROM state');
        const mayHaveStaleCopies = ids.length > 0 && queryNumber('SELECT edits FROM state') > 0;
        const isWasteful = removedSinceVacuum > MAX_WASTE * state().count;
        return { numRemoved: ids.length, mayHaveStaleCopies, isWasteful };
      });
      if (mayHaveStaleCopies || isWasteful) await compact(mayHaveStaleCopies);
      return numRemoved;
    },
    relabel: (which, label, how) =>
      writeRevision(() => {
        const ids = idsOf(which);
        if (needsNewLabel(how) && ids.length > 0 && idsOf({ label }).length > 0) throw labelInUseError(label);
        query(
          `UPDATE items SET former_label = ${formerLabelsSql('?', how)}, label = ? WHERE ${HAS_ID}`,
          ...[label, label, JSON.stringify(ids)],
        );
        query('UPDATE state SET changes = changes + ?1, edits = edits + ?1', ids.length);
        return ids.length;
      }),
    undoRelabel: (which, former) =>
      writeRevision(() => {
        const rows = rowsToRestore(selectRows(which), former, idsOf({ label: former }).length > 0);
        for (const { id, history } of rows) {
          query('UPDATE items SET label = ?, former_label = ? WHERE id = ?', former, history, id);
        }
        query('UPDATE state SET changes = changes + ?1, edits = edits + ?1', rows.length);
        return rows.length;
      }),
    update: (changes) =>
      writeRevision(() => {
        const isItem = 'id = ? AND label IS NOT NULL';
        for (const { id, label, path, movedFrom, metadata, image, picture } of changes) {
          if (label !== undefined) query(`UPDATE items SET label = ?, former_label = NULL WHERE ${isItem}`, label, id);
          if (path !== undefined)
            query(`UPDATE items SET path = ?, relative_path = ? WHERE ${isItem}`, path, relativeOf(path), id);
          if (movedFrom !== undefined)
            query(`UPDATE items SET former_label = ? WHERE ${isItem}`, movedFrom + MOVE_MARK, id);
          if (metadata) query(`UPDATE items SET metadata = ? WHERE ${isItem}`, JSON.stringify(metadata), id);
          if (picture) query(`UPDATE items SET picture = ? WHERE ${isItem}`, pictureJson({ picture }), id);
          if (image) {
            query(
              `INSERT INTO images SELECT id, NULL, ? FROM items WHERE ${isItem}
                ON CONFLICT (id) DO UPDATE SET image = excluded.image`,
              image,
              id,
            );
          }
        }
        const numRelabelled = changes.filter(({ label }) => label !== undefined).length;
        query('UPDATE state SET changes = changes + ?, edits = edits + ?', numRelabelled, changes.length);
      }),
    labels: () =>
      file.read(() =>
        query('SELECT label, count(*) AS count FROM items WHERE label IS NOT NULL GROUP BY label').map((row) => ({
          label: row['label'] as string,
          count: row['count'] as number,
        })),
      ),
    groupLabels: () =>
      file.read(() =>
        (hasHistory()
          ? query(groupLabelsSql('items'))
          : query('SELECT DISTINCT label FROM items WHERE label IS NOT NULL')
        ).flatMap(labelsOf),
      ),
    list: ({ after, limit, ...which }) => file.read(() => selectRows(which, after, limit).map(itemOf)),
    async nearest(model, queries, k) {
      // Each turn loads one page of vectors, until the cache is up to date and can be searched.
      for (;;) {
        const found = await file.read(() => {
          assertSameModel(location, state().model, model);
          const search = cache.catchUp(model);
          return search && findNearest(search, queries, k);
        });
        if (found !== null) return found;
      }
    },
    ofLabels: (model, labels, limit, ids) =>
      file.read(() => {
        assertSameModel(location, state().model, model);
        const sql = `SELECT ${ITEM_COLUMNS}, vector FROM (
            SELECT id, row_number() OVER (PARTITION BY label ORDER BY id DESC) AS age
            FROM items WHERE label IN (SELECT value FROM json_each(?))
          ) JOIN items USING (id) JOIN vectors USING (id) WHERE age <= ? OR ${HAS_ID} ORDER BY id DESC`;
        return query(sql, JSON.stringify(labels), limit, JSON.stringify(ids)).map((row) =>
          parseLabelledVector(row, vectorOf(row)),
        );
      }),
    image: (id) =>
      file.read(() => {
        const [row] = query('SELECT image FROM images WHERE id = ? AND image IS NOT NULL', id);
        return row === undefined ? null : Buffer.from((row['image'] as Uint8Array).buffer);
      }),
    fingerprints: (ids) =>
      file.read(() => {
        const sql = `SELECT id, fingerprint FROM images WHERE fingerprint IS NOT NULL AND ${HAS_ID}`;
        const rows = query(sql, JSON.stringify(ids));
        return new Map(rows.map(({ id, fingerprint }) => [id as number, fingerprint as Uint8Array]));
      }),
    pictures: (ids) => file.read(() => parsePictures(selectRows({ ids }))),
    sample: (size) =>
      file.read(() =>
        query(
          `SELECT ${ITEM_COLUMNS}, vector FROM (${sampleSql('items', size)}) JOIN items USING (id) JOIN vectors USING (id) ORDER BY id`,
        ).map((row) => ({ ...itemOf(row), vector: vectorOf(row) })),
      ),
    async replaceVectors(model, vectors) {
      const isReplaced = await writeRevision(() => {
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
    writeSource: (model) =>
      file.write(() => {
        assertSameModel(location, state().model, model);
        query('UPDATE state SET model = ?', modelJson(model));
      }),
    readPhotos: (after, limit) => selectPhotos('digest > ? ORDER BY digest LIMIT ?', after, limit),
    photosOf: (digests) => selectPhotos('digest IN (SELECT value FROM json_each(?))', JSON.stringify(digests)),
    writePhotos: (rows) =>
      writeRevision(() => {
        query('CREATE TABLE IF NOT EXISTS photos (digest TEXT PRIMARY KEY, json TEXT)');
        for (const { digest, json } of rows) query('REPLACE INTO photos VALUES (?, ?)', digest, json);
        query('UPDATE state SET edits = edits + ?', rows.length);
      }),
    readDismissals: () => file.read(() => (query('SELECT * FROM scores')[0]?.['dismissals'] ?? '') as string),
    addDismissal: (line) =>
      writeRevision(() => {
        query("UPDATE scores SET dismissals = coalesce(dismissals, '') || ?", line);
        query('UPDATE state SET changes = changes + 1');
      }),
    backup: (target) => writeBackup(file, resolve(target)),
    close() {
      cache.clear();
      return Promise.resolve(file.close());
    },
  };
}

function writeTombstones({ query }: SqliteFile, ids: readonly number[]): void {
  const json = JSON.stringify(ids);
  query(
    `UPDATE items SET label = NULL, metadata = NULL, path = NULL, digest = NULL, region = NULL,
      former_label = NULL, relative_path = NULL, picture = NULL WHERE ${HAS_ID}`,
    json,
  );
  query(`UPDATE vectors SET vector = NULL WHERE ${HAS_ID}`, json);
  query(`UPDATE images SET fingerprint = NULL, image = NULL WHERE ${HAS_ID}`, json);
  query('INSERT INTO removals (id) SELECT value FROM json_each(?)', json);
}

function bytesOf({ buffer, byteOffset, byteLength }: Float32Array): Buffer {
  return Buffer.from(buffer, byteOffset, byteLength);
}
