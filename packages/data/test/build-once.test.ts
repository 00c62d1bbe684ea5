import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { readdir, readFile, truncate, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { ownerTag } from '@circlet/common/shared-cache';
import { beforeDeadline } from '@circlet/testing/waits';
import { describe, expect, it } from 'vitest';
import { buildOnce } from '../src/formats/emoji/build-once.ts';
import { openDataset } from '../src/index.ts';
import { tempFolder } from './support/files.ts';

describe('buildOnce', () => {
  const contents = Buffer.from('built');
  const read = (path: string) => () =>
    readFile(path).then(
      (b) => (b.equals(contents) ? b : null),
      () => null,
    );

  it('rebuilds a damaged file, and leaves no other files', async () => {
    await using folder = await tempFolder();
    const path = await folder.write('cached', contents);
    await truncate(path, 3);
    let numBuilt = 0;
    const build = () => {
      numBuilt++;
      return Promise.resolve(contents);
    };
    expect(await buildOnce({ path, maybeRead: read(path), build })).toEqual(contents);
    expect(await buildOnce({ path, maybeRead: read(path), build })).toEqual(contents);
    expect(numBuilt).toBe(1);
    expect(await readdir(folder.path)).toEqual(['cached']);
  });

  it('takes over the lock of a process that died', async () => {
    await using folder = await tempFolder();
    const path = join(folder.path, 'cached');
    const dead = spawn(process.execPath, ['--eval', '']);
    await beforeDeadline(once(dead, 'exit'), 'an empty program to exit');
    await writeFile(`${path}.lock`, ownerTag().replace(`-${process.pid}-`, `-${dead.pid}-`));
    expect(await buildOnce({ path, maybeRead: read(path), build: () => Promise.resolve(contents) })).toEqual(contents);
    expect(await readdir(folder.path)).toEqual(['cached']);
  });

  it('removes its lock when building fails', async () => {
    await using folder = await tempFolder();
    const path = join(folder.path, 'cached');
    const build = () => Promise.reject(new Error('no drawing today'));
    await expect(buildOnce({ path, maybeRead: read(path), build })).rejects.toThrow('no drawing today');
    expect(await readdir(folder.path)).toEqual([]);
  });

  it('names the folder that it cannot write', async () => {
    await using folder = await tempFolder();
    const file = await folder.write('file', '');
    await expect(openDataset('emoji', { cacheDir: join(file, 'below') })).rejects.toMatchObject({
      code: 'CIRCLET_DATA_CACHE',
      path: join(file, 'below'),
    });
  });
});
