import { closeSync, fstatSync, openSync } from 'node:fs';
import { openMemoryFile } from '@circlet/common/internal';
import { describe, expect, it, onTestFinished } from 'vitest';
import { RunCache } from '../src/core/run-cache.ts';
import { pixelSender, receivePixels } from '../src/decoder/shared-memory.ts';
import { cacheSlot, openHostCache } from '../src/image/image-cache.ts';
import { tempFolder } from './support/files.ts';

const pixels = (value: number): Uint8Array => Uint8Array.of(value, 1, 2, 3, 4, 5);

function closedLater(descriptor: number | null): number {
  onTestFinished(() => closeSync(descriptor as number));
  return descriptor as number;
}

describe.skipIf(process.platform !== 'linux')('shared memory', () => {
  it('has no name that a killed process could leave behind', () => {
    expect(fstatSync(closedLater(openMemoryFile('test'))).nlink).toBe(0);
  });

  it('holds the pixels of the two tasks in flight, and no more', async () => {
    const memory = closedLater(openMemoryFile('test'));
    const put = pixelSender(3, memory);
    for (let task = 0; task < 10; task += 2) {
      for (const [index, place] of [put(pixels(task)), put(pixels(task + 1))].entries()) {
        const received = new Uint8Array(6);
        await receivePixels(memory, place, [received.subarray(0, 3), received.subarray(3)]);
        expect(received).toEqual(pixels(task + index));
      }
    }
    expect(fstatSync(memory).size).toBeLessThanOrEqual(2 * 32 * 3);
  });

  it('caches images for the workers of one job, and not for another job or other pixels', async () => {
    await using folder = await tempFolder();
    const slotOf = async (job: string, key: string, index = 1) => {
      const run = new RunCache({ job, runDirectory: 'run' }, folder.path);
      return cacheSlot(closedLater(await openHostCache(run, key, 2 ** 30)), 3, 6, index);
    };
    const workers = await Promise.all([slotOf('job', 'key'), slotOf('job', 'key'), slotOf('job', 'key')]);
    workers[1].set(pixels(7));
    expect(workers.map((slot) => slot.get())).toEqual([pixels(7), pixels(7), pixels(7)]);
    const others = [await slotOf('job', 'key', 2), await slotOf('job', 'other'), await slotOf('other', 'key')];
    expect(others.map((slot) => slot.get())).toEqual([null, null, null]);
  });

  it('makes no large cache that the other workers could not find', async () => {
    const run = new RunCache({ job: 'job', runDirectory: 'run' }, `${process.execPath}/no-folder`);
    expect(await openHostCache(run, 'key', 2 ** 30)).toBeNull();
    expect(closedLater(await openHostCache(run, 'key', 2 ** 26))).not.toBeNull();
  });
});

describe('without room in shared memory', () => {
  it('pixels travel in the message', () => {
    expect(pixelSender(3, null)(pixels(1))).toEqual(pixels(1));
    expect(pixelSender(3, closedLater(openSync(process.execPath, 'r')))(pixels(1))).toEqual(pixels(1));
  });
});
