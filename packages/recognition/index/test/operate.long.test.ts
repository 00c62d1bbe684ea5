import { spawnSync } from 'node:child_process';
import { once } from 'node:events';
import { copyFileSync, mkdirSync, readdirSync, readFileSync, renameSync, rmSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { DatabaseSync } from 'node:sqlite';
import { gunzipSync } from 'node:zlib';
import { temporaryFolder } from '@circlet/testing/folders';
import { failure } from '@circlet/testing/matchers';
import { expect, it } from 'vitest';
import { openIndex } from '../src/index.ts';
import { photo, pixelModel, randomVector, range, tagged, vectorModel, view, views } from './support/inputs.ts';

const options = { model: vectorModel(16), onWarning: () => undefined };
/** A release wrote this index, whose 73 items have 16 dimensions. */
const FORMAT_1 = gunzipSync(readFileSync(join(import.meta.dirname, 'golden/format-1.sqlite.gz')));

it('reads a file of format 1 as it is, and migrates it whole at the first change', async () => {
  await using folder = await temporaryFolder();
  const file = join(folder.path, 'index.sqlite');
  writeFileSync(file, FORMAT_1);
  const database = new DatabaseSync(file);
  const rows = database.prepare('SELECT id, label, path, digest FROM items WHERE label IS NOT NULL').all();
  database.close();
  await using index = await openIndex(folder.path, { onWarning: () => undefined });
  const query = randomVector(16, 1);
  const content = async (): Promise<unknown[]> => [
    await index.list(),
    await index.search(query, { k: 100 }),
    await index.image(73),
  ];
  const before = await content();
  expect([before[0], rows.length]).toMatchObject([rows, 73]);
  expect(readFileSync(file).equals(FORMAT_1)).toBe(true);

  const id = await index.add(query, { label: 'new' });
  expect([await index.rename('new', 'newer'), await index.remove(id), await content()]).toEqual([1, 1, before]);
  await index.add(query, { label: 'lost' });
  writeFileSync(file, FORMAT_1);
  expect(await content()).toEqual(before);
});

it('migrates a file of format 2, and knows its photos after they are tagged', async () => {
  await using folder = await temporaryFolder();
  const at = (name: string): string => join(folder.path, name);
  // This holds an index and its photos. One is alone, one was moved, one is a box, and heap/3-0.png was erased.
  const golden = gunzipSync(readFileSync(join(import.meta.dirname, 'golden/format-2.json.gz'))).toString();
  const contents = JSON.parse(golden) as Record<string, string>;
  for (const [name, bytes] of Object.entries(contents)) {
    mkdirSync(dirname(at(name)), { recursive: true });
    writeFileSync(at(name), bytes, 'latin1');
  }
  // A lone photo has only an absolute path.
  const database = new DatabaseSync(at('index/index.sqlite'));
  database.prepare(`UPDATE photos SET json = replace(json, '/tmp/album', ?)`).run(folder.path);
  database.close();
  const unchanged = readFileSync(at('index/index.sqlite'));
  const photos = Object.keys(contents).flatMap((name) => (name.endsWith('.png') ? at(name) : []));
  const tag = async (path: string, rating: number): Promise<void> =>
    writeFileSync(path, await tagged(readFileSync(path), rating));
  // An erased photo left only the digest of its file, so the index must meet that file once more.
  for (const path of photos.filter((path) => path !== at('heap/3-0.png'))) await tag(path, 1);
  await using index = await openIndex(at('index'), { model: pixelModel(8) });
  const items = await index.list();
  expect(await Promise.all(items.map(({ id }) => index.image(id)))).not.toContain(null);
  expect([items.length, readFileSync(at('index/index.sqlite')).equals(unchanged)]).toEqual([18, true]);
  for (const rating of [2, 3]) {
    expect(await index.group(photos)).toMatchObject({ embedded: 0, added: 0, removed: [at('heap/3-0.png')], gone: [] });
    expect(await index.list()).toEqual(items);
    for (const path of photos) await tag(path, rating);
  }
});

it('calibrates and screens a large index in a thread, beside a writer, and passes its errors on', async () => {
  await using folder = await temporaryFolder();
  const [first, second] = [join(folder.path, 'first'), join(folder.path, 'second')];
  await using index = await openIndex(first, { model: vectorModel(64) });
  const ids = await index.addAll([...views(64, range(0, 170), 3), { vector: view(64, 0, 9), label: 'thing 1' }]);
  const started = once(process, 'worker');
  const [suspects] = await Promise.all([index.suspects(), started.then(() => index.rename('thing 9', 'ninth'))]);
  expect(suspects).toMatchObject([{ kind: 'misfiled', item: { id: ids.at(-1) } }]);
  await index.calibrate();
  expect(await index.identify(view(64, 9, 9))).toMatchObject({ label: 'ninth', basis: 'index' });

  await using other = await openIndex(second, { model: pixelModel(8) });
  await other.addAll(views(64, range(0, 170), 3));
  copyFileSync(join(second, 'index.sqlite'), join(first, 'index.sqlite'));
  await expect(index.suspects()).rejects.toThrow(failure('CIRCLET_INDEX_MODEL'));
});

it.each([
  ['goes on when the lock is released', "await setTimeout(1500); lock.close(); await backup; console.log('done')"],
  ['lets the process exit', "await setTimeout(1500); console.log('done'); process.exit()"],
])('a large backup that waits for a lock %s', async (_name, ending) => {
  await using folder = await temporaryFolder();
  await using index = await openIndex(join(folder.path, 'index'), { model: vectorModel(4096) });
  await index.addAll(views(4096, range(0, 300), 1));
  const program = `
    import { DatabaseSync } from 'node:sqlite';
    import { setTimeout } from 'node:timers/promises';
    import { openIndex } from '${import.meta.resolve('../dist/index.js')}';
    const [index, lock] = [await openIndex('index'), new DatabaseSync('index/index.sqlite', { timeout: 50_000 })];
    const backup = index.backup('copy');
    await new Promise((resolve) => process.once('worker', resolve));
    lock.exec('BEGIN EXCLUSIVE');
    ${ending}`;
  // The backup itself gives up after 60 s.
  const within = { cwd: folder.path, input: program, encoding: 'utf8', timeout: 50_000 } as const;
  const { status, stdout, stderr } = spawnSync(process.execPath, ['--input-type=module'], within);
  expect([status, stdout], stderr).toEqual([0, 'done\n']);
});

it('makes consistent backups under writes, and overwrites none', async () => {
  await using folder = await temporaryFolder();
  const at = (name: string): string => join(folder.path, name);
  await using index = await openIndex(at("ann's"), options);
  await using writer = await openIndex(at("ann's"), options);
  await index.addAll(views(16, range(0, 100), 3));
  let isWriting = true;
  const writing = (async () => {
    for (let thing = 100; isWriting; thing++) await writer.addAll(views(16, [thing], 3));
  })();
  for (const name of ['a', 'b', "c's"]) await index.backup(at(name));
  isWriting = false;
  await writing;
  for (const name of ['a', 'b', "c's"]) {
    await using copy = await openIndex(at(name));
    const [count, found] = [await copy.count(), await copy.search(randomVector(16, 0), { k: 1e5 })];
    expect([count >= 300, count % 3, found.length, readdirSync(at(name))]).toEqual([true, 0, count, ['index.sqlite']]);
  }
  await expect(index.backup(at('a'))).rejects.toThrow(failure('CIRCLET_INDEX_INPUT', 'already'));
  await expect(index.backup(folder.path)).rejects.toThrow(failure('CIRCLET_INDEX_FORMAT'));
});

it.each([
  ['copied', copyFileSync],
  ['moved', renameSync],
])('gives no wrong name after a backup is %s over its file', async (_name, restore) => {
  await using folder = await temporaryFolder();
  const [live, backup] = [join(folder.path, 'live'), join(folder.path, 'backup')];
  await using server = await openIndex(live, options);
  await server.addAll(views(16, range(0, 5), 1));
  await server.backup(backup);
  const [ann, bob] = [randomVector(16, 100), randomVector(16, 101)];
  const id = await server.add(ann, { label: 'ann' });
  const labelsOf = async (vector: Float32Array): Promise<string[]> =>
    (await server.search(vector, { threshold: 0.99 })).map(({ label }) => label);
  expect(await labelsOf(ann)).toEqual(['ann']);

  restore(join(backup, 'index.sqlite'), join(live, 'index.sqlite'));
  await using other = await openIndex(live, options);
  expect(await other.add(bob, { label: 'bob' })).toBe(id);
  expect([await labelsOf(ann), await labelsOf(bob)]).toEqual([[], ['bob']]);
  await server.add(ann, { label: 'ann' });
  expect(await other.count()).toBe(7);
  rmSync(live, { recursive: true });
  await expect(server.count()).rejects.toThrow(failure('CIRCLET_INDEX_FORMAT', 'deleted'));
});

it('finds its images and its model after the project or only the index has moved', async () => {
  await using folder = await temporaryFolder();
  const at = (name: string): string => join(folder.path, name);
  mkdirSync(at('old/model'), { recursive: true });
  writeFileSync(at('old/a.png'), await photo(1));
  const modelAt = (name: string) => ({ model: { ...pixelModel(8), source: at(name) } });
  const first = await openIndex(at('old/index'), modelAt('old/model'));
  await first.add(at('old/a.png'), { label: 'a' });
  await first.close();
  const places = async (name: string): Promise<unknown[]> => {
    await using index = await openIndex(at(name));
    return [index.model.source, (await index.list())[0]?.path];
  };
  renameSync(at('old/index'), at('alone'));
  expect(await places('alone')).toEqual([at('old/model'), at('old/a.png')]);
  renameSync(at('alone'), at('old/index'));
  renameSync(at('old'), at('new'));
  expect(await places('new/index')).toEqual([at('new/model'), at('new/a.png')]);
  renameSync(at('new/model'), at('elsewhere'));
  await (await openIndex(at('new/index'), modelAt('elsewhere'))).close();
  expect(await places('new/index')).toEqual([at('elsewhere'), at('new/a.png')]);
});

it('leaves no trace of a removed label that was renamed, and no descriptor', async () => {
  await using folder = await temporaryFolder();
  const numDescriptors = readdirSync('/dev/fd').length;
  const index = await openIndex(folder.path, options);
  await index.addAll(range(0, 900).map((key) => ({ vector: randomVector(16, key), label: `<${key % 300}>` })));
  await index.rename('<7>', '<seven>'.repeat(70));
  await index.remove({ label: '<seven>'.repeat(70) });
  await index.close();
  expect(readFileSync(join(folder.path, 'index.sqlite'), 'latin1').match(/<(?:7|8|seven)>/g)).toEqual([
    '<8>',
    '<8>',
    '<8>',
  ]);
  for (let round = 0; round < 40; round++) await (await openIndex(folder.path)).close();
  expect(readdirSync('/dev/fd').length).toBeLessThan(numDescriptors + 20);
});
