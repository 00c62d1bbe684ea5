import { execFileSync } from 'node:child_process';
import { createHash, Hash } from 'node:crypto';
import { readdirSync, readFileSync } from 'node:fs';
import { type FileHandle, open } from 'node:fs/promises';
import { join } from 'node:path';
import { setImmediate as nextTurn } from 'node:timers/promises';
import type { Worker } from 'node:worker_threads';
import { guardFolder } from '@circlet/common/internal/files';
import { contentOf } from '@circlet/testing/checkpoint-content';
import { temporaryFolder } from '@circlet/testing/folders';
import { failure } from '@circlet/testing/matchers';
import { afterEach, expect, it, onTestFinished, vi } from 'vitest';
import { fileDigest, PIECE_VALUES, scanSafetensors, writeCheckpoint, writeSafetensors } from '../src/index.ts';
import { startSha256 } from '../src/sha256.ts';

afterEach(() => vi.restoreAllMocks());

const BATCH_BYTES = 2 ** 24;
/** These 38 MB fill more than two batches of the writer, and end within a block. No two values are equal. */
const large = new Float32Array(Uint32Array.from({ length: 9 * PIECE_VALUES + 5 }, (_, index) => index).buffer);
const tensors = new Map([
  ['large', { shape: [large.length], values: large }],
  ['small', { shape: [2], values: Float32Array.of(1, 2) }],
]);
const sha256Of = (path: string): string => createHash('sha256').update(readFileSync(path)).digest('hex');

it('writes, verifies and reads a large file without hashing on the main thread', async () => {
  await using folder = await temporaryFolder();
  const path = join(folder.path, 'large.safetensors');
  const update = vi.spyOn(Hash.prototype, 'update');
  const expected = await writeSafetensors(path, tensors);
  expect(await fileDigest(path, /* fromDisk */ true)).toEqual(expected);
  const read = new Float32Array(large.length);
  let numRead = 0;
  await scanSafetensors(
    path,
    async ({ pieces, recycle }) => {
      for await (const piece of pieces) {
        await nextTurn();
        read.set(piece, numRead);
        numRead += piece.length;
        recycle(piece);
      }
    },
    { expected, isWanted: (name) => name === 'large' },
  );
  expect(update).not.toHaveBeenCalled();
  expect(Buffer.from(read.buffer).equals(Buffer.from(large.buffer))).toBe(true);
  expect(expected.sha256).toBe(sha256Of(path));

  await using file = await open(path, 'r+');
  await file.write(Uint8Array.of(0xff), 0, 1, expected.bytes - 1_000);
  const reading = scanSafetensors(path, () => Promise.resolve(), { expected, isWanted: () => false });
  await expect(reading).rejects.toEqual(failure('CIRCLET_CHECKPOINT_DAMAGED', 'SHA-256'));
});

it.each([1, 2, 3])('writes again all that NFS drops when its flush number %d reports a full quota', async (failing) => {
  await using folder = await temporaryFolder();
  using _room = guardFolder(folder.path, { makeRoom: () => true });
  const path = join(folder.path, 'large.safetensors');
  await using any = await open(import.meta.filename);
  let numFlushes = 0;
  vi.spyOn(Object.getPrototypeOf(any) as FileHandle, 'sync').mockImplementation(async function (this: FileHandle) {
    if (++numFlushes !== failing) return;
    // The next batch is being written meanwhile, and may be dropped too.
    await this.truncate((failing - 1) * BATCH_BYTES);
    throw Object.assign(new Error('no room'), { code: 'EDQUOT' });
  });
  expect((await writeSafetensors(path, tensors)).sha256).toBe(sha256Of(path));
  expect(numFlushes).toBe(4);
});

/** Returns the list of the threads that start during this test. */
function watchThreads(onStart?: (thread: Worker) => void): Worker[] {
  const threads: Worker[] = [];
  const listener = (thread: Worker) => {
    threads.push(thread);
    onStart?.(thread);
  };
  process.on('worker', listener);
  onTestFinished(() => void process.off('worker', listener));
  return threads;
}

