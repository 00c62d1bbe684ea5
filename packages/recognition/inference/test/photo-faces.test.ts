import { bytesDecoder } from '@circlet/data';
import type { Detector } from '@circlet/data/faces';
import { expect, it } from 'vitest';
import { photoFaces } from '../src/photo-faces.ts';

it('answers a small photo while a large one before it is still searched', async () => {
  const blank = (side: number): Buffer =>
    Buffer.concat([Buffer.from(`P6 ${side} ${side} 255\n`), Buffer.alloc(3 * side * side)]);
  const { promise: tile, resolve: finishTile } = Promise.withResolvers<void>();
  // Only the large photo has views of this width.
  const detector: Detector = {
    sha256: 'a',
    detect: ({ width }) => (width === 640 ? tile : Promise.resolve()).then(() => []),
  };
  const shape = { height: 8, width: 8, channels: 3 } as const;
  await using decoder = bytesDecoder({ shape, resize: {}, processes: 1 });
  const search = photoFaces(detector, decoder, shape, {});
  const find = (side: number) => search({ bytes: blank(side), name: 'photo', decoding: 'viewer', scope: 'all' });
  const large = find(600);
  expect(await find(64)).toEqual([]);
  finishTile();
  expect(await large).toEqual([]);
});
