import { mkdir, symlink, truncate } from 'node:fs/promises';
import { join } from 'node:path';
import { deflateRawSync } from 'node:zlib';
import { failure, naming } from '@circlet/testing/matchers';
import { describe, expect, it } from 'vitest';
import { decodeImage } from '../src/image/decode.ts';
import { imageReader } from '../src/image/read-image.ts';
import { openFolder, openZip } from '../src/index.ts';
import { resumeSampler, type SamplerState } from '../src/samplers/state.ts';
import { tempFolder } from './support/files.ts';
import { flatGrey, imagelessDataset, png } from './support/images.ts';
import { zip } from './support/zip.ts';

const shape = { height: 4, width: 4, channels: 3 } as const;

describe('an untrusted folder', () => {
  it('is rejected early if its folders link to each other', async () => {
    await using folder = await tempFolder();
    await folder.write('l20/1.png', '');
    for (let level = 0; level < 20; level++) {
      await mkdir(join(folder.path, `l${level}`));
      for (const name of ['x', 'y', 'z']) await symlink(`../l${level + 1}`, join(folder.path, `l${level}`, name));
    }
    await expect(openFolder(folder.path)).rejects.toMatchObject({
      code: 'CIRCLET_DATA_UNREADABLE',
      message: naming(16),
    });
  });

  it('is rejected if it exceeds the depth limit', async () => {
    await using folder = await tempFolder();
    await folder.write(`${'d/'.repeat(33)}1.png`, '');
    await expect(openFolder(folder.path)).rejects.toThrow(failure('CIRCLET_DATA_UNREADABLE', 32));
  });

  it('is read without its dangling links, link loops and links through files', async () => {
    await using folder = await tempFolder();
    await folder.write('a/1.png', '');
    await symlink('self', join(folder.path, 'a/self'));
    await symlink('1.png/x', join(folder.path, 'a/through'));
    expect((await openFolder(folder.path)).items.map(({ id }) => id)).toEqual(['a/1.png']);
  });
});

describe('an untrusted zip file', () => {
  const open = async (entries: Parameters<typeof zip>[0]) => {
    const folder = await tempFolder();
    return { folder, dataset: openZip(await folder.write('x.zip', zip(entries))) };
  };

  it.each([
    ['of a thousand folders', `${'d/'.repeat(500)}1.png`, failure('CIRCLET_DATA_ARCHIVE_CORRUPT', 32, 500)],
    ['of thousands of bytes', `a/${'n'.repeat(2_000)}.png`, failure('CIRCLET_DATA_ARCHIVE_CORRUPT', 1024, 2006)],
    ['that leads out', '../a/1.png', failure('CIRCLET_DATA_ARCHIVE_CORRUPT', '../a/1.png')],
    ['that is absolute', '/a/1.png', failure('CIRCLET_DATA_ARCHIVE_CORRUPT', '/a/1.png')],
  ])('is rejected with a name %s', async (_what, name, problem) => {
    const { folder, dataset } = await open([{ name, data: flatGrey(1) }]);
    await expect(dataset).rejects.toThrow(problem);
    await folder[Symbol.asyncDispose]();
  });

  it('is not inflated beyond the size in its directory', async () => {
    const bomb = deflateRawSync(Buffer.alloc(2 ** 24));
    const { folder, dataset } = await open([{ name: 'a/1.png', data: bomb, method: 8 }]);
    using reader = imageReader({});
    await expect(reader.read((await dataset).locate(0), shape)).rejects.toThrow(failure({ name: 'Error' }, 'zip'));
    await folder[Symbol.asyncDispose]();
  });
});

describe('an untrusted image', () => {
  it('is rejected before decoding if its header exceeds the pixel limit', async () => {
    const huge = png(30_000, 30_000, 8, 'grey', [[0]]);
    await expect(decodeImage(huge, shape, {})).rejects.toThrow(/above the limit of 268 megapixels/);
    await expect(decodeImage(Buffer.from('P5 19000 19000 255\n'), shape, {})).rejects.toThrow(
      failure({ name: 'Error' }, 19_000, 268),
    );
  });

  it.each([
    ['SVG', '<svg xmlns="http://www.w3.org/2000/svg" width="9" height="9"/>'],
    ['PDF', '%PDF-1.4\n'],
    ['nothing', ''],
  ])('never reaches a decoder if it is %s', async (_what, text) => {
    await expect(decodeImage(Buffer.from(text), shape, {})).rejects.toThrow(failure({ name: 'Error' }, 'PNG', 'JPEG'));
  });

  it('is not read if it exceeds the size limit', async () => {
    await using folder = await tempFolder();
    const path = await folder.write('a/1.png', '');
    await truncate(path, 300 * 2 ** 20);
    using reader = imageReader({});
    await expect(reader.read({ kind: 'file', path }, shape)).rejects.toThrow(failure({ name: 'Error' }, 2 ** 28));
  });
});

describe('an untrusted sampler state', () => {
  it.each([null, 7, [], {}, { fingerprint: 7 }])('fails the fingerprint check if it is %j', (state) => {
    expect(() => resumeSampler(imagelessDataset([4, 4]), state as unknown as SamplerState)).toThrow(
      failure('CIRCLET_DATA_CHANGED'),
    );
  });

  it.each([undefined, null, { kind: 'x' }])('is rejected if its plan is %j', (plan) => {
    const state = { fingerprint: imagelessDataset([4, 4]).fingerprint, plan, step: 0 };
    expect(() => resumeSampler(imagelessDataset([4, 4]), state as unknown as SamplerState)).toThrow(
      failure('CIRCLET_DATA_OPTIONS', 'plan'),
    );
  });
});
