import type * as Fs from 'node:fs';
import type * as Promises from 'node:fs/promises';
import { isStorageOutage } from '@circlet/common';
import { watchDisk } from '@circlet/data/internal';
import { expect, it, vi } from 'vitest';
import { failure } from '../../../../vitest.matchers.ts';
import { imageBytes, maybeImageBytes } from '../src/inputs.ts';
import { goneTest } from '../src/known-photos.ts';

const failOn = vi.hoisted(() => (path: unknown): void => {
  if (String(path).startsWith('/failing/')) throw Object.assign(new Error('EIO'), { code: 'EIO', syscall: 'stat' });
});
vi.mock('node:fs/promises', async (original) => {
  const fs = await original<typeof Promises>();
  return { ...fs, stat: (path: string) => (failOn(path), fs.stat(path)) };
});
vi.mock('node:fs', async (original) => {
  const fs = await original<typeof Fs>();
  return { ...fs, statSync: (path: string, options: object) => (failOn(path), fs.statSync(path, options)) };
});

it('takes a photo on a failing disk neither for wrong input nor for a deleted one', async () => {
  vi.stubEnv('CIRCLET_DISK_RETRY_SECONDS', '0');
  using _quiet = watchDisk({ warn: () => undefined });
  await expect(imageBytes('/absent/1.png')).rejects.not.toSatisfy(isStorageOutage);
  await expect(imageBytes('/failing/1.png')).rejects.toSatisfy(isStorageOutage);
  expect([await maybeImageBytes('/failing/2.png'), await maybeImageBytes('/failing/3.png')]).toEqual([null, null]);
  await expect(maybeImageBytes('/failing/4.png')).rejects.toThrow(failure('CIRCLET_DATA_UNREADABLE'));
  expect(goneTest([])('key', '/absent/1.png')).toBe(true);
  expect(() => goneTest([])('key', '/failing/1.png')).toThrow(failure('CIRCLET_DATA_UNREADABLE'));
});
