import { createRequire } from 'node:module';
import { join } from 'node:path';
import { failure } from '@circlet/testing/matchers';
import { afterEach, expect, it, vi } from 'vitest';
import { imageLoader, openDataset } from '../src/index.ts';
import { tree } from './support/trees.ts';

/** Node runs this first in a decoder process, where it then cannot find the optional dependency. */
const HIDE_LIBHEIF = `
const Module = require('node:module');
const resolve = Module._resolveFilename;
Module._resolveFilename = (name, ...rest) => resolve.call(Module, name.replace(/^libheif-js/, 'not-installed'), ...rest);
`;

afterEach(() => void vi.unstubAllEnvs());

it('names the missing HEIC decoder, and does not skip the photo as unreadable', async () => {
  const { heic } = createRequire(import.meta.url)('./golden/photo-formats.json') as {
    heic: { upright: { file: string } };
  };
  const photo = Buffer.from(heic.upright.file, 'base64');
  await using folder = await tree([], {
    'set/a/1.heic': photo,
    'set/b/1.pgm': 'P2 1 1 255 7\n',
    'hide.cjs': HIDE_LIBHEIF,
  });
  vi.stubEnv('NODE_OPTIONS', `--require "${join(folder.path, 'hide.cjs')}"`);
  const shape = { height: 4, width: 4, channels: 3 } as const;
  await using loader = imageLoader(await openDataset(join(folder.path, 'set')), { shape, seed: 0, maxBroken: 5 });
  await expect(loader.load({ items: Int32Array.of(0), augment: null })).rejects.toThrow(
    failure('CIRCLET_DATA_HEIC_DECODER_MISSING', 'npm install libheif-js'),
  );
  expect((await loader.load({ items: Int32Array.of(1), augment: null })).images[0]).toBe(7);
  expect(loader.skipped).toEqual([]);
});
