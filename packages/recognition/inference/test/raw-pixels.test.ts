import type { ImageBatch } from '@circlet/data';
import { expect, it } from 'vitest';
import { pixelKeeper } from '../src/evaluate/raw-pixels.ts';

/** Images of two pixels, 10·item and 10·item + 1. Item 2 is broken: item 0 takes its place. */
function load(wanted: Int32Array): Promise<ImageBatch> {
  const items = wanted.map((item) => (item === 2 ? 0 : item));
  const images = Uint8Array.from([...items].flatMap((item) => [10 * item, 10 * item + 1]));
  return Promise.resolve({ images, labels: new Int32Array(items.length), items });
}

it('raw-pixel embeddings are centered on the mean image, and omit corrupt images', async () => {
  const pixels = pixelKeeper(load, 4, 2);
  await pixels?.load(Int32Array.of(3, 2));
  await pixels?.load(Int32Array.of(1));
  expect(pixels?.embedded()).toEqual({
    embeddings_ND: Float32Array.of(10, 10, -10, -10),
    items_N: Int32Array.of(3, 1),
  });
});

it('pixels that would not fit into memory are not kept', () => {
  expect(pixelKeeper(load, 100_000, 112 * 112 * 3)).toBeNull();
});
