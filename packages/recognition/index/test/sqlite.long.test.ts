import { mkdirSync, mkdtempSync, rmSync, statSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { DatabaseSync } from 'node:sqlite';
import { setImmediate as nextTurn } from 'node:timers/promises';
import { failure } from '@circlet/testing/matchers';
import { afterAll, expect, it, vi } from 'vitest';
import { flatSearch } from '../src/flat-search.ts';
import { isIndex, openIndex } from '../src/index.ts';
import { randomVector, range, vectorModel } from './support/inputs.ts';
import { storeSuite } from './support/store-suite.ts';

const root = mkdtempSync(join(tmpdir(), 'circlet-test-'));
afterAll(() => rmSync(root, { recursive: true }));
let numIndexes = 0;
const newLocation = (): string => join(root, String(numIndexes++));

storeSuite(newLocation);

it('waits for another writer without blocking the event loop', async () => {
  const location = newLocation();
  await using index = await openIndex(location, { model: vectorModel(4) });
  const other = new DatabaseSync(join(location, 'index.sqlite'));
  other.exec('BEGIN EXCLUSIVE');
  const calls = Promise.all([index.add([1, 0, 0, 0], { label: 'a' }), index.list({ label: 'b' })]);
  expect(await Promise.race([calls, new Promise((resolve) => setTimeout(resolve, 100, 'waiting'))])).toBe('waiting');
  other.exec('COMMIT');
  other.close();
  expect(await calls).toEqual([1, []]);
});

it('tries a lock for only the first of many waiting calls, and keeps their order', async () => {
  const location = newLocation();
  await using index = await openIndex(location, { model: vectorModel(4) });
  const other = new DatabaseSync(join(location, 'index.sqlite'));
  other.exec('BEGIN EXCLUSIVE');
  const exec = vi.spyOn(DatabaseSync.prototype, 'exec');
  const ids = Promise.all(range(0, 20).map(() => index.add([1, 0, 0, 0], { label: 'a' })));
  while (exec.mock.calls.length === 0) await nextTurn();
  expect(exec.mock.calls.filter(([sql]) => sql.startsWith('BEGIN'))).toHaveLength(1);
  exec.mockRestore();
  other.exec('COMMIT');
  other.close();
  expect(await ids).toEqual(range(1, 21));
});

it('compacts a large file without blocking the event loop', async () => {
  const location = newLocation();
  await using index = await openIndex(location, { model: vectorModel(4096) });
  await index.addAll(range(0, 300).map((key) => ({ vector: randomVector(4096, key), label: String(key) })));
  using exec = vi.spyOn(DatabaseSync.prototype, 'exec');
  await index.remove(range(3, 301));
  expect(exec).not.toHaveBeenCalledWith('VACUUM');
  expect(statSync(join(location, 'index.sqlite')).size).toBeLessThan(2 ** 20);
  expect(await index.list()).toMatchObject([{ label: '0' }, { label: '1' }]);
});

it('refuses a folder of other files, a damaged file and a newer format', async () => {
  const [location, options] = [newLocation(), { model: vectorModel(4) }];
  const file = join(location, 'index.sqlite');
  mkdirSync(location);
  writeFileSync(join(location, 'photo.jpg'), '');
  await expect(openIndex(location, options)).rejects.toThrow(failure('CIRCLET_INDEX_FORMAT', location));
  await expect(openIndex(join(location, 'photo.jpg'), options)).rejects.toThrow(failure('CIRCLET_INDEX_FORMAT'));
  await expect(openIndex('s3://bucket/index', options)).rejects.toThrow(failure('CIRCLET_INDEX_INPUT'));
  expect(isIndex(location)).toBe(false);
  writeFileSync(file, 'not a database'.repeat(100));
  await expect(openIndex(location, options)).rejects.toThrow(failure('CIRCLET_INDEX_FORMAT', file));
  writeFileSync(file, '');
  await (await openIndex(location, options)).close();
  const database = new DatabaseSync(file);
  database.exec('UPDATE state SET version = 99');
  database.close();
  await expect(openIndex(location, options)).rejects.toThrow(failure('CIRCLET_INDEX_FORMAT', 99));
});

it('searches across blocks of memory, which shrink and grow again', () => {
  const search = flatSearch(6, 256);
  const add = (id: number): void => search.add(id, randomVector(6, id));
  range(1, 20).forEach(add);
  search.remove(new Set(range(3, 17)));
  range(20, 30).forEach(add);
  const ids = [1, 2, ...range(17, 30)];
  const found = search.nearest(
    ids.map((id) => ({ vector: randomVector(6, id) })),
    99,
  );
  expect(found.map((hits) => [hits[0]?.id, hits.length])).toEqual(ids.map((id) => [id, ids.length]));
});
