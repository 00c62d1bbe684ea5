import { expect, it } from 'vitest';
import { MIN_WINDOW_BYTES } from '../src/thresholds.ts';
import { cutAt, onAllRanks, transports } from './support/groups.ts';

it.each([
  { transport: 'memory', size: 3, wire: 'fp32' },
  { transport: 'ZeroMQ', size: 2, wire: 'bf16' },
] as const)(
  'a ring of $size averages segments that are longer than a window ($wire)',
  async ({ transport, size, wire }) => {
    // Only the first segment reaches into the second window.
    const length = (size * MIN_WINDOW_BYTES) / (wire === 'fp32' ? 4 : 2) + 1;
    const values = (factor: number): Float32Array => {
      const buffer = new Float32Array(length);
      for (let index = 0; index < length; index++) buffer[index] = factor * (index % 7);
      return buffer;
    };
    const results = await onAllRanks(await transports[transport](size), async (group) => {
      const buffer = values(2 * size * (group.rank + 1));
      await group.allReduce(cutAt(buffer, [5, 700_001, length - 9]), { name: 'bucket', operation: 'mean', wire });
      return buffer;
    });
    const expected = Buffer.from(values(size * (size + 1)).buffer);
    expect(results.map(({ buffer }) => Buffer.from(buffer).equals(expected))).toEqual(results.map(() => true));
  },
);
