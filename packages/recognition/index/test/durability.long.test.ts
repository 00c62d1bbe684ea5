import { spawn, spawnSync } from 'node:child_process';
import { once } from 'node:events';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { temporaryFolder } from '@circlet/testing/folders';
import { expect, it } from 'vitest';
import { openIndex } from '../src/index.ts';
import { randomVector, range, vectorModel } from './support/inputs.ts';

const WRITER = join(import.meta.dirname, 'support/add-until-stopped.mjs');
const model = vectorModel(512);
const idsIn = (output: string): number[] => (output.match(/\d+/g) ?? []).map(Number);

it('keeps what two writers were told is stored when they are killed, and no part of a batch', async () => {
  await using folder = await temporaryFolder();
  await using index = await openIndex(folder.path, { model });
  const acknowledged: number[] = [];
  for (const round of range(0, 4)) {
    const writers = [0, 1].map(() => {
      const writer = { child: spawn(process.execPath, [WRITER, folder.path]), output: '' };
      writer.child.stdout.on('data', (text: Buffer) => (writer.output += text.toString()));
      return writer;
    });
    try {
      await expect.poll(() => writers.every(({ output }) => output !== '')).toBe(true);
      await sleep(7 * round);
    } finally {
      writers.forEach(({ child }) => child.kill('SIGKILL'));
    }
    await Promise.all(writers.map(({ child }) => once(child, 'close')));
    acknowledged.push(...writers.flatMap(({ output }) => idsIn(output)));

    const found = (await index.search(randomVector(512, 0), { k: 100_000 })).map(({ id }) => id);
    expect(new Set(acknowledged).size).toBe(acknowledged.length);
    expect(found).toEqual(expect.arrayContaining(acknowledged));
    expect([found.length % 3, await index.count()]).toEqual([0, found.length]);
  }
});

it('refuses an item that does not fit on the disk, and keeps the others', async () => {
  await using folder = await temporaryFolder();
  await using index = await openIndex(folder.path, { model });
  const limited = ['-c', 'ulimit -f 600; exec "$@"', 'bash', process.execPath, WRITER, folder.path];
  const { stdout, stderr } = spawnSync('bash', limited, { encoding: 'utf8', timeout: 120_000 });
  const acknowledged = idsIn(stdout);
  expect(acknowledged.length).toBeGreaterThan(50);
  expect(stderr).toBe(`CIRCLET_INDEX_STORAGE with ${acknowledged.length} items`);
  expect((await index.list()).map(({ id }) => id)).toEqual(acknowledged);
  expect(await index.add(randomVector(512, 0), { label: 'b' })).toBe(acknowledged.length + 1);
});
