import { execFileSync, spawn } from 'node:child_process';
import { once } from 'node:events';
import { chmodSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { connect, createServer, type Socket } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { inspect } from 'node:util';
import { freePort } from '@circlet/testing/free-port';
import { failure, naming } from '@circlet/testing/matchers';
import pg from 'pg';
import { afterAll, beforeAll, describe, expect, it, vi } from 'vitest';
import { openIndex } from '../src/index.ts';
import { photo, pixelModel, range, tagged, vectorModel, view, views } from './support/inputs.ts';
import { storeSuite } from './support/store-suite.ts';

/** `.ci/tools` sets this to the folder of PostgreSQL's programs, which have pgvector. */
const programs = process.env['CIRCLET_POSTGRES'] ?? '';
const PASSWORD = 'secret-4711';

describe.skipIf(programs === '')('an index in PostgreSQL', () => {
  let folder: string;
  let server: ReturnType<typeof spawn>;
  let port: number;
  let numIndexes = 0;
  const url = (login = `circlet:${PASSWORD}`): string =>
    `postgres://${login}@localhost/postgres?host=${folder}&port=${port}`;
  const newLocation = (): string => `${url()}&index=test${numIndexes++}`;
  const options = { model: vectorModel(32) };

  async function sql(text: string): Promise<Record<string, unknown>[]> {
    const client = new pg.Client(url());
    await client.connect();
    return (await client.query<Record<string, unknown>>(text).finally(() => client.end())).rows;
  }

  beforeAll(async () => {
    folder = mkdtempSync(join(tmpdir(), 'circlet-test-'));
    chmodSync(folder, 0o777);
    writeFileSync(join(folder, 'password'), PASSWORD);
    // PostgreSQL refuses to run as root.
    const user = { cwd: folder, ...(process.getuid?.() === 0 ? { uid: 65534, gid: 65534 } : {}) };
    const login = ['--username=circlet', '--pwfile=password', '--auth=scram-sha-256'];
    execFileSync(join(programs, 'initdb'), ['data', ...login, '--encoding=UTF8', '--no-locale', '--no-sync'], user);
    // Over TCP, the server demands TLS, with a self-signed certificate for localhost.
    const request = 'req -x509 -newkey ed25519 -nodes -subj /CN=localhost -keyout data/server.key -out data/server.crt';
    execFileSync('openssl', request.split(' '), { ...user, stdio: 'ignore' });
    writeFileSync(
      join(folder, 'data', 'pg_hba.conf'),
      'local all all scram-sha-256\nhostssl all all all scram-sha-256',
    );
    port = await freePort();
    server = spawn(
      join(programs, 'postgres'),
      ['-D', 'data', '-k', folder, '-h', '127.0.0.1', '-p', `${port}`, '-lF'],
      {
        ...user,
        stdio: 'ignore',
      },
    );
    await vi.waitFor(() => sql('SELECT 1'), { timeout: 120_000, interval: 200 });
  });
  afterAll(async () => {
    server.kill('SIGINT');
    await once(server, 'exit');
    rmSync(folder, { recursive: true });
  });

  storeSuite(newLocation);

  it('finds nearly all of the exact neighbours through its HNSW graph', async () => {
    const items = views(32, range(0, 700), 3);
    await using approximate = await openIndex(`${url()}&index=recall`, options);
    await using exact = await openIndex(join(folder, 'exact'), options);
    await Promise.all([approximate.addAll(items), exact.addAll(items)]);
    let numFound = 0;
    for (const query of range(0, 50).map((thing) => view(32, thing, 99))) {
      const expected = new Set((await exact.search(query)).map(({ id }) => id));
      numFound += (await approximate.search(query)).filter(({ id }) => expected.has(id)).length;
    }
    expect(numFound / 500).toBeGreaterThan(0.97);
    // A connection reports its statistics when it ends.
    await approximate.close();
    const scans = `SELECT idx_scan::int FROM pg_stat_user_indexes WHERE indexrelname = 'circlet_recall_items_graph'`;
    await expect.poll(() => sql(scans), { timeout: 20_000 }).toEqual([{ idx_scan: 50 }]);
  });

  it('finds every label after bursts of near-copies, and the copies after their first is removed', async () => {
    const bursts = [1000, 1001, 1002].flatMap((thing) =>
      range(0, 400).map((shot) => ({ vector: view(32, thing, shot, 0.05), label: `thing ${thing}` })),
    );
    await using index = await openIndex(`${url()}&index=bursts`, options);
    await index.addAll(views(32, range(0, 750), 3));
    const ids = await index.addAll(bursts);
    const inGraph = `SELECT count(*)::int FROM circlet_bursts_items WHERE original IS NULL`;
    expect(await sql(inGraph)).toEqual([{ count: 2253 }]);
    for (const thing of range(0, 150)) {
      expect(await index.search(view(32, thing, 0), { k: 1 })).toMatchObject([{ label: `thing ${thing}` }]);
    }
    await index.remove(ids.slice(0, 2));
    expect(await sql(inGraph)).toEqual([{ count: 2253 }]);
    expect(await index.search(view(32, 1000, 77, 0.05), { k: 1 })).toMatchObject([{ id: ids[77] }]);
  });

  it('migrates the tables of format 1', async () => {
    await sql(`CREATE EXTENSION IF NOT EXISTS vector;
      CREATE TABLE circlet_old_state
        (version integer, model text, count bigint, changes bigint, calibrations bigint, target float8, scores text);
      CREATE TABLE circlet_old_items (id bigint GENERATED ALWAYS AS IDENTITY PRIMARY KEY, label text NOT NULL,
        metadata text, path text, digest text, vector vector(2), fingerprint bytea, image bytea);
      CREATE INDEX ON circlet_old_items (label);
      CREATE INDEX circlet_old_items_graph ON circlet_old_items USING hnsw ((vector::vector(2)) vector_ip_ops);
      INSERT INTO circlet_old_state VALUES (1, '{"sha256":"a","dimension":2}', 1, 1, 0, 0.05);
      INSERT INTO circlet_old_items VALUES (DEFAULT, 'mug', '{"price":4}', '/a.jpg', 'd', '[1,0]')`);
    await sql(`CREATE ROLE clerk LOGIN PASSWORD 'clerk';
      GRANT SELECT, INSERT, UPDATE, DELETE ON circlet_old_state, circlet_old_items TO clerk`);
    await expect(openIndex(`${url('clerk:clerk')}&index=old`)).rejects.toThrow(
      failure('CIRCLET_INDEX_UNAVAILABLE', 'owner', 'circlet index labels'),
    );
    const [one, other] = await Promise.all([openIndex(`${url()}&index=old`), openIndex(`${url()}&index=old`)]);
    await using index = one;
    await other.close();
    expect(await index.search([1, 0])).toEqual([
      { id: 1, label: 'mug', metadata: { price: 4 }, path: '/a.jpg', digest: 'd', similarity: 1 },
    ]);
    expect([await index.add([0, 1], { label: 'cup' }), await index.rename('mug', 'jug')]).toEqual([2, 1]);
    expect(await sql('SELECT version, target FROM circlet_old_state')).toEqual([{ version: 3, target: 0.05 }]);
  });

  it('migrates the tables of format 2, and knows their photos after they are tagged', async () => {
    const [location, path, model] = [`${url()}&index=second`, join(folder, 'a.png'), pixelModel(8)];
    writeFileSync(path, await photo(1));
    await using before = await openIndex(location, { model });
    await before.add(path, { label: 'a' });
    const items = await before.list();
    await sql(`ALTER TABLE circlet_second_items DROP picture; ALTER TABLE circlet_second_state DROP dismissals;
      UPDATE circlet_second_state SET version = 2`);
    writeFileSync(path, await tagged(await photo(1)));
    await using index = await openIndex(location, { model });
    expect([await index.group([path]), await index.list()]).toMatchObject([{ embedded: 0, gone: [] }, items]);
    expect(await sql('SELECT picture FROM circlet_second_items')).toEqual([{ picture: naming('pixelDigest') }]);
  });

  it('takes the bursts of a migrated index out of its graph', async () => {
    const location = `${url()}&index=video`;
    const burst = range(0, 400).map((shot) => ({ vector: view(32, 99, shot, 0.05), label: 'video' }));
    await using before = await openIndex(location, options);
    await before.addAll([...views(32, range(0, 5), 2), ...burst]);
    const graph = `SELECT id, original, pg_relation_size('circlet_video_items_graph') FROM circlet_video_items ORDER BY id`;
    const expected = await sql(graph);
    await sql(`ALTER TABLE circlet_video_items DROP region, DROP former_label, DROP original, DROP picture;
      ALTER TABLE circlet_video_state DROP dismissals;
      UPDATE circlet_video_state SET version = 1`);
    await (await openIndex(location)).close();
    expect(await sql(graph)).toEqual(expected);
  });

  it('gives up on connections that have gone silent, and answers on new ones', async () => {
    const sockets: Socket[] = [];
    const proxy = createServer((client) => {
      const upstream = connect(join(folder, `.s.PGSQL.${port}`));
      sockets.push(
        client.on('error', () => undefined),
        upstream.on('error', () => undefined),
      );
      client.pipe(upstream).pipe(client);
    });
    await once(proxy.listen(join(folder, '.s.PGSQL.5433')), 'listening');
    await (await openIndex(`${url()}&index=silent`, options)).close();
    await using index = await openIndex(`${url()}&index=silent&port=5433&timeout=3`, options);
    sockets.forEach((socket) => socket.unpipe());
    await expect(index.count()).rejects.toThrow(failure('CIRCLET_INDEX_UNAVAILABLE', 'in time'));
    expect(await index.count()).toBe(0);
    await index.close();
    sockets.forEach((socket) => socket.destroy());
    proxy.close();
  });

  it('opens with a version of pgvector that has a provider’s suffix', async () => {
    await (await openIndex(newLocation(), options)).close();
    await sql(`UPDATE pg_extension SET extversion = extversion || '.google-3' WHERE extname = 'vector'`);
    await using index = await openIndex(newLocation(), options);
    expect(await index.count()).toBe(0);
  });

  it('names the options of TLS in its errors, and connects with them', async () => {
    const certificate = join(folder, 'data', 'server.crt');
    const at = (host: string, query: string): string =>
      `postgres://circlet:${PASSWORD}@${host}:${port}/postgres?index=tls${query}`;
    const verified = `&sslmode=verify-full&sslrootcert=${certificate}`;
    for (const [location, ...words] of [
      [at('localhost', ''), 'not encrypted', 'sslmode=verify-full&sslrootcert=FILE'],
      [at('localhost', '&sslmode=verify-full'), 'not trusted', 'sslmode=verify-full&sslrootcert=FILE'],
      [at('localhost', `${verified}.missing`), 'server.crt.missing', 'TLS files'],
      [at('127.0.0.1', verified), 'name the host'],
      [`${url()}${verified}`, 'Turn TLS on'],
    ] as const) {
      await expect(openIndex(location, options)).rejects.toThrow(failure('CIRCLET_INDEX_UNAVAILABLE', ...words));
    }
    await using index = await openIndex(at('localhost', verified), options);
    expect(await index.addAll(views(32, [1], 1))).toEqual([1]);
  });

  it('names missing rights, and its own way to make backups', async () => {
    await using index = await openIndex(`${url()}&index=rights`, options);
    await expect(index.backup(join(folder, 'backup'))).rejects.toThrow(failure('CIRCLET_INDEX_INPUT', 'pg_dump'));
    await sql(`CREATE ROLE guest LOGIN PASSWORD 'guest'`);
    await expect(openIndex(`${url('guest:guest')}&index=rights`)).rejects.toThrow(
      failure('CIRCLET_INDEX_UNAVAILABLE', 'Grant'),
    );
  });

  it('goes on after the server has ended its connections', async () => {
    await using index = await openIndex(newLocation(), options);
    await index.addAll(views(32, [1], 1));
    await sql(
      'SELECT pg_terminate_backend(pid) FROM pg_stat_activity WHERE pid <> pg_backend_pid() AND datname IS NOT NULL',
    );
    await expect.poll(() => index.count()).toBe(1);
  });

  it('never shows a password', async () => {
    await using index = await openIndex(newLocation(), options);
    expect(index.location).not.toContain(PASSWORD);
    for (const wrong of [
      url('circlet:wrong-4711'),
      url('circlet:a/b#wrong-4711'),
      `${url('circlet')}&password=a@wrong-4711`,
    ]) {
      const error = await openIndex(wrong, options).catch((thrown: unknown) => thrown);
      expect(error).toEqual(failure('CIRCLET_INDEX_UNAVAILABLE'));
      expect(inspect(error)).not.toContain('4711');
    }
  });
});
