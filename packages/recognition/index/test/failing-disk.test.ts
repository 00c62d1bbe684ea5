import fs from 'node:fs';
import { syncBuiltinESMExports } from 'node:module';
import { isStorageOutage } from '@circlet/common';
import { watchDisk } from '@circlet/data/internal';
import { expect, it, onTestFinished, vi } from 'vitest';
import { failure } from '../../../../vitest.matchers.ts';
import { imageBytes, maybeImageBytes } from '../src/inputs.ts';
import { goneTest } from '../src/known-photos.ts';

/** Patches Node itself, because `vi.mock` does not reach the builds of other packages. */
function failStat(): void {
  const { statSync, promises } = fs;
  const { stat } = promises;
  const failOn = (path: unknown): void => {
    if (String(path).startsWith('/failing/')) throw Object.assign(new Error('EIO'), { code: 'EIO', syscall: 'stat' });
  };
  Object.assign(promises, { stat: (path: string) => (failOn(path), stat(path)) });
  Object.assign(fs, { statSync: (path: string, options: object) => (failOn(path), statSync(path, options)) });
  syncBuiltinESMExports();
  onTestFinished(() => {
    Object.assign(promises, { stat });
    Object.assign(fs, { statSync });
    syncBuiltinESMExports();
  });
}

it('takes a photo on a failing disk neither for wrong input nor for a deleted one', async () => {
  failStat();
  vi.stubEnv('CIRCLET_DISK_RETRY_SECONDS', '0');
  using _quiet = watchDisk({ warn: () => undefined });
  await expect(imageBytes('/absent/1.png')).rejects.not.toSatisfy(isStorageOutage);
  await expect(imageBytes('/failing/1.png')).rejects.toSatisfy(isStorageOutage);
  expect([await maybeImageBytes('/failing/2.png'), await maybeImageBytes('/failing/3.png')]).toEqual([null, null]);
  await expect(maybeImageBytes('/failing/4.png')).rejects.toThrow(failure('CIRCLET_DATA_UNREADABLE'));
  expect(goneTest([])('key', '/absent/1.png')).toBe(true);
  expect(() => goneTest([])('key', '/failing/1.png')).toThrow(failure('CIRCLET_DATA_UNREADABLE'));
});
