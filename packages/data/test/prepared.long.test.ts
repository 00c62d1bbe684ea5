import { renameSync } from 'node:fs';
import { readFile, readdir, stat, truncate, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { failure } from '@circlet/testing/matchers';
import { describe, expect, it, onTestFinished, vi } from 'vitest';
import { walkShard } from '../src/formats/prepared/walk-shard.ts';
import { imageReader } from '../src/image/read-image.ts';
import {
  contentDigest,
  type ImageDataset,
  openDataset,
  prepareDataset,
  type PreparedManifest,
  type PrepareOptions,
  readIjbImages,
  readTemplatePairs,
} from '../src/index.ts';
import { FACE_TEMPLATE } from '../src/transforms/align/align-face.ts';
import { type TempFolder, tempFolder } from './support/files.ts';
import { flatGrey, png } from './support/images.ts';
import { type Sample, SAMPLES } from './support/samples.ts';

const shape = { height: 4, width: 4, channels: 1 } as const;

/** The 3 classes have one corrupt image, one duplicate within a class, and one duplicate across classes. */
async function source(folder: TempFolder): Promise<ImageDataset> {
  for (const [path, value] of Object.entries({ 'a/1': 1, 'a/2': 2, 'a/3': 2, 'b/1': 3, 'b/2': 4, 'c/1': 3 })) {
    await folder.write(`set/${path}.pgm`, flatGrey(value));
  }
  await folder.write('set/b/0.png', 'no image');
  return openDataset(join(folder.path, 'set'));
}

const prepare = (dataset: ImageDataset, folder: TempFolder, options: Partial<PrepareOptions> = {}) =>
  prepareDataset(dataset, { folder: join(folder.path, 'prepared'), ...options });

const contents = async (folder: string): Promise<[string, string][]> =>
  Promise.all(
    (await readdir(folder)).sort().map(async (n) => [n, (await readFile(join(folder, n))).toString('hex')] as const),
  ) as Promise<[string, string][]>;

const manifestOf = async (folder: string): Promise<PreparedManifest> =>
  JSON.parse(await readFile(join(folder, 'prepared.json'), 'utf8')) as PreparedManifest;

describe('prepareDataset', () => {
  it('prepares a folder once when several processes start together', async () => {
    await using folder = await tempFolder();
    const dataset = await source(folder);
    let numPreparing = 0;
    const onProgress: PrepareOptions['onProgress'] = ({ numDone }) => void (numPreparing += Number(numDone === 0));
    const [first, ...others] = await Promise.all([1, 2, 3].map(() => prepare(dataset, folder, { onProgress })));
    expect([numPreparing, others]).toEqual([1, [first, first]]);
  });

  it('keeps the classes, names and images, and reports corrupt images and duplicates', async () => {
    await using folder = await tempFolder();
    const dataset = await source(folder);
    const told: number[] = [];
    const manifest = await prepare(dataset, folder, { onProgress: ({ numDone }) => told.push(numDone) });
    expect(manifest).toMatchObject({ images: 6, classes: 3, broken: 1, duplicates: 2, duplicatesAcrossClasses: 1 });
    expect(told).toEqual([0, 7]);
    const prepared = await openDataset(join(folder.path, 'prepared'));
    expect(prepared.classes).toEqual(dataset.classes);
    expect(prepared.items.map(({ id, classIndex }) => `${id} ${classIndex}`)).toEqual(
      dataset.items.map(({ id, classIndex }) => `${id} ${classIndex}`).filter((item) => item !== 'b/0.png 1'),
    );
    using reader = imageReader({});
    expect([...(await reader.read(prepared.locate(3), shape))]).toEqual(new Array(16).fill(3));
    const lines = async (name: string): Promise<unknown[]> =>
      (await readFile(join(folder.path, 'prepared', name), 'utf8'))
        .trim()
        .split('\n')
        .map((line) => JSON.parse(line) as unknown);
    expect(await lines('broken.jsonl')).toEqual([{ place: 3, image: 'b/0.png', reason: expect.any(String) as string }]);
    expect(await lines('duplicates.jsonl')).toEqual([
      { image: 'a/3.pgm', sameAs: 'a/2.pgm', isOtherClass: false },
      { image: 'c/1.pgm', sameAs: 'b/1.pgm', isOtherClass: true },
    ]);
    // A second call does no work and returns the same manifest.
    expect(await prepare(dataset, folder)).toEqual(manifest);
  });

  it('resumes after an interruption at any byte, and gives the same files as an uninterrupted run', async () => {
    await using folder = await tempFolder();
    const dataset = await source(folder);
    await prepare(dataset, folder, { shardBytes: 200 });
    const whole = join(folder.path, 'prepared');
    const expected = await contents(whole);
    const shards = expected.filter(([name]) => name.endsWith('.crec'));
    expect(shards.length).toBeGreaterThan(2);
    for (const cut of [0, 1, 39, 40, 104, 150, 207]) {
      // As if a version that stores no digest of the images was killed within the last but one shard.
      const halfway = join(folder.path, `cut-${cut}`);
      const kept = shards.slice(0, -1);
      const { size } = await stat(join(whole, kept.at(-1)?.[0] ?? ''));
      await folder.write(
        `cut-${cut}/preparing.json`,
        JSON.stringify({ fingerprint: dataset.fingerprint, pixels: 'as encoded', shardBytes: 200 }),
      );
      for (const [name, hex] of kept) await writeFile(join(halfway, name), Buffer.from(hex, 'hex'));
      await truncate(join(halfway, kept.at(-1)?.[0] ?? ''), Math.min(cut, size));
      await writeFile(
        join(halfway, 'broken.jsonl'),
        '{"place":3,"image":"b/0.png","reason":"expected a PNG, JPEG, HEIC, WebP, GIF, TIFF, AVIF, BMP, PGM or PPM image, got something else"}\n{"pla',
      );
      await prepareDataset(dataset, { folder: halfway, shardBytes: 200 });
      expect(await contents(halfway), `cut at ${cut}`).toEqual(expected);
    }
  });

  /** This has more images than one batch. */
  async function manyImages(folder: TempFolder): Promise<ImageDataset> {
    const values = Array.from({ length: 150 }, (_, i) => i);
    for (const value of values) await folder.write(`set/a/${String(value).padStart(3, '0')}.pgm`, flatGrey(value));
    return openDataset(join(folder.path, 'set'));
  }

  it('stops at an I/O error without marking images corrupt, and resumes afterwards', async () => {
    // A folder that vanishes whole counts as a disk that was unmounted, for which a read waits.
    vi.stubEnv('CIRCLET_DISK_RETRY_SECONDS', '0');
    onTestFinished(() => void vi.unstubAllEnvs());
    await using folder = await tempFolder();
    const dataset = await manyImages(folder);
    const [there, away] = [join(folder.path, 'set'), join(folder.path, 'away')];
    const onProgress = ({ numDone }: { numDone: number }): void => {
      if (numDone === 64) renameSync(there, away);
    };
    await expect(prepare(dataset, folder, { onProgress })).rejects.toMatchObject({
      code: 'CIRCLET_DATA_UNREADABLE',
      path: expect.stringContaining(there) as string,
    });
    renameSync(away, there);
    const told: number[] = [];
    const manifest = await prepare(dataset, folder, { onProgress: ({ numDone }) => told.push(numDone) });
    expect(told[0]).toBe(64);
    expect(manifest).toMatchObject({ images: 150, broken: 0 });
  });

  it('stops when aborted, and resumes with the same call', async () => {
    await using folder = await tempFolder();
    const dataset = await manyImages(folder);
    const stop = new AbortController();
    expect(
      await prepare(dataset, folder, { signal: stop.signal, onProgress: ({ numDone }) => numDone > 0 && stop.abort() }),
    ).toBeNull();
    const told: number[] = [];
    const manifest = await prepare(dataset, folder, {
      onProgress: ({ numDone, numBefore }) => told.push(numDone, numBefore),
    });
    expect(told.slice(0, 2)).toEqual([64, 64]);
    expect(manifest?.images).toBe(150);
  });

  it.each(['finished', 'finished without a digest', 'interrupted', 'interrupted without a digest'])(
    'refuses a set that was %s before a picture was replaced by one of the same size',
    async (state) => {
      await using folder = await tempFolder();
      const dataset = await manyImages(folder);
      const stop = new AbortController();
      const onProgress = ({ numDone }: { numDone: number }): void => {
        if (state.startsWith('interrupted') && numDone > 0) stop.abort();
      };
      const manifest = await prepare(dataset, folder, { signal: stop.signal, onProgress });
      if (manifest !== null && state !== 'finished') {
        const from = { ...manifest.from, content: undefined };
        await folder.write('prepared/prepared.json', JSON.stringify({ ...manifest, from }));
        expect(await prepare(dataset, folder)).toMatchObject({ images: 150 });
      }
      if (state === 'interrupted without a digest') {
        const begun = await readFile(join(folder.path, 'prepared/preparing.json'), 'utf8');
        await folder.write('prepared/preparing.json', begun.replace(/"content": "\w+",/, ''));
      }
      await folder.write('set/a/001.pgm', await readFile(join(folder.path, 'set/a/002.pgm')));
      // The first refusal must not record the new picture's digest.
      for (const attempt of ['first', 'second'])
        await expect(prepare(dataset, folder), attempt).rejects.toMatchObject({ code: 'CIRCLET_DATA_PREPARE' });
    },
  );

  it('stores resized pixels that equal those of the loader', async () => {
    await using folder = await tempFolder();
    await folder.write(
      'set/a/1.png',
      png(
        6,
        4,
        8,
        'grey',
        Array.from({ length: 4 }, (_, y) => Array.from({ length: 6 }, (_, x) => 40 * x + y)),
      ),
    );
    const dataset = await openDataset(join(folder.path, 'set'));
    const pixels = { height: 5, width: 3, channels: 3 } as const;
    await prepare(dataset, folder, { pixels, resize: { kernel: 'pil-bicubic' } });
    const prepared = await openDataset(join(folder.path, 'prepared'));
    using reader = imageReader({ kernel: 'pil-bicubic' });
    expect(await reader.stored(prepared.locate(0))).toMatchObject({
      kind: 'pixels',
      pixels: { height: 5, width: 3, channels: 3 },
    });
    expect([...(await reader.read(prepared.locate(0), pixels))]).toEqual([
      ...(await reader.read(dataset.locate(0), pixels)),
    ]);
  });

  it.each(SAMPLES.map((sample) => [sample.kind, sample.path ?? 'its folder', sample] as const))(
    'keeps images, names, classes, parts and cameras of %s by %s',
    async (kind, _, { files, path = '' }) => {
      await using folder = await tempFolder();
      for (const [name, contents] of Object.entries(files)) await folder.write(`set/${name}`, contents);
      const dataset = await openDataset(join(folder.path, 'set', path), { kind });
      expect(await prepare(dataset, folder)).toMatchObject({ images: dataset.items.length, broken: 0 });
      const prepared = await openDataset(join(folder.path, 'prepared'));
      for (const key of ['classes', 'sources', 'ignored'] as const) expect(prepared[key]).toEqual(dataset[key]);
      expect(prepared.items.map((item) => ({ ...item }))).toEqual(dataset.items.map((item) => ({ ...item })));
      using reader = imageReader({});
      for (const place of dataset.items.keys()) {
        const [before, now] = [dataset, prepared].map((each) => reader.read(each.locate(place), shape));
        expect(await now, dataset.items.at(place)?.id).toEqual(await before);
      }
    },
  );

  it.each([undefined, { height: 112, width: 112, channels: 1 } as const])(
    'stores faces already aligned, since a prepared set has no landmarks: pixels %o',
    async (pixels) => {
      await using folder = await tempFolder();
      // The template, moved to the right by 5 and down by 3: aligned, a face is what lies there.
      const landmarks = FACE_TEMPLATE.map((value, i) => value + (i % 2 === 0 ? 5 : 3));
      await folder.write('ijb/meta/ijbc_name_5pts_score.txt', `1.pgm ${landmarks.join(' ')} 0.9\n`);
      await folder.write('ijb/meta/ijbc_face_tid_mid.txt', '1.pgm 1 1\n');
      const image = Uint8Array.from({ length: 120 * 120 }, (_, i) => (i * 37) % 251);
      await folder.write('ijb/loose_crop/1.pgm', Buffer.concat([Buffer.from('P5 120 120 255\n'), image]));
      await prepare(await openDataset(join(folder.path, 'ijb')), folder, pixels === undefined ? {} : { pixels });
      const prepared = await openDataset(join(folder.path, 'prepared'));
      using reader = imageReader({});
      const values = Uint8Array.from(
        { length: 112 * 112 },
        (_, i) => image[(Math.floor(i / 112) + 3) * 120 + (i % 112) + 5] as number,
      );
      const stored = { height: 112, width: 112, channels: 1, values: Buffer.from(values) };
      expect(await reader.stored(prepared.locate(0))).toEqual({ kind: 'pixels', pixels: stored });
    },
  );

  it('keeps verification pairs', async () => {
    await using folder = await tempFolder();
    const { pickles } = JSON.parse(await readFile(new URL('golden/pickles.json', import.meta.url), 'utf8')) as {
      pickles: Record<string, string>;
    };
    const pairs = await openDataset(await folder.write('lfw.bin', Buffer.from(pickles['numpy-3'] ?? '', 'base64')));
    await prepareDataset(pairs, { folder: join(folder.path, 'pairs') });
    expect((await openDataset(join(folder.path, 'pairs'))).pairs).toEqual(pairs.pairs);

    // An unknown label takes only its own pairs with it, and says so.
    const [unknown = ''] = pairs.classes;
    const rest = await openDataset(join(folder.path, 'pairs'), { unknownLabels: unknown });
    const labelsOfPairs = ({ classes, items, pairs: list }: typeof pairs) =>
      Array.from(list?.same ?? [], (same, at) => [
        same,
        ...[0, 1].map((side) => classes[items.at(list!.items[2 * at + side]!)!.classIndex]),
      ]);
    expect(labelsOfPairs(rest)).not.toEqual([]);
    expect(labelsOfPairs(rest)).toEqual(labelsOfPairs(pairs).filter((pair) => !pair.includes(unknown)));
    expect(rest.caveats.at(-1)).toMatch(/^1 of the \d+ pairs/);
  });

  it('keeps IJB’s metadata files, and reads older sets without them', async () => {
    await using folder = await tempFolder();
    const { files } = SAMPLES.find(({ kind }) => kind === 'ijb') as Sample;
    for (const [name, contents] of Object.entries(files)) await folder.write(`set/${name}`, contents);
    await folder.write('set/meta/of somebody’s own.txt', '');
    const [source, path] = [join(folder.path, 'set'), join(folder.path, 'prepared')];
    await prepare(await openDataset(source), folder);
    expect(await readdir(join(path, 'meta'))).toHaveLength(3);
    for (const read of [readIjbImages, readTemplatePairs]) expect(await read(path)).toEqual(await read(source));
    expect((await openDataset(path)).lists).toHaveLength(3);

    await writeFile(join(path, 'meta/ijbc_template_pair_label.txt'), '1 1 0\n');
    await expect(openDataset(path)).rejects.toThrow('ijbc_template_pair_label.txt');

    const { lists: _lists, ignored: _ignored, ...before } = await manifestOf(path);
    await folder.write('prepared/prepared.json', JSON.stringify(before));
    expect(await openDataset(path)).toMatchObject({ lists: [], name: 'IJB-C' });
  });

  it('can be split into byte ranges that together yield each record once', async () => {
    await using folder = await tempFolder();
    await prepare(await source(folder), folder);
    const shard = join(folder.path, 'prepared/images-00000.crec');
    const { size } = await stat(shard);
    for (const slices of [1, 2, 3, 7]) {
      const places: number[] = [];
      for (let i = 0; i < slices; i++) {
        const [from, to] = [Math.floor((i * size) / slices), Math.floor(((i + 1) * size) / slices)];
        for await (const { place } of walkShard(shard, { from, to })) places.push(place);
      }
      expect(places).toEqual([0, 1, 2, 4, 5, 6]);
    }
  });

  it('gives a reproducible fingerprint that changes with any pixel', async () => {
    await using folder = await tempFolder();
    const dataset = await source(folder);
    const prints = [];
    for (const name of ['one', 'two', 'three']) {
      if (name === 'three') await folder.write('set/c/1.pgm', flatGrey(77));
      await prepareDataset(dataset, { folder: join(folder.path, name) });
      prints.push((await openDataset(join(folder.path, name))).fingerprint);
    }
    expect(prints[0]).toBe(prints[1]);
    // The folder's own fingerprint is over names and sizes: it sees no difference.
    expect((await openDataset(join(folder.path, 'set'))).fingerprint).toBe(dataset.fingerprint);
    expect(prints[2]).not.toBe(prints[0]);
  });

  it('rejects a non-empty folder, a different source, and options out of range', async () => {
    await using folder = await tempFolder();
    const dataset = await source(folder);
    await folder.write('full/x', '');
    await expect(prepareDataset(dataset, { folder: join(folder.path, 'full') })).rejects.toThrow(
      failure({ code: 'CIRCLET_DATA_PREPARE', folder: join(folder.path, 'full') }, 'x'),
    );
    await folder.write('begun/preparing.json', '{"fingerprint":"other"}');
    await expect(prepareDataset(dataset, { folder: join(folder.path, 'begun') })).rejects.toThrow(
      failure('CIRCLET_DATA_PREPARE', 'fingerprint', 'other'),
    );
    await folder.write('begun/preparing.json', '{ "fingerprint": null }');
    await expect(prepareDataset(dataset, { folder: join(folder.path, 'begun') })).rejects.toThrow(
      failure('CIRCLET_DATA_PREPARE', 'fingerprint', dataset.fingerprint),
    );
    await prepare(dataset, folder);
    await expect(prepare(dataset, folder, { pixels: shape })).rejects.toThrow(
      failure({ code: 'CIRCLET_DATA_PREPARE', folder: join(folder.path, 'prepared') }),
    );
    const content = await contentDigest(dataset);
    const begun = { fingerprint: dataset.fingerprint, content, pixels: 'as encoded', shardBytes: 2 ** 30 };
    await folder.write('twice/preparing.json', JSON.stringify(begun));
    const shard = await readFile(join(folder.path, 'prepared/images-00000.crec'));
    await writeFile(join(folder.path, 'twice/images-00000.crec'), Buffer.concat([shard, shard]));
    await expect(prepareDataset(dataset, { folder: join(folder.path, 'twice') })).rejects.toThrow(
      failure({ code: 'CIRCLET_DATA_PREPARE', folder: join(folder.path, 'twice') }, 'record'),
    );
    await expect(prepare(dataset, folder, { shardBytes: 0, atOnce: 0 })).rejects.toMatchObject({
      code: 'CIRCLET_DATA_OPTIONS',
    });
    await expect(prepareDataset(dataset, { folder: join(folder.path, 'set/a/1.pgm/x') })).rejects.toMatchObject({
      code: 'CIRCLET_DATA_PREPARE_WRITE',
    });
  });
});

describe('a damaged prepared set', () => {
  const damaged = async (name: string, change: (bytes: Buffer) => Buffer): Promise<TempFolder> => {
    const folder = await tempFolder();
    await prepare(await source(folder), folder);
    const path = join(folder.path, 'prepared', name);
    await writeFile(path, change(await readFile(path)));
    return folder;
  };

  it.each([
    [
      'a cut index',
      'index.bin',
      (b: Buffer) => b.subarray(0, 40),
      failure('CIRCLET_DATA_FORMAT', 'index.bin', 'checksum'),
    ],
    [
      'a changed index',
      'index.bin',
      (b: Buffer) => Buffer.concat([b.subarray(0, 8), Buffer.from([9]), b.subarray(9)]),
      failure('CIRCLET_DATA_FORMAT', 'index.bin', 'checksum'),
    ],
    [
      'another class',
      'classes.jsonl',
      (b: Buffer) => Buffer.from(b.toString().replace('"a"', '"d"')),
      failure('CIRCLET_DATA_FORMAT', 'classes.jsonl', 'checksum'),
    ],
    [
      'a cut shard',
      'images-00000.crec',
      (b: Buffer) => b.subarray(8),
      failure('CIRCLET_DATA_FORMAT', 'images-00000.crec'),
    ],
    [
      'a description that is none',
      'prepared.json',
      () => Buffer.from('[]'),
      failure('CIRCLET_DATA_FORMAT', 'prepared.json', 'object'),
    ],
    [
      'a shard out of its folder',
      'prepared.json',
      (b: Buffer) => Buffer.from(b.toString().replace('images-00000', '../x')),
      failure('CIRCLET_DATA_FORMAT', 'prepared.json', 'shards'),
    ],
    [
      'a list out of its folder',
      'prepared.json',
      (b: Buffer) =>
        Buffer.from(b.toString().replace('"lists": []', '"lists": [{ "file": "meta/../x", "sha256": "" }]')),
      failure('CIRCLET_DATA_FORMAT', 'prepared.json', 'lists'),
    ],
    [
      'a newer version',
      'prepared.json',
      (b: Buffer) => Buffer.from(b.toString().replace('"version": 1', '"version": 2')),
      failure('CIRCLET_DATA_FORMAT_UNSUPPORTED', 2),
    ],
  ])('is rejected with a clear error: %s', async (_, name, change, expected) => {
    await using folder = await damaged(name, change);
    await expect(openDataset(join(folder.path, 'prepared'))).rejects.toThrow(expected);
  });

  it('fails the checksum when a changed image is read', async () => {
    await using folder = await damaged('images-00000.crec', (bytes) => {
      bytes[60] = (bytes[60] as number) ^ 1;
      return bytes;
    });
    const dataset = await openDataset(join(folder.path, 'prepared'));
    using reader = imageReader({});
    await expect(reader.read(dataset.locate(0), shape)).rejects.toThrow(failure({ name: 'Error' }, 'checksum'));
  });
});
