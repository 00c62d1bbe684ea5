import type { ImageDataset } from '@circlet/data';
import { plainSimilarityBlock } from '@circlet/evaluation';
import { expect, it } from 'vitest';
import { retrievals } from '../../src/telemetry/dashboard/retrievals.ts';

it('shows only queries, and not what their own camera saw', async () => {
  // The images lie on a circle. The query's own camera took its nearest neighbour.
  const classOfRow = [0, 0, 1, 1, 0, 1, 1];
  const items = classOfRow.map((classIndex, row) => ({
    classIndex,
    part: row === 0 ? 'query' : 'gallery',
    sourceIndex: row < 2 ? 0 : row,
  }));
  const embeddings_ND = Float32Array.from(classOfRow.flatMap((_, row) => [Math.cos(row / 9), Math.sin(row / 9)]));
  const data = {
    shape: { height: 8, width: 8, channels: 3 },
    evaluation: (wanted: Int32Array) => Promise.resolve({ images: new Uint8Array(192 * wanted.length) }),
  };
  const dataset = { classes: ['a', 'b'], items } as unknown as ImageDataset;
  const embedded = { embeddings_ND, items_N: Int32Array.from(items.keys()) };
  const shown = await retrievals(1, embedded, dataset, data as never, plainSimilarityBlock);
  expect(shown?.queries.map(({ neighbours }) => neighbours.map(({ name }) => name).join(''))).toEqual(['bbabb']);
});
