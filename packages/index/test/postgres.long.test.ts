import { execFileSync, spawn } from 'node:child_process';
import { once } from 'node:events';
import { chmodSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { inspect } from 'node:util';
import pg from 'pg';
import { afterAll, beforeAll, describe, expect, it, vi } from 'vitest';
import { failure } from '../../../vitest.matchers.ts';
import { openIndex } from '../src/index.ts';
import { range, vectorModel, view, views } from './support/inputs.ts';
import { storeSuite } from './support/store-suite.ts';

/** `.ci/tools` sets this to the folder of PostgreSQL's programs, which have pgvector. */
const programs = process.env['CIRCLET_POSTGRES'] ?? '';
const PASSWORD = 'secret-4711';

describe.skipIf(programs === '')('an index in PostgreSQL', () => {
  let folder: string;
  let server: ReturnType<typeof spawn>;
  let numIndexes = 0;
  const url = (login = `circlet:${PASSWORD}`): string => `postgres://${login}@localhost/postgres?host=${folder}`;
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
    server = spawn(join(programs, 'postgres'), ['-D', 'data', '-k', folder, '-h', '', '-F'], {
      ...user,
      stdio: 'ignore',
    });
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
