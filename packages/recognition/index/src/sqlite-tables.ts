// Creates, migrates and reads the tables of an index's SQLite file.
//
// The path of an image or model is stored twice: absolute, and relative to the index's folder. The file is thus found
// whether the index was moved alone or together with it.
import { randomUUID } from 'node:crypto';
import { existsSync } from 'node:fs';
import { dirname, isAbsolute, resolve } from 'node:path';
import { relativePath } from '@circlet/common/system';
import type { IndexItem } from './contract.ts';
import type { Row, SqliteFile } from './sqlite-file.ts';
import { FORMAT_VERSION, noIndexError, parseItem, parseState, type StoredModel, type StoreState } from './store.ts';

export const VECTORS_TABLE = 'vectors (id INTEGER PRIMARY KEY, vector BLOB)';
/** The tables of version 1, which `migrate` extends. */
const TABLES = [
  // Its one row holds the `StoreState`. `last_vacuum` is the number of removals at the time of the last VACUUM.
  'state (version INTEGER, model TEXT, count INTEGER, changes INTEGER, calibrations INTEGER, target REAL, last_vacuum INTEGER)',
  'items (id INTEGER PRIMARY KEY, label TEXT, metadata TEXT, path TEXT, digest TEXT)',
  VECTORS_TABLE,
  'images (id INTEGER PRIMARY KEY, fingerprint BLOB, image BLOB)',
  // Other processes read this log to update their vectors in memory.
  'removals (sequence INTEGER PRIMARY KEY, id INTEGER)',
  'scores (json TEXT)',
];

/** Apart from `create`, whatever queries the file must be called inside one of its transactions. */
interface SqliteTables {
  /** Returns the first value of a query's first row. */
  number(sql: string): number;
  /** Makes an absolute path relative to the index's folder, and returns null for anything else. */
  relativeOf(path: string | null | undefined): string | null;
  itemOf(row: Row): IndexItem;
  modelJson(model: StoredModel): string;
  state(): StoreState;
  version(): number;
  /** Upgrades a file of an earlier version. Only writers call it, so an old file can still be read from a read-only disk. */
  migrate(): void;
  /** Gives an empty file its tables. @throws IndexError if it is empty and there is no model */
  create(model: StoredModel | null): Promise<void>;
}

/** @param location - The folder of the file. */
export function sqliteTables(file: SqliteFile, location: string): SqliteTables {
  const { query } = file;
  const queryNumber = (sql: string): number => Number(Object.values(query(sql)[0] as Row)[0]);
  const relativeOf = (to: string | null | undefined): string | null =>
    typeof to === 'string' && isAbsolute(to) ? relativePath(location, to) : null;
  const itemOf = (row: Row): IndexItem =>
    parseItem({ ...row, path: currentPath(location, row['path'], row['relative_path']) });
  const modelJson = ({ sha256, dimension, source }: StoredModel): string =>
    JSON.stringify({ sha256, dimension, source, relativeSource: relativeOf(source) });

  function state(): StoreState {
    const parsed = parseState(location, query('SELECT * FROM state')[0] as Row);
    const { relativeSource, ...model } = parsed.model as StoredModel & { readonly relativeSource?: unknown };
    return { ...parsed, model: { ...model, source: currentPath(location, model.source, relativeSource) } };
  }

  const isEmpty = (): boolean => queryNumber('SELECT count(*) FROM sqlite_schema') === 0;
  const version = (): number => queryNumber('SELECT version FROM state');

  function migrate(): void {
    const { model } = state(); // This throws if a newer release wrote the file.
    if (version() === FORMAT_VERSION) return;
    if (version() === 1) migrateToVersion2(model);
    // The pictures need the photos, so `photoKeys` fills them in when it meets those.
    query('ALTER TABLE items ADD picture TEXT');
    query('ALTER TABLE scores ADD dismissals TEXT');
    query('UPDATE state SET version = ?', FORMAT_VERSION);
  }

  function migrateToVersion2(model: StoredModel): void {
    for (const column of ['region', 'former_label', 'relative_path']) query(`ALTER TABLE items ADD ${column} TEXT`);
    query('ALTER TABLE state ADD edits INTEGER DEFAULT 0');
    // Each write appends a random token. A process that misses a token it has seen knows that a backup was restored.
    query('CREATE TABLE history (sequence INTEGER PRIMARY KEY, token TEXT)');
    query('INSERT INTO history (token) VALUES (?)', randomUUID());
    const rows = query('SELECT id, path FROM items WHERE path IS NOT NULL');
    for (const { id, path } of rows) {
      query('UPDATE items SET relative_path = ? WHERE id = ?', relativeOf(path as string), id as number);
    }
    // `edits` counts updated rows, of which SQLite may keep stale copies until the next VACUUM.
    query('UPDATE state SET model = ?, edits = ?', modelJson(model), rows.length);
  }

  async function create(model: StoredModel | null): Promise<void> {
    if (!(await file.read(isEmpty))) return;
    if (model === null) throw noIndexError(location);
    await file.write(() => {
      if (!isEmpty()) return; // Another process has created the tables meanwhile.
      for (const table of TABLES) query(`CREATE TABLE ${table}`);
      // The state starts at version 1, with the model, no target, and all counters at 0.
      query('INSERT INTO state VALUES (1, ?, 0, 0, 0, NULL, 0)', modelJson(model));
      query('INSERT INTO scores VALUES (NULL)');
      migrate();
    });
  }

  return { number: queryNumber, relativeOf, itemOf, modelJson, state, version, migrate, create };
}

/** Chooses between a file's two stored paths. Unless both are present, it returns `absolute` as it is. */
function currentPath<Path>(indexFolder: string, absolute: Path, relative: unknown): Path | string {
  if (typeof absolute !== 'string' || typeof relative !== 'string') return absolute;
  const movedWithIndex = resolve(indexFolder, relative);
  if (movedWithIndex === absolute) return absolute;
  const isFromOtherSystem = !isAbsolute(absolute); // An example is C:\photos on Linux.
  if (isFromOtherSystem || existsSync(movedWithIndex)) return movedWithIndex;
  // A deleted file keeps its absolute path as long as its folder exists.
  return existsSync(absolute) || existsSync(dirname(absolute)) ? absolute : movedWithIndex;
}
