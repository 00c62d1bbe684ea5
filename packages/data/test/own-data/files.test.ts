import { mkdir, readdir, symlink, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { gzipSync } from 'node:zlib';
import { failure, naming } from '@circlet/testing/matchers';
import { tar, tarHeader } from '@circlet/testing/tar';
import { describe, expect, it } from 'vitest';
import { imageReader } from '../../src/image/read-image.ts';
import {
  contactSheet,
  findDuplicatesAcrossSplits,
  type ImageDataset,
  openDataset,
  prepareDataset,
  readerVersionOfPrepared,
  summarizeSplits,
} from '../../src/index.ts';
import { flatGrey } from '../support/images.ts';
import { labelsOf, skipCounts, tree } from '../support/trees.ts';
import { zip } from '../support/zip.ts';

const [NFC, NFD] = ['Jos\u00e9', 'Jose\u0301'];

/** Returns the grey level of each image. */
async function greysOf(dataset: ImageDataset): Promise<(number | undefined)[]> {
  using reader = imageReader({});
  const shape = { height: 4, width: 4, channels: 1 } as const;
  return await Promise.all(dataset.items.map(async (_, index) => (await reader.read(dataset.locate(index), shape))[0]));
}

describe('the files of a folder', () => {
  it('count as images by every extension that the decoder reads, in any case', async () => {
    const names = ['jpg', 'JPEG', 'jfif', 'Png', 'webp', 'TIF', 'tiff', 'gif', 'BMP', 'avif', 'HEIC', 'ppm'].map(
      (end) => `a/1.${end}`,
    );
    await using folder = await tree([...names, 'a/1.jxl', 'a/2.jxl', 'a/3.jxl', 'a/4.jxl', 'a/5.CR2', 'a/1.xml']);
    const dataset = await openDataset(folder.path);
    expect(dataset.items.map(({ id }) => id)).toEqual(names.toSorted());
    expect(skipCounts(dataset)).toEqual({ unsupportedImage: 5, notAnImage: 1 });
    expect(dataset.caveats).toContainEqual(naming(5, 'a/1.jxl', 'a/5.CR2'));
  });

  it('are skipped without an error if they are system files, annotations or dangling links', async () => {
    const folders = [
      '@eaDir',
      'a/@eaDir/1.png',
      '#recycle',
      '$RECYCLE.BIN',
      'lost+found',
      '.ipynb_checkpoints',
      'runs/1',
    ];
    const others = ['runs/1/run.json', 'runs/1/recipe.yaml', 'a/Thumbs.db', 'a/._1.png', 'annotations/1.xml'];
    await using folder = await tree(['a/1.png', 'b/1.png', ...folders.map((name) => `${name}/thumb.jpg`), ...others]);
    await mkdir(join(folder.path, 'New folder'));
    await symlink('nowhere', join(folder.path, 'b/2.png'));
    const dataset = await openDataset(folder.path);
    expect(labelsOf(dataset)).toEqual(['a/1.png a', 'b/1.png b']);
    expect(skipCounts(dataset)).toEqual({ litterFolder: 7, litter: 2, notAnImage: 1, emptyFolder: 3, brokenLink: 1 });
  });

  // The file systems of macOS allow neither of these.
  it.runIf(process.platform === 'linux')('are read in any encoding and Unicode form, also from a list', async () => {
    await using folder = await tree([], { [`${NFC}/1.pgm`]: flatGrey(1), [`${NFD}/2.pgm`]: flatGrey(2) });
    const latin1 = (path: string): Buffer =>
      Buffer.concat([Buffer.from(`${folder.path}/`), Buffer.from(path, 'latin1')]);
    await mkdir(latin1(NFC));
    await writeFile(latin1(`${NFC}/1.pgm`), flatGrey(3));
    const dataset = await openDataset(folder.path);
    expect(dataset.classes).toEqual([NFC]);
    expect(await greysOf(dataset)).toEqual([2, 1, 3]);
    expect(new Set(dataset.items.map(({ id }) => id)).size).toBe(3);

    await folder.write(`listed/${NFD}/1.pgm`, flatGrey(4));
    for (const encoding of ['utf8', 'latin1'] as const) {
      const list = await folder.write('listed/a.lst', Buffer.from(`0\t0\t${NFC}/1.pgm\n`, encoding));
      expect(await greysOf(await openDataset(list))).toEqual([4]);
    }
  });
});

describe('reader version 1', () => {
  it('sees the images, classes and fingerprint that the release saw', async () => {
    const old = ['train/a/1.png', 'train/a/@eaDir/1.jpg', `val/${NFD}/0001_c1s1.png`];
    await using folder = await tree([...old, 'train/a/2.webp'], {
      'metadata.csv': 'file_name,label\ntrain/a/1.png,x\n',
    });
    const dataset = await openDataset(folder.path, { readerVersion: 1 });
    expect(dataset.classes).toEqual(['train/a', 'train/a/@eaDir', `val/${NFD}`]);
    expect(dataset.items).toEqual(old.map((id, classIndex) => ({ id, classIndex })));
    expect(dataset.fingerprint).toBe('ccaf3f8e3046a25b18d383558c30f9d8');
    expect(skipCounts(dataset)).toEqual({ newerReader: 1, table: 1 });
  });

  it('is remembered by a prepared set', async () => {
    await using folder = await tree([], { 'set/a/1.pgm': flatGrey(1), 'begun/preparing.json': '{}' });
    const dataset = await openDataset(join(folder.path, 'set'));
    await prepareDataset(await openDataset(join(folder.path, 'set'), { readerVersion: 1 }), {
      folder: join(folder.path, 'old'),
    });
    await prepareDataset(dataset, { folder: join(folder.path, 'new') });
    const versions = ['old', 'begun', 'new', 'none'].map((name) => readerVersionOfPrepared(join(folder.path, name)));
    expect(versions).toEqual([1, 1, 6, 6]);
  });
});

describe('an archive of class folders', () => {
  const entries = [`./train/${NFD}/1.pgm`, `./train/b/cat.1.pgm`, `./val/${NFC}/2.pgm`].map((name, index) => ({
    name,
    data: flatGrey(index),
  }));
  const expected = [
    `train/${NFD}/1.pgm ${NFC} train`,
    `val/${NFC}/2.pgm ${NFC} validation`,
    'train/b/cat.1.pgm b train',
  ];
  const withSidecar = tar([
    { name: './', type: '5' },
    { name: `./train/${NFD}/1.json`, data: '{"shapes":[]}' },
    ...entries,
  ]);

  it.each([
    ['set.tar', withSidecar],
    ['set.tar.gz', gzipSync(withSidecar)],
    ['set.TGZ', gzipSync(withSidecar)],
    ['set.zip', zip(entries)],
    ['without-utf8-flag.zip', zip(entries.map((entry) => ({ ...entry, flags: 0 })))],
    ['backslashes.zip', zip(entries.map(({ name, data }) => ({ name: name.replaceAll('/', '\\'), data })))],
  ])('is read like the unpacked folder: %s', async (name, contents) => {
    await using folder = await tree([], { [name]: contents });
    const dataset = await openDataset(join(folder.path, name), { cacheDir: join(folder.path, 'cache') });
    expect(labelsOf(dataset)).toEqual(expected);
    expect(await greysOf(dataset)).toEqual([0, 2, 1]);
  });

  it('keeps the hard links of a tar', async () => {
    const link = tarHeader('b/1.pgm', 0, '1');
    link.write('a/1.pgm', 157);
    const sum = link.fill(0x20, 148, 156).reduce((total, byte) => total + byte, 0);
    link.write(`${sum.toString(8).padStart(6, '0')}\0 `, 148);
    const first = tar([{ name: 'a/1.pgm', data: flatGrey(9) }]);
    await using folder = await tree([], {
      'set.tar': Buffer.concat([first.subarray(0, -1024), link, Buffer.alloc(1024)]),
    });
    expect(await greysOf(await openDataset(join(folder.path, 'set.tar')))).toEqual([9, 9]);
  });

  it('is rejected if its gzip stream is truncated, and leaves no cached copy', async () => {
    await using folder = await tree([], { 'set.tgz': gzipSync(withSidecar).subarray(0, -20) });
    const cacheDir = join(folder.path, 'cache');
    await expect(openDataset(join(folder.path, 'set.tgz'), { cacheDir })).rejects.toThrow(
      failure('CIRCLET_DATA_FORMAT', 'gzip'),
    );
    expect(await readdir(cacheDir, { recursive: true })).toHaveLength(1);
  });
});

describe('inspecting a data set', () => {
  it('counts class sizes, finds duplicates across splits only, and draws a row for each class', async () => {
    const greys = { 'train/a/1.pgm': 1, 'train/a/2.pgm': 2, 'train/a/3.pgm': 2, 'train/b/1.pgm': 3, 'val/c/1.pgm': 1 };
    const files = Object.fromEntries(Object.entries(greys).map(([path, grey]) => [path, flatGrey(grey)]));
    await using folder = await tree(['val/c/corrupt.pgm'], files);
    const dataset = await openDataset(folder.path);
    expect(summarizeSplits(dataset, ({ part }) => part)).toMatchObject([
      { name: 'train', images: 4, classes: 2, minClassSize: 1, maxClassSize: 3, classSizes: { a: 3, b: 1 } },
      { name: 'validation', images: 2, classes: 1 },
    ]);
    expect(await findDuplicatesAcrossSplits(dataset, ({ part }) => part)).toEqual([
      [
        { id: 'train/a/1.pgm', split: 'train' },
        { id: 'val/c/1.pgm', split: 'validation' },
      ],
    ]);
    const { rows, corrupt } = await contactSheet(dataset, ({ part }) => part);
    expect(rows.map(({ className }) => className)).toEqual(['a', 'b', 'c']);
    expect(corrupt.map(({ id }) => id)).toEqual(['val/c/corrupt.pgm']);
  });
});
