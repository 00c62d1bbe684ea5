import koffi from 'koffi';
import { describe, expect, it } from 'vitest';
import { detachView, viewMemory } from '../src/c-api/foreign-memory.ts';

/** This is native memory of the size of a gradient bucket. */
const LENGTH = 6_000_000;

const viewFloats = (address: bigint | null, length: number) => new Float32Array(viewMemory(address, 4 * length));

describe('a view of foreign memory', () => {
  it('reads and writes the memory, and is empty once detached', () => {
    const memory = new Float32Array(LENGTH).fill(7);
    const view = viewFloats(koffi.address(memory), LENGTH);
    expect(view[LENGTH - 1]).toBe(7);
    view[3] = 8;
    expect(memory[3]).toBe(8);
    detachView(view);
    expect(view.length).toBe(0);
    expect(memory[3]).toBe(8);
  });

  it('stops counting as external memory once detached', () => {
    const memory = new Float32Array(LENGTH);
    const before = process.memoryUsage().external;
    for (let turn = 0; turn < 100; turn++) detachView(viewFloats(koffi.address(memory), LENGTH));
    // A single view that was left would add 24 MB.
    expect(process.memoryUsage().external - before).toBeLessThan(12e6);
  });

  it('is empty for a null pointer', () => {
    expect(viewFloats(null, 0)).toHaveLength(0);
    detachView(viewFloats(null, 0));
  });
});
