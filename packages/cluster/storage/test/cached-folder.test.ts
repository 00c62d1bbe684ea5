// The bounds and clean-ups of the cache. The store is a stand-in whose objects are all zeros.
import fs, { existsSync, mkdirSync, readdirSync, utimesSync } from 'node:fs';
import type { FileHandle } from 'node:fs/promises';
import { syncBuiltinESMExports } from 'node:module';
import { join } from 'node:path';
import { Worker } from 'node:worker_threads';
import { onFolderWarning } from '@circlet/common/internal/folders';
import { temporaryFolder } from '@circlet/testing/folders';
import { startMockS3 } from '@circlet/testing/mock-s3';
import { afterEach, beforeEach, expect, it, vi } from 'vitest';
import { openCachedFolder } from '../src/cached-folder.ts';
import { runBucket } from '../src/mounted-folder.ts';
import { type ByteRange, s3Folder } from '../src/s3-folder.ts';

vi.mock('../src/s3-folder.ts');

const BLOCK_BYTES = 256 * 1024;

let root = '';
beforeEach(async () => {
  const folder = await temporaryFolder();
  root = folder.path;
  vi.stubEnv('XDG_CACHE_HOME', root);
  return () => folder[Symbol.asyncDispose]();
});
afterEach(() => {
  vi.unstubAllEnvs().restoreAllMocks();
  syncBuiltinESMExports();
});

/** Opens a folder with one object of this many blocks, and a cache with room for five and a half. */
async function opened(numBlocks: number, url = 's3://bucket/data') {
  vi.stubEnv('CIRCLET_S3_CACHE_GB', String((5.5 * BLOCK_BYTES) / 1e9));
  const download = vi.fn((_name: string, { bytes }: ByteRange) => Promise.resolve(Buffer.alloc(bytes)));
  const list = () => Promise.resolve([{ name: 'records', bytes: numBlocks * BLOCK_BYTES, etag: '' }]);
  vi.mocked(s3Folder).mockReturnValue({ url, list, read: download } as never);
  const folder = await openCachedFolder(url, { isCopied: () => false, isRanged: () => true });
  return { ...folder, download, blocks: () => readdirSync(join(folder.path, 'blocks')) };
}

it('caches only the blocks that fit its limit', async () => {
  const { read, blocks } = await opened(8);
  for (let block = 0; block < 8; block++) await read('records', block * BLOCK_BYTES, 1);
  expect(blocks()).toHaveLength(5);
});

it('removes the folders that were opened longest ago, and none of another program', async () => {
  const [first, second] = [await opened(2, 's3://bucket/first'), await opened(2, 's3://bucket/second')];
  const other = join(first.path, '../other');
  mkdirSync(other);
  for (const [seconds, path] of [other, first.path, second.path].entries()) utimesSync(path, seconds, seconds);
  await opened(2, 's3://bucket/first');
  await opened(2, 's3://bucket/third');
  expect([other, first.path, second.path].map(existsSync)).toEqual([true, true, false]);
});

it('downloads a block once for all readers, and then keeps it only on the disk, whose file it closes', async () => {
  const { read, download } = await opened(1);
  await Promise.all([read('records', 0, 1), read('records', 1, 1)]);
  const opening = vi.spyOn(fs.promises, 'open');
  syncBuiltinESMExports();
  await read('records', 2, 1);
  const descriptors = opening.mock.settledResults.map(({ value }) => (value as FileHandle).fd);
  expect([download.mock.calls.length, descriptors]).toEqual([1, [-1]]);
});

it('removes a block that is damaged', async () => {
  const { read, blocks } = await opened(1);
  await read('records', 0, 1, /* isIntact */ () => false);
  expect(blocks()).toEqual([]);
});

it('leaves no part of a block that it cannot store', async () => {
  const { read, blocks, path } = await opened(1);
  using _silent = onFolderWarning(vi.fn());
  mkdirSync(join(path, 'blocks/0-0/in the way'), { recursive: true });
  expect([await read('records', 0, 1), blocks()]).toEqual([Buffer.of(0), ['0-0']]);
});

it('waits ten minutes for the thread that reads, which does not keep the process alive', async () => {
  using _store = await startMockS3();
  const { readSync } = await opened(1);
  const unref = vi.spyOn(Worker.prototype, 'unref');
  const wait = vi.spyOn(Atomics, 'wait').mockReturnValue('timed-out');
  expect(() => readSync('records', 0, 1)).toThrow('did not answer');
  expect([wait.mock.calls[0]?.[3], unref.mock.calls.length]).toEqual([600_000, 1]);
  await (unref.mock.contexts[0] as Worker).terminate();
});

it('a mounted bucket removes a folder with its last file', async () => {
  const bucket = runBucket(root);
  for (const name of ['first', 'last']) await bucket.upload(import.meta.filename, `step/${name}`);
  await bucket.remove('step/first');
  expect(readdirSync(root)).toEqual(['step']);
  await bucket.remove('step/last');
  expect(readdirSync(root)).toEqual([]);
});
