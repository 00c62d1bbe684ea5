// Keeps the vectors of an SQLite index in memory. Any process may write the file, so the cache catches up before each
// search: new vectors have higher ids, and the table `removals` logs the removed ones.
//
// That fails if the file is replaced by a backup. So each change of the items appends a random token to the table
// `history`. If the last token that the cache saw is gone, it starts over.
import { type FlatSearch, flatSearch } from './flat-search.ts';
import type { Row, SqliteFile } from './sqlite-file.ts';
import type { StoredModel } from './store.ts';

/** Vectors are loaded this many values at a time, and other work gets a turn in between. */
const LOAD_VALUES = 2 ** 17;

interface VectorCache {
  /** Applies removals and loads one page of new vectors. Returns null if more may remain, so the caller repeats it. */
  catchUp(model: StoredModel): FlatSearch | null;
  clear(): void;
}

/** One model's vectors, with the last row that was seen in each of `vectors`, `removals` and `history`. */
interface Cached {
  readonly sha256: string;
  readonly search: FlatSearch;
  lastId: number;
  lastRemoval: number;
  revision: Revision;
}

interface Revision {
  readonly sequence: number;
  readonly token: string;
}

export function vectorCache(file: SqliteFile, hasHistory: () => boolean, numRemovals: () => number): VectorCache {
  const { query } = file;
  let cached: Cached | null = null;

  function catchUp({ sha256, dimension }: StoredModel): FlatSearch | null {
    const revision = revisionAt() as Revision;
    if (cached?.sha256 !== sha256 || !isInHistory(cached.revision)) {
      cached = { sha256, search: flatSearch(dimension), lastId: 0, lastRemoval: numRemovals(), revision };
    }
    cached.revision = revision;

    const removed = query('SELECT id FROM removals WHERE sequence > ?', cached.lastRemoval);
    cached.search.remove(new Set(removed.map(({ id }) => id as number)));
    cached.lastRemoval += removed.length;

    const pageSize = Math.ceil(LOAD_VALUES / dimension);
    const sql = 'SELECT * FROM vectors WHERE id > ? AND vector IS NOT NULL ORDER BY id LIMIT ?';
    const added = query(sql, cached.lastId, pageSize);
    for (const row of added) {
      cached.lastId = row['id'] as number;
      cached.search.add(cached.lastId, vectorOf(row));
    }
    return added.length < pageSize ? cached.search : null;
  }

  function isInHistory({ sequence, token }: Revision): boolean {
    return revisionAt(sequence)?.token === token;
  }

  /** Returns a row of `history`, by default the last. An old file has none, so its token changes whenever it does. */
  function revisionAt(sequence: number | null = null): Revision | undefined {
    if (!hasHistory()) return { sequence: 0, token: file.stamp() };
    const sql = 'SELECT * FROM history WHERE sequence = coalesce(?, (SELECT max(sequence) FROM history))';
    return query(sql, sequence)[0] as Revision | undefined;
  }

  return { catchUp, clear: () => (cached = null) };
}

export function vectorOf({ vector }: Row): Float32Array {
  return new Float32Array((vector as Uint8Array).buffer);
}
