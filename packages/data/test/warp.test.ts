import { expect, it } from 'vitest';
import { prepareSmoothWarp, smoothWarp } from '../src/transforms/warp.ts';

it('halves a photo in turns to the same pixels as at once', async () => {
  const values = Uint8Array.from({ length: 301 * 75 * 3 }, (_, at) => (at * at) % 251);
  const photo = { height: 301, width: 75, channels: 3, values } as const;
  const [transform, size] = [
    { a: 0.2, b: 0, tx: 0, ty: 0 },
    { height: 60, width: 15 },
  ];
  await prepareSmoothWarp(photo, transform.a);
  expect(smoothWarp(photo, transform, size)).toEqual(smoothWarp({ ...photo }, transform, size));
});
