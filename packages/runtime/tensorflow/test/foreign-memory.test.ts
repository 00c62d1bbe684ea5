import koffi from 'koffi';
import { describe, expect, it } from 'vitest';
import { detachView, RecurringViews, viewMemory } from '../src/c-api/foreign-memory.ts';
import { testEngine } from './support/engine.ts';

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

  it("keeps V8's count of external memory level while the buckets of a step come and go", () => {
    const memory = new Float32Array(LENGTH).fill(7);
    const [address, views] = [koffi.address(memory), new RecurringViews()];
    const counts: number[] = [];
    for (let step = 0; step < 3; step++) {
      const buckets = [1, 2, 3, 4].map(() => views.open(address, LENGTH));
      counts.push(process.memoryUsage().external);
      expect(buckets.map((bucket) => bucket.at(-1))).toEqual([7, 7, 7, 7]);
      for (const bucket of buckets) views.detach(bucket, address);
      counts.push(process.memoryUsage().external);
      expect(buckets.map(({ length }) => length)).toEqual([0, 0, 0, 0]);
    }
    // Only a rise starts a collection, and an unrelated collection may lower the count. The buckets have 96 MB.
    const rises = counts.slice(1).map((count, index) => count - (counts[index] as number));
    expect(Math.max(...rises)).toBeLessThan(12e6);
  });

  it('is empty for a null pointer', () => {
    expect(viewFloats(null, 0)).toHaveLength(0);
    detachView(viewFloats(null, 0));
  });
});

it.runIf(process.platform === 'linux')('frees the pages of a host buffer, unless a variable shares them', async () => {
  const engine = testEngine();
  const spec = { shape: [2 ** 24], dtype: 'float32' } as const;
  const buffer = engine.allocate(spec);
  buffer.write(0, new Float32Array(2 ** 24).fill(1));
  const variable = engine.createVariable('rows', spec, buffer);
  buffer[Symbol.dispose]();
  const [held, middle] = [await engine.hold(variable), new Float32Array(1)];
  held.read(2 ** 23, middle);
  expect(middle[0]).toBe(1);
  variable[Symbol.dispose]();
  const before = process.memoryUsage.rss();
  held[Symbol.dispose]();
  expect(before - process.memoryUsage.rss()).toBeGreaterThan(2 ** 25);
});
