import { closeSync, fstatSync, openSync } from 'node:fs';
import { describe, expect, it, onTestFinished } from 'vitest';
import { maybeSharedMemory, pixelSender, type SharedMemory } from '../src/decoder/shared-memory.ts';

const pixels = (value: number): Uint8Array => new Uint8Array(6).fill(value);

describe.skipIf(process.platform !== 'linux')('shared memory', () => {
  it('has no name that a killed process could leave behind', () => {
    using memory = maybeSharedMemory() as SharedMemory;
    expect(fstatSync(memory.descriptor).nlink).toBe(0);
  });

  it('holds the pixels of the two tasks in flight, and no more', () => {
    using memory = maybeSharedMemory() as SharedMemory;
    const put = pixelSender(3, memory.descriptor);
    for (let task = 0; task < 10; task += 2) {
      const places = [put(pixels(task)), put(pixels(task + 1))];
      expect(places.map((place) => memory.read(place as Exclude<typeof place, Uint8Array>).slice())).toEqual([
        pixels(task),
        pixels(task + 1),
      ]);
    }
    expect(fstatSync(memory.descriptor).size).toBeLessThanOrEqual(2 * 32 * 3);
  });
});

describe('pixelSender', () => {
  it('returns the pixels themselves if shared memory is missing or full', () => {
    expect(pixelSender(3, null)(pixels(1))).toEqual(pixels(1));
    const unwritable = openSync(process.execPath, 'r');
    onTestFinished(() => closeSync(unwritable));
    expect(pixelSender(3, unwritable)(pixels(1))).toEqual(pixels(1));
  });
});
