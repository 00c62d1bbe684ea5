// These cases need the real SDK, with its requests and errors. prefix-lock.test.ts has the lock's rules, on a fake clock.
import { failure } from '@circlet/testing/matchers';
import { type MockS3, startMockS3 } from '@circlet/testing/mock-s3';
import { afterEach, beforeEach, expect, it } from 'vitest';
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

it('is taken once an outage has ended', async () => {
  store.refuse = () => [503, 'ServiceUnavailable'];
  await using only = lock();
  await expect(only.confirm()).rejects.toEqual(failure('CIRCLET_STORAGE_UNAVAILABLE'));
  store.refuse = () => undefined;
  await only.confirm();
  expect(store.objects.has(KEY)).toBe(true);
});

it('is taken by a user who is denied the read of a missing object', async () => {
  store.objects.set('/bucket/', '<ListBucketResult></ListBucketResult>');
  store.refuse = (path, method) => (method === 'GET' && !store.objects.has(path) ? [403, 'AccessDenied'] : undefined);
  await using only = lock();
  await only.confirm();
  expect(store.objects.has(KEY)).toBe(true);
});
