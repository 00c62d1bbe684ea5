// The bounds, timers and clean-ups of the transfers. The SDK's requests are replaced, or go to a store on the loopback.
import fs, { writeFileSync, WriteStream } from 'node:fs';
import { type FileHandle, open } from 'node:fs/promises';
import { join } from 'node:path';
import { Readable } from 'node:stream';
import * as commands from '@aws-sdk/client-s3';
import * as protocols from '@smithy/core/protocols';
import { failure } from '@circlet/testing/matchers';
import { startMockS3 } from '@circlet/testing/mock-s3';
import undici from 'undici';
import { afterEach, beforeEach, describe, expect, it, vi } from 'vitest';
import { s3Client } from '../src/s3-client.ts';
import { type S3Folder, s3Folder } from '../src/s3-folder.ts';
import { downloadTo, uploadFrom } from '../src/s3-transfer.ts';
import { requestHandlerOf } from '../src/s3-transport.ts';

const MIB = 2 ** 20;
const OBJECT = { Bucket: 'bucket', Key: 'file' };
const UNAVAILABLE = failure('CIRCLET_STORAGE_UNAVAILABLE');

const clock = vi.hoisted(() => ({ nowMs: 0, pausesMs: [] as number[] }));
vi.mock('node:timers/promises', () => ({
  setTimeout(pauseMs: number) {
    clock.nowMs += pauseMs;
    return clock.pausesMs.push(pauseMs) > 1_000 ? Promise.reject(new Error('endless retries')) : Promise.resolve();
  },
}));

let path: string;

beforeEach(async () => {
  const environment = await startMockS3();
  path = join(environment.folder, 'file');
  Object.assign(clock, { nowMs: 0, pausesMs: [] });
  vi.spyOn(performance, 'now').mockImplementation(() => clock.nowMs);
  return () => environment[Symbol.dispose]();
});

afterEach(() => void vi.restoreAllMocks());

describe('a download', () => {
  const lastFile = (): WriteStream => vi.mocked(WriteStream.prototype).write.mock.contexts.at(-1) as WriteStream;
  beforeEach(() => void vi.spyOn(WriteStream.prototype, 'write'));

  /** Returns an answer that breaks off once the file has all its bytes. */
  function brokenAnswer(numBytes: number, more: object = {}) {
    async function* pieces(): AsyncGenerator<Buffer> {
      yield Buffer.alloc(numBytes);
      await vi.waitUntil(() => lastFile().bytesWritten === numBytes, { interval: 1, timeout: 60_000 });
      throw new Error('reset');
    }
    return { Body: Readable.from(pieces()), ETag: 'one', ContentLength: 100, ...more };
  }

  function attempts() {
    const download = downloadTo(path, OBJECT);
    return async (answer: object): Promise<number> => {
      const onProgress = vi.fn();
      const sdk = { commands, client: { send: () => Promise.resolve(answer) } };
      await expect(download(sdk as never, { onProgress, retry: vi.fn() })).rejects.toThrow();
      return onProgress.mock.calls.length;
    };
  }

  it('has made progress only when it gets further than ever before', async () => {
    const attempt = attempts();
    const progress = [];
    for (const numBytes of [20, 10, 20, 21]) progress.push(await attempt(brokenAnswer(numBytes)));
    expect(progress).toEqual([1, 0, 0, 1]);
  });

  it('flushes a whole file to the disk', async () => {
    const fsync = vi.spyOn(fs, 'fsync');
    const sdk = { commands, client: { send: () => Promise.resolve({ Body: Readable.from([Buffer.alloc(1)]) }) } };
    await downloadTo(path, OBJECT)(sdk as never, { onProgress: vi.fn(), retry: vi.fn() });
    expect(fsync).toHaveBeenCalledOnce();
  });

  it('closes its file before the next attempt, and an answer that it does not read', async () => {
    const attempt = attempts();
    await attempt(brokenAnswer(10));
    expect(lastFile()).toMatchObject({ closed: true });
    const changed = brokenAnswer(10, { ETag: 'two', ContentRange: 'bytes 10-99/100' });
    await attempt(changed);
    expect(changed.Body.destroyed).toBe(true);
  });
});

it.each([
  [MIB, 8 * MIB],
  [100_000 * MIB, 10 * MIB],
])('an upload of %i bytes holds four parts of %i, and closes its file when it fails', async (size, partSize) => {
  writeFileSync(path, 'content');
  await using any = await open(path);
  const stat = vi.spyOn(Object.getPrototypeOf(any) as FileHandle, 'stat').mockResolvedValue({ size } as never);
  const Upload = vi.fn(function (_options: unknown) {
    return { done: () => Promise.reject(new Error('refused')) };
  });
  const uploading = uploadFrom(path, OBJECT)({ client: {}, Upload } as never, { onProgress: vi.fn(), retry: vi.fn() });
  await expect(uploading).rejects.toThrow('refused');
  expect(Upload.mock.calls[0]?.[0]).toMatchObject({ partSize, queueSize: 4, params: { Body: { destroyed: true } } });
  expect((stat.mock.contexts[0] as FileHandle).fd).toBe(-1);
});

