import { ownerTag } from '@circlet/common/shared-cache';
import { failure } from '@circlet/testing/matchers';
import { type MockS3, startMockS3 } from '@circlet/testing/mock-s3';
import { afterEach, beforeEach, expect, it, vi } from 'vitest';
import { lockPrefix, PREFIX_LOCK } from '../src/index.ts';

const KEY = `/bucket/run/${PREFIX_LOCK}`;
const OTHER_HOST = 'process 1 on elsewhere\n';

let store: MockS3;
let notes: string[];
beforeEach(async () => {
  store = await startMockS3();
  notes = [];
});
afterEach(() => store[Symbol.dispose]());

const lock = (beatMs = 200) => lockPrefix('s3://bucket/run', (text) => notes.push(text), beatMs);

it('refuses a second job while the first one lives, and leaves nothing behind', async () => {
  {
    await using first = lock();
    await first.confirm();
    await using second = lock(2_000);
    await expect(second.confirm()).rejects.toEqual(failure('CIRCLET_STORAGE_LOCKED', `process ${process.pid}`));
    await first.confirm();
  }
  expect(store.objects.size).toBe(0);
});

it('passes from a job that was killed on another host to one of two that start together', async () => {
  store.objects.set(KEY, OTHER_HOST);
  await using first = lock();
  await using second = lock();
  const loser = await Promise.race([first, second].map((each) => each.whenLost.catch(() => each)));
  await (loser === first ? second : first).confirm();
  expect(notes[0]).toContain('elsewhere');
});

it('does not wait for a job that was killed on this host', async () => {
  // Linux allows no process ID above 2^22.
  store.objects.set(KEY, ownerTag().replace(`-${process.pid}-`, `-${2 ** 23}-`));
  await using only = lock();
  await only.confirm();
  expect(notes).toEqual([]);
});

it('is taken once an outage has ended', async () => {
  store.refuse = () => [503, 'ServiceUnavailable'];
  await using only = lock();
  await expect(only.confirm()).rejects.toEqual(failure('CIRCLET_STORAGE_UNAVAILABLE'));
  store.refuse = () => undefined;
  await only.confirm();
  expect(store.objects.has(KEY)).toBe(true);
});

it('does not fail an upload with a heartbeat that is giving up', async () => {
  vi.stubEnv('CIRCLET_S3_RETRY_SECONDS', '0');
  await using only = lock(2_000);
  await only.confirm();
  await new Promise((resolve) => {
    store.refuse = () => {
      store.refuse = () => undefined;
      vi.setSystemTime(Date.now() + 60_000);
      resolve(only.confirm().finally(() => vi.useRealTimers()));
      return [503, 'ServiceUnavailable'];
    };
  });
  expect(store.objects.has(KEY)).toBe(true);
});

it('is taken by a user who is denied the read of a missing object', async () => {
  store.objects.set('/bucket/', '<ListBucketResult></ListBucketResult>');
  store.refuse = (path, method) => (method === 'GET' && !store.objects.has(path) ? [403, 'AccessDenied'] : undefined);
  await using only = lock();
  await only.confirm();
  expect(store.objects.has(KEY)).toBe(true);
});

it('stops a job whose prefix another has taken, and leaves that one its lock', async () => {
  {
    await using first = lock();
    await first.confirm();
    // A heartbeat that is under way may still overwrite the rival once.
    store.refuse = () => void store.objects.set(KEY, OTHER_HOST);
    await expect(first.whenLost).rejects.toEqual(failure('CIRCLET_STORAGE_LOCKED', 'elsewhere'));
    await expect(first.confirm()).rejects.toEqual(failure('CIRCLET_STORAGE_LOCKED'));
  }
  expect(store.objects.get(KEY)).toBe(OTHER_HOST);
});
