import { readdir } from 'node:fs/promises';
import { temporaryFolder } from '@circlet/testing/folders';
import { afterEach, expect, it, vi } from 'vitest';
import { defaultCacheDir } from '../src/core/cache-dir.ts';
import { storedValue } from '../src/core/index-cache.ts';

afterEach(() => {
  vi.unstubAllEnvs();
  vi.useRealTimers();
});

it('keeps the four values of a format that were used last, and those of other formats', async () => {
  await using cache = await temporaryFolder();
  vi.stubEnv('XDG_CACHE_HOME', cache.path);
  vi.useFakeTimers({ toFake: ['Date'], now: Date.now() - 3_600_000 });
  const use = (format: string, seed: number) => {
    vi.setSystemTime(Date.now() + 1_000);
    return storedValue<number>(format, seed).read();
  };
  const store = async (format: string, seed: number) => {
    await storedValue<number>(format, seed).write(seed);
    await use(format, seed);
  };

  await store('features-10', 0);
  for (const seed of [1, 2, 3, 4]) await store('features-1', seed);
  await use('features-1', 1);
  for (const seed of [5, 6]) await store('features-1', seed);

  expect(await readdir(defaultCacheDir())).toHaveLength(5);
  const kept = await Promise.all([1, 2, 3, 4, 5, 6].map((seed) => use('features-1', seed)));
  expect(kept).toEqual([1, undefined, undefined, 4, 5, 6]);
  expect(await use('features-10', 0)).toBe(0);
});