it('ends each thread with its file, whether that was written, verified, read or given up', async () => {
  await using folder = await temporaryFolder();
  const path = join(folder.path, 'large.safetensors');
  const threads = watchThreads();
  const expected = await writeSafetensors(path, tensors);
  await expect(fileDigest(path, /* fromDisk */ false, AbortSignal.abort())).rejects.toThrow();
  const reading = scanSafetensors(path, () => Promise.reject(new Error('given up')), { expected });
  await expect(reading).rejects.toThrow('given up');
  // A thread that has exited has the ID -1.
  await expect.poll(() => threads.map(({ threadId }) => threadId)).toEqual([-1, -1, -1]);
});

it('starts no thread for a small checkpoint', async () => {
  await using folder = await temporaryFolder();
  const threads = watchThreads();
  await writeCheckpoint(folder.path, contentOf(1));
  expect(threads).toHaveLength(0);
});

it.runIf(process.platform === 'linux').each([
  ['$(ulimit -Hv)', 'a thread'],
  ['64000000', ''],
])('starts a thread only without a limit on addresses, whose lack makes V8 abort: ulimit -v %s', (limit, printed) => {
  const script = `process.on('worker', () => console.log('a thread'));
    const { startSha256 } = await import('${new URL('../dist/sha256.js', import.meta.url).href}');
    (await startSha256(Infinity))[Symbol.dispose]();`;
  const command = `ulimit -v ${limit} && "$0" --input-type=module -e "$1"`;
  expect(execFileSync('bash', ['-c', command, process.execPath, script], { encoding: 'utf8' }).trim()).toBe(printed);
});

it('hashes on the main thread if no other can start', async () => {
  await using folder = await temporaryFolder();
  const path = join(folder.path, 'large.safetensors');
  const threads = watchThreads((thread) => {
    thread.emit('error', new Error('the thread cannot start'));
    void thread.terminate();
  });
  expect((await writeSafetensors(path, tensors)).sha256).toBe(sha256Of(path));
  expect(threads).not.toHaveLength(0);
});

it('fails, and does not wait, once its thread has failed', async () => {
  const threads = watchThreads();
  using hash = await startSha256(Infinity);
  const thread = threads[0]!;
  thread.postMessage(1);
  await expect(hash.update(new Uint8Array(8))).rejects.toThrow(/checksum/);
  await expect(hash.digest()).rejects.toThrow(/checksum/);
});

it('reads from the disk into memory that O_DIRECT accepts', async () => {
  await using folder = await temporaryFolder();
  const { path } = await writeCheckpoint(folder.path, contentOf(1));
  await using any = await open(import.meta.filename);
  const read = vi.spyOn(Object.getPrototypeOf(any) as FileHandle, 'read');
  for (let turn = 0; turn < 8; turn++) await fileDigest(join(path, 'model.safetensors'), /* fromDisk */ true);
  expect(new Set(read.mock.settledResults.map(({ type }) => type))).toEqual(new Set(['fulfilled']));
});

it('writes both files at once, and gives up one when the other fails', async () => {
  await using folder = await temporaryFolder();
  let numYielded = 0;
  let hasEnded = false;
  async function* endless(): AsyncGenerator<Float32Array> {
    using _end = { [Symbol.dispose]: () => (hasEnded = true) };
    for (; ; numYielded++) yield await nextTurn(Float32Array.of(1));
  }
  async function* failing(): AsyncGenerator<Float32Array> {
    await expect.poll(() => numYielded, { timeout: 30_000 }).toBeGreaterThan(0);
    yield Float32Array.of(1);
    throw new Error('a rank was lost');
  }
  const model = new Map([['weight', { shape: [2], values: endless() }]]);
  const optimizer = new Map([['momentum', { shape: [2], values: failing() }]]);
  const writing = writeCheckpoint(folder.path, { ...contentOf(1), model, optimizer });
  await expect(writing).rejects.toEqual(failure('CIRCLET_CHECKPOINT_WRITE', 'a rank was lost'));
  expect([hasEnded, readdirSync(folder.path)]).toEqual([true, []]);
});
