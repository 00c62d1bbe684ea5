import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { type MockS3, startMockS3 } from '@circlet/testing/mock-s3';
import { afterEach, beforeEach, expect, it, vi } from 'vitest';
import { StorageLockedError } from '../src/errors.ts';
import { lockPrefix, PREFIX_LOCK, s3Folder } from '../src/index.ts';

let store: MockS3;
beforeEach(async () => (store = await startMockS3()));
afterEach(() => {
  vi.useRealTimers();
  store[Symbol.dispose]();
});

it('a job that loses its lock during an outage does not retry its changes, and may still read', async () => {
  const lost = new StorageLockedError('lost');
  const confirm = vi.fn(() => Promise.resolve());
  const bucket = s3Folder('s3://bucket/run', undefined, { confirm });
  await bucket.write('file', 'the successor’s');
  store.refuse = () => {
    confirm.mockRejectedValue(lost);
    store.refuse = () => undefined;
    return [503, 'SlowDown'];
  };
  writeFileSync(join(store.folder, 'file'), 'late');
  await expect(bucket.upload(join(store.folder, 'file'), 'file')).rejects.toBe(lost);
  await expect(bucket.write('file', 'late')).rejects.toBe(lost);
  await expect(bucket.remove('file')).rejects.toBe(lost);
  expect(String(await bucket.read('file'))).toBe('the successor’s');
});

it('a job that was suspended while it renewed its lock does not overwrite that of its successor', async () => {
  const [key, other] = [`/bucket/run/${PREFIX_LOCK}`, 'process 1 on elsewhere\n'];
  vi.useFakeTimers({ toFake: ['Date'] });
  await using lock = lockPrefix('s3://bucket/run', () => undefined, 2_000);
  await lock.confirm();
  store.refuse = (_path, method) => {
    if (method !== 'GET') return undefined;
    store.refuse = () => undefined;
    // The answer still has this job's name.
    queueMicrotask(() => store.objects.set(key, other));
    vi.advanceTimersByTime(60_000);
    return undefined;
  };
  await vi.waitFor(() => expect(store.objects.get(key)).toBe(other), { timeout: 60_000 });
  await expect(lock.confirm()).rejects.toBeInstanceOf(StorageLockedError);
  expect(store.objects.get(key)).toBe(other);
});