describe('the client', () => {
  const reset = (): Promise<never> => Promise.reject(new Error('reset'));

  async function answeredClient() {
    const request = s3Client();
    await request('read', () => Promise.resolve());
    return request;
  }

  it('retries for a minute, with pauses that grow up to 5 s', async () => {
    await expect((await answeredClient())('read', reset)).rejects.toEqual(UNAVAILABLE);
    expect(clock.pausesMs.slice(0, 6)).toEqual([250, 500, 1_000, 2_000, 4_000, 5_000]);
    expect(clock.nowMs).toBe(62_750);
  });

  it('begins its minute and its pauses anew after progress', async () => {
    const request = await answeredClient();
    const reading = request('read', (_sdk, { onProgress }) => {
      if (clock.pausesMs.length === 10) onProgress();
      return reset();
    });
    await expect(reading).rejects.toEqual(UNAVAILABLE);
    expect([clock.pausesMs[10], clock.nowMs]).toEqual([250, 32_750 + 62_750]);
  });

  it('does not retry once it is cancelled, or a server that has never answered, or a part that has had its retries', async () => {
    await expect(s3Client()('read', reset)).rejects.toEqual(UNAVAILABLE);
    const request = await answeredClient();
    await expect(request('read', reset, AbortSignal.abort())).rejects.toEqual(UNAVAILABLE);
    expect(clock.pausesMs).toEqual([]);
    await expect(request('write', (_sdk, { retry }) => retry(reset))).rejects.toEqual(UNAVAILABLE);
    expect(clock.nowMs).toBe(62_750);
  });

  it('runs 32 requests at once, and frees the place of each that ends or fails', async () => {
    const request = await answeredClient();
    for (let round = 0; round < 2; round++) {
      let [numRunning, mostRunning] = [0, 0];
      const operation = async (): Promise<void> => {
        mostRunning = Math.max(mostRunning, ++numRunning);
        await new Promise((resolve) => setImmediate(resolve));
        if (numRunning-- % 2 === 0) await reset();
      };
      await Promise.allSettled(Array.from({ length: 100 }, () => request('read', operation, AbortSignal.abort())));
      expect(mostRunning).toBe(32);
    }
  });
});

it.each<[string, (bucket: S3Folder) => Promise<unknown>]>([
  ['list', (bucket) => bucket.list()],
  ['read', (bucket) => bucket.read('file')],
  ['write', (bucket) => bucket.write('file', 'text')],
])('a folder that is cancelled ends its %s, and does not retry it', async (_what, act) => {
  const cancel = new AbortController();
  const bucket = s3Folder('s3://bucket/run', cancel.signal);
  await bucket.write('file', 'text');
  cancel.abort();
  await expect(act(bucket)).rejects.toThrow('aborted');
  expect(clock.pausesMs).toEqual([]);
});

describe('a request', () => {
  it('has 10 s to connect, and may be idle for 30 s', async () => {
    expect(await requestHandlerOf({}, undefined, protocols)).toMatchObject({
      connectionTimeout: 10_000,
      socketTimeout: 30_000,
    });
  });

  it('has the same limits through a proxy, can be cancelled, and times out in a way that the SDK retries', async () => {
    const request = vi.fn((_options: unknown) =>
      Promise.reject(Object.assign(new Error('idle'), { code: 'UND_ERR_HEADERS_TIMEOUT' })),
    );
    const Agent = vi.spyOn(undici, 'EnvHttpProxyAgent').mockImplementation(function () {
      return { request } as never;
    });
    const handler = await requestHandlerOf({ HTTP_PROXY: 'http://127.0.0.1:1' }, undefined, protocols);
    const { signal } = new AbortController();
    const sent = new protocols.HttpRequest({ protocol: 'http:', hostname: 'store.test' });
    const { handle } = handler as { handle: (...all: unknown[]) => Promise<unknown> };
    await expect(handle(sent, { abortSignal: signal })).rejects.toMatchObject({ name: 'TimeoutError' });
    const connect = { timeout: 10_000 };
    expect(Agent.mock.calls[0]?.[0]).toMatchObject({ connect, requestTls: connect, proxyTls: connect });
    expect(request.mock.calls[0]?.[0]).toMatchObject({ headersTimeout: 30_000, bodyTimeout: 30_000, signal });
  });
});
