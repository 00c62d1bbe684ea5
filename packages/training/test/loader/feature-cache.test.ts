import { expect, it } from 'vitest';
import { featureCache } from '../../src/loader/feature-cache.ts';

/** An image is one pixel that holds its index, and image 7 is corrupt and replaced by image 8. */
function cacheOfIndices(withheld = new Set<number>()) {
  const extracted: number[] = [];
  const load = ({ items: wanted }: { items: Int32Array }) => {
    const items = wanted.map((item) => (item === 7 || withheld.has(item) ? 8 : item));
    return Promise.resolve({ images: Uint8Array.from(items), labels: items.map((item) => item % 3), items });
  };
  const extract = (images: Uint8Array) => {
    extracted.push(...images);
    return Promise.resolve(Float32Array.from([...images].flatMap((pixel) => [pixel, -pixel])));
  };
  return { cache: featureCache({ load, isUnusable: (item) => item === 7 }, extract), extracted };
}

it('computes each image once, and returns rows in the order of the request', async () => {
  const { cache, extracted } = cacheOfIndices();
  let numFilled = 0;
  for await (const count of cache.fill(Int32Array.from({ length: 150 }, (_, index) => index + 10))) numFilled += count;
  const batch = await cache.load(Int32Array.of(159, 2, 80, 2));
  expect([...batch.images]).toEqual([159, -159, 2, -2, 80, -80, 2, -2]);
  expect([...batch.labels]).toEqual([0, 2, 2, 2]);
  expect([numFilled, extracted.length]).toEqual([150, 151]);
});

it('names the replacement of a corrupt image every time, and computes it once', async () => {
  const { cache, extracted } = cacheOfIndices();
  await cache.load(Int32Array.of(7));
  expect(await cache.load(Int32Array.of(7))).toEqual({
    images: Float32Array.of(8, -8),
    labels: Int32Array.of(2),
    items: Int32Array.of(8),
  });
  expect(extracted).toEqual([8]);
});

it('keeps no replacement for an image that the disk has withheld', async () => {
  const withheld = new Set([3]);
  const { cache } = cacheOfIndices(withheld);
  expect([...(await cache.load(Int32Array.of(3))).items]).toEqual([8]);
  withheld.clear();
  expect([...(await cache.load(Int32Array.of(3))).images]).toEqual([3, -3]);
});
