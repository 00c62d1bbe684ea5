import { truncate } from 'node:fs/promises';
import { join } from 'node:path';
import { failure } from '@circlet/testing/matchers';
import { describe, expect, it } from 'vitest';
import { imageFileReader } from '../src/image/read-file.ts';
import { MAX_IMAGE_BYTES } from '../src/limits.ts';
import { tempFolder } from './support/files.ts';

/** Returns a fake clock on which every timed read takes `perReadingMs`, and which counts those reads. */
function clock(perReadingMs: number) {
  let numAsked = 0;
  return { now: () => perReadingMs * numAsked++, numTimed: () => numAsked / 2 };
}

describe('imageFileReader', () => {
  it('reads synchronously while reads are fast, and reads 64 files asynchronously after two slow ones', async () => {
    await using folder = await tempFolder();
    const path = await folder.write('image', 'its bytes');
    const numTimedOf100 = async (perReadingMs: number) => {
      const { now, numTimed } = clock(perReadingMs);
      const read = imageFileReader((_, call) => call(), now);
      for (let i = 0; i < 100; i++) expect((await read(path)).toString()).toBe('its bytes');
      return numTimed();
    };
    expect(await numTimedOf100(0.5)).toBe(100);
    expect(await numTimedOf100(5)).toBe(4); // 2, 64 by the pool, 2, 32 by the pool
  });

  it('rejects a missing or oversized file in both modes', async () => {
    await using folder = await tempFolder();
    const small = await folder.write('small', '');
    const large = await folder.write('large', '');
    await truncate(large, MAX_IMAGE_BYTES + 1);
    const read = imageFileReader((_, call) => call(), clock(5).now);
    for (const way of ['at once', 'by the pool']) {
      await expect(read(large), way).rejects.toThrow(failure({ name: 'Error' }, MAX_IMAGE_BYTES));
      await expect(read(join(folder.path, 'missing')), way).rejects.toThrow('ENOENT');
      for (let i = 0; i < 2; i++) await read(small);
    }
  });
});
